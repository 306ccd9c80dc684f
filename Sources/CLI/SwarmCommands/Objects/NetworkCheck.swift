import ArgumentParser
import CommandSupport
import DockerSchema
import Glibc
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

struct NetworkCheck: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Check the network configuration of this node, or of all nodes",
        discussion: """
            Compares links, addresses, settings and firewall rules in the kernel with what the networks need, and finds rules of \
            other programs that block containers. With --all it also shows which packets between nodes were dropped, by reason, \
            and what swarmd has repaired. The exit code is 1 if there is a difference or a node does not answer.

            On a terminal, and with --all or --paths, it shows the paths to other nodes: direct or relayed, round trip, loss \
            and MTU. With --all, a broken path between two running nodes also makes the exit code 1.

            EXAMPLES
              swarmctl network check
              swarmctl network check --all
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Check all nodes of the cluster; only on managers") var all = false
    @Flag(help: "Show the paths to other nodes even if the output is not a terminal") var paths = false
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    var commandScope: CommandScope { all ? .cluster : .node }

    func run(_ engine: EngineClient) async throws {
        let reports =
            all
            ? try await engine.networkReports()
            : [try NetworkReport(try await engine.get(["swarm", "network", "check"]))]
        let template = try format.flatMap { $0 == "json" ? nil : try Template($0) }
        for report in reports {
            if format == nil {
                show(report)
            } else if case .found(_, let answer) = report.answer {
                Console.line(try template?.render(answer) ?? DockerJSON.text(answer))
            }
        }
        if let faults = NetworkReport.faults(in: reports) { throw CommandFailure(faults) }
    }

    /// For a single node, scripts get only the differences, because they treat every line as one.
    private func show(_ report: NetworkReport) {
        let pathLines = all || paths || Console.isTerminal ? report.paths.map(\.checkLine) : []
        for line in report.differences + (all ? report.history(now: Clock.wallTime) : []) + pathLines {
            Console.line("\(report.hostname): \(line)")
        }
    }
}

/// The result of a node's network check, or the reason why there is none.
struct NetworkReport: Sendable {
    enum Answer: Sendable {
        /// Also keeps the raw JSON, which may have fields that this version does not know.
        case found(Docker.NetworkCheck, JSONValue)
        case none(String)
    }

    var hostname: String
    var answer: Answer

    init(hostname: String, missing reason: String) {
        self.hostname = hostname
        answer = .none(reason)
    }

    init(_ answer: JSONValue) throws {
        let check = try DockerJSON.decode(Docker.NetworkCheck.self, from: DockerJSON.encode(answer))
        hostname = check.Hostname
        self.answer = .found(check, answer)
    }

    /// The lines to print; at least one if the node answered.
    var differences: [String] {
        guard case .found(let check, _) = answer else { return [] }
        return check.Differences.isEmpty ? ["no differences"] : check.Differences
    }

    /// Lines about the dropped packets and repairs so far.
    func history(now: Timestamp) -> [String] {
        guard case .found(let check, _) = answer else { return [] }
        var lines: [String] = []
        let dropped = (check.Dropped ?? [:]).filter { $0.value > 0 }.sorted { ($1.value, $0.key) < ($0.value, $1.key) }
        if !dropped.isEmpty {
            lines.append("dropped packets: " + dropped.map { "\($0.key) \($0.value)" }.joined(separator: ", "))
        }
        if let failures = check.SendFailures, failures > 0 {
            lines.append("packets to other nodes that the kernel did not send: \(failures)")
        }
        for repair in check.Repairs ?? [] {
            let times = repair.Count > 1 ? " (\(repair.Count) times)" : ""
            lines.append("repaired \(Humanize.ago(repair.Time, now: now))\(times): \(repair.Difference)")
        }
        return lines
    }

    /// Returns nil if all nodes answered without differences, and reach each other.
    static func faults(in reports: [NetworkReport]) -> String? {
        var (counts, missing): ([String], [String]) = ([], [])
        for report in reports {
            switch report.answer {
            case .found(let check, _):
                let count = check.Differences.count
                if count > 0 {
                    counts.append("\(report.hostname): \(count == 1 ? "1 difference" : "\(count) differences")")
                }
            case .none(let reason): missing.append("\(report.hostname) was not checked: \(reason)")
            }
        }
        missing += brokenPaths(in: reports)
        let advice = "swarmd repairs its own settings within 10 s: what remains after that is caused by another program"
        let lines = (counts.isEmpty ? [] : [counts.joined(separator: ", ") + ". " + advice]) + missing
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }
}

extension EngineClient {
    /// Returns the reports of all nodes, sorted by name. Slow nodes time out.
    func networkReports() async throws -> [NetworkReport] {
        let nodes = try await get(["nodes"], as: [Docker.Node].self)
        let reports = await nodes.concurrentMap(limit: CommandLimits.nodesAtOnce) { await networkReport(of: $0) }
        return reports.sorted { $0.hostname.precedesNaturally($1.hostname) }
    }

    private func networkReport(of node: Docker.Node) async -> NetworkReport {
        let hostname = node.Description?.Hostname ?? node.ID
        if node.Status.State == "down" { return NetworkReport(hostname: hostname, missing: "the node is down") }
        do {
            let answer = try await answer(
                "GET", ["nodes", node.ID, "network", "check"], within: CommandLimits.networkCheckSeconds)
            return try NetworkReport(try await decoded(answer, as: JSONValue.self))
        } catch {
            return NetworkReport(hostname: hostname, missing: (error as? CommandFailure)?.message ?? "\(error)")
        }
    }
}

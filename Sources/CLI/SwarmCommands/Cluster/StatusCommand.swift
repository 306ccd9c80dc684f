import ArgumentParser
package import DockerSchema
import Primitives
package import SwarmClient

struct StatusCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show what is wrong in the cluster, and what to do",
        discussion: """
            Lists the problems of nodes, services, jobs, deployments, volumes and certificates. Users see those of their \
            stacks. The exit code is 0 without problems, and 2 with any.

            EXAMPLES
              swarmctl status
              swarmctl status --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print JSON") var json = false

    func run(_ engine: EngineClient) async throws {
        let list = try await Self.list(engine)
        if json {
            Console.line(try DockerJSON.text(list, pretty: true))
        } else {
            for line in Self.lines(of: list, now: LocalTime.now) { Console.row(line) }
        }
        if !list.Problems.isEmpty { throw ExitCode(CommandFailure.Status.notReached.rawValue) }
    }

    private static func list(_ engine: EngineClient) async throws -> Docker.ProblemList {
        if let list = try await engine.problems() { return list }
        let troubles = try await ClusterSurvey(engine, usage: ClusterUsage()).troubles
        return Docker.ProblemList(
            Problems: troubles.filter(\.isFailure).map { Docker.ClusterProblem($0) },
            Incomplete:
                "the daemon is older than 0.6.0 or behind a proxy, so only nodes, services and volumes were checked")
    }

    static func lines(of list: Docker.ProblemList, now: Timestamp) -> [String] {
        var lines: [String] = []
        for problem in list.Problems {
            let age = Humanize.ago(problem.Since, now: now).lowercased()
            lines.append(
                "\(problem.Severity.uppercased()): \(problem.Summary)" + (age.isEmpty ? "" : " (began \(age))"))
            lines += problem.Details.map { "  \($0)" }
            for consequence in problem.Consequences {
                lines.append("  - \(consequence.Summary)")
                lines += consequence.Details.filter { !problem.Details.contains($0) }.map { "    \($0)" }
            }
            lines += problem.Remedies.map { "  \($0.Purpose): \($0.Command)" }
            lines.append("")
        }
        let count = list.Problems.count
        lines.append(count == 0 ? "No problems found." : count == 1 ? "1 problem found." : "\(count) problems found.")
        if let reason = list.Incomplete { lines.append("There may be more: \(reason).") }
        return lines
    }
}

extension EngineClient {
    /// Nil if the daemon is too old for the list, or a proxy does not pass it.
    package func problems() async throws -> Docker.ProblemList? {
        do {
            return try await get(["swarm", "problems"], as: Docker.ProblemList.self)
        } catch let failure as CommandFailure where failure.isUnknownRoute || failure.isBlockedByProxy {
            return nil
        }
    }
}

extension Docker.ClusterProblem {
    /// A trouble that the client has found in an older daemon's lists.
    fileprivate init(_ trouble: ClusterTrouble) {
        let object = trouble.kind.rawValue
        self.init(
            Kind: "other", isFailure: true, Object: object, ObjectID: trouble.id, Name: trouble.name,
            Summary: "\(object.capitalizedFirst) \(trouble.name) needs attention")
        (Since, Details, Services) = (trouble.since, trouble.reasons, trouble.services)
        self.TaskID = trouble.task
        switch trouble.kind {
        case .node: Remedies = [Docker.Remedy("See the nodes", "swarmctl", "node", "ls")]
        case .service:
            Remedies = [Docker.Remedy("See its tasks", "swarmctl", "service", "ps", "--no-trunc", trouble.name)]
        case .volume: Remedies = [Docker.Remedy("See the volumes", "swarmctl", "volume", "ls", "--cluster")]
        case .stack, .other: break
        }
    }
}

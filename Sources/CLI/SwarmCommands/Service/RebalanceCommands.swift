import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import StackClient
import SwarmClient

struct ServiceRebalance: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance",
        abstract: "Redistribute the tasks of services over the nodes",
        discussion: """
            Tasks move to where a new deployment would place them. They are replaced as in an update, with the service's update \
            settings. A task is stopped only if another node has room for it.

            EXAMPLES
              swarmctl service rebalance web
              swarmctl service rebalance --dry-run web db
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Flag(help: "Only show which tasks would move") var dryRun = false
    @Argument(help: "Names or IDs of services", transform: Pasted.name) var services: [String]

    func run(_ engine: EngineClient) async throws {
        var names: [String] = []
        for name in services { names.append(try await engine.service(orKey: name, for: .change).name) }
        try await Rebalancing(engine: engine, wait: wait, isTrial: dryRun).run(names, toward: nil)
    }
}

struct NodeRebalance: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance",
        abstract: "Move tasks to nodes that have few of them (default: to all such nodes)",
        discussion: """
            Rebalances all services that a new deployment would place on these nodes, like `swarmctl service rebalance`.

            EXAMPLES
              swarmctl node rebalance            # after nodes have joined or returned
              swarmctl node rebalance n4 --dry-run
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Flag(help: "Only show which tasks would move") var dryRun = false
    @Argument(help: "Names or IDs of nodes (default: all)") var nodes: [String] = []

    func run(_ engine: EngineClient) async throws {
        let keepers = try await engine.servicesWithVolumes()
        let services = try await engine.get(["services"], as: [Docker.Service].self)
            .filter { $0.Spec.Mode?.Replicated != nil && $0.volumeTie(keepers) == .none }
            .compactMap(\.Spec.Name).sorted()
        let rebalancing = Rebalancing(engine: engine, wait: wait, isTrial: dryRun)
        if nodes.isEmpty { return try await rebalancing.run(services, toward: nil) }
        for node in nodes { try await rebalancing.run(services, toward: try await engine.nodeName(node)) }
    }
}

/// Requests rebalances, prints their moves, and waits for them to finish.
struct Rebalancing {
    let engine: EngineClient
    let wait: WaitOptions
    let isTrial: Bool

    /// - Parameter node: if set, only rebalances that move tasks to this node are performed.
    func run(_ services: [String], toward node: String?) async throws {
        let names = try await engine.nodeNames()
        var begun: [String] = []
        for service in services {
            let query = (node.map { [("node", $0)] } ?? []) + (isTrial ? [("dry-run", "true")] : [])
            let answer = try await engine.post(
                ["services", service, "rebalance"], query, as: Docker.RebalanceAnswer.self)
            if !answer.Moves.isEmpty { begun.append(service) }
            if !wait.quiet || isTrial { Console.line(Rebalancing.summary(of: answer, service, names)) }
        }
        if wait.detach || isTrial { return }
        for service in begun { try await waitForEnd(of: service) }
    }

    /// `web: 2 tasks move: web.2 from n1 to n4, web.5 from n2 to n4`.
    static func summary(of answer: Docker.RebalanceAnswer, _ service: String, _ names: [String: String]) -> String {
        func text(_ move: Docker.TaskMove) -> String {
            "\(service).\(move.Slot) from \(names[move.From] ?? move.From) to \(names[move.To] ?? move.To)"
        }
        if let move = answer.Hindered {
            return "\(service): no task moves: there is no room to move \(text(move))"
        }
        let moves = answer.Moves
        if moves.isEmpty { return "\(service): already balanced" }
        let texts = moves.map(text)
        let count = moves.count == 1 ? "1 task moves" : "\(moves.count) tasks move"
        return "\(service): \(count): \(texts.joined(separator: ", "))"
    }

    private func waitForEnd(of service: String) async throws {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = try wait.limit()
        while true {
            let status = try await engine.get(["services", service], as: Docker.Service.self).RebalanceStatus
            let message = status?.Message ?? ""
            switch status?.State {
            case "moving": break
            case "stopped":
                throw CommandFailure("\(service): rebalancing stopped: \(message)", status: .notReached)
            default:
                if !wait.quiet { Console.line("\(service): rebalanced after \(Humanize.seconds(clock.now - start))") }
                return
            }
            if let limit, clock.now - start >= limit {
                throw CommandFailure(
                    "\(service): not complete after \(Humanize.seconds(limit)); rebalancing continues in the background",
                    status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}

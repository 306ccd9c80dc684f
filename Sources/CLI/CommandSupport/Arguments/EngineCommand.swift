package import ArgumentParser
import ClusterModel
import FoundationEssentials
import StackClient
package import SwarmClient

/// A command that talks to the daemon.
package protocol EngineCommand: AsyncParsableCommand {
    var connection: ConnectionOptions { get }
    /// Whether the choice of `swarmctl context use` applies.
    static var usesCurrentContext: Bool { get }
    var commandScope: CommandScope { get }
    /// The advice if the missing container is a service. Nil if the command works on a task, whose names are suggested.
    static func hint(forService name: String) -> String?
    func run(_ engine: EngineClient) async throws
}

extension EngineCommand {
    package static var usesCurrentContext: Bool { true }
    package var commandScope: CommandScope { .node }
    package static func hint(forService name: String) -> String? { nil }

    package mutating func run() async throws {
        let environment = ProcessInfo.processInfo.environment
        var engine = try connection.engine(environment, usesCurrentContext: Self.usesCurrentContext)
        let scope = engine.context == nil ? .node : commandScope
        var failover: ManagerFailover?
        if scope != .node, let name = engine.context {
            failover = ManagerFailover(context: name, in: ContextStore(environment: environment), own: engine)
        }
        if let failover { engine = try await failover.start(needsManager: scope.needsManager) }
        try await scope.check(at: engine)
        if self is any WaitingCommand { engine.restart = DaemonRestart() }
        do {
            try await run(engine)
            if scope == .members { await failover?.refresh() }
        } catch var failure as CommandFailure where failure.cause == .noSuchContainer {
            if let tasks = await engine.tasks(insteadOf: failure, for: self) {
                failure.message = tasks
            } else if let hint = await engine.stackCommand(insteadOf: failure, verb: Self._commandName) {
                failure.message += "\n" + hint
            } else if await engine.isWorker {
                failure.message += "\nThis node is a worker: tasks on other nodes are reached from a manager"
            } else {
                let hints = await engine.fullNameHints(for: failure)
                failure.message += hints
            }
            throw failure
        } catch var failure as CommandFailure where failure.disconnection != nil {
            if let progress = CommandInterruption.progress { failure.message += "\n" + progress }
            throw failure
        } catch var failure as CommandFailure {
            let hints = await engine.fullNameHints(for: failure)
            failure.message += hints
            throw failure
        }
    }
}

/// A command that waits for the cluster, and continues if its daemon restarts meanwhile.
package protocol WaitingCommand: EngineCommand {}

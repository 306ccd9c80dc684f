import ClusterModel
import ClusterState
import EngineAPI
import LinuxSystem
import ManagerNode
import NodeNetwork
import Primitives

extension Daemon {
    /// Follows the stacks' repositories and takes their webhooks, until the task is cancelled.
    nonisolated func followSources(_ api: EngineAPI) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [self] in
                try await SourceKeeper.run(in: self, SourceWork(api: api, settings: settings, log: log))
            }
            if let webhooks = settings.webhooks {
                group.addTask { [self] in
                    try await webhooks.run(api, log) { stack in
                        self.runtime?.manager?.read { $0.stack(named: stack)?.source?.repository?.webhookSecret }
                    } owner: {
                        PortOwner.of($1, at: HostBinding($0) ?? .everywhere)
                    }
                }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }
}

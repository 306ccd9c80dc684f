import ClusterModel
import ClusterState
import EngineAPI
import LinuxSystem
import ManagerNode
import NodeNetwork
import Primitives

extension Daemon {
    /// Takes the webhooks of the stacks' repositories, until the task is cancelled.
    nonisolated func serve(_ webhooks: WebhookListener, _ api: EngineAPI) async throws {
        try await webhooks.run(api, log) { stack in
            self.runtime?.manager?.read { $0.stack(named: stack)?.source?.repository?.webhookSecret }
        } owner: {
            PortOwner.of($1, at: HostBinding($0) ?? .everywhere)
        }
    }
}

import AgentCore
import ClusterModel
import ClusterWire
import LinuxSystem
import Primitives
import Synchronization

/// Kills containers whose leases have expired, and renews the leases while swarmd is away or hangs.
final class FenceProgram: Sendable {
    private let folder: String
    private let layout: CgroupLayout
    private let connections: NodeConnections
    private let generation = Clock.now.nanoseconds
    private let client: LeaseClient
    private let isDaemonAway = Atomic(false)

    init(folder: String, layout: CgroupLayout, credentials: CredentialStore) {
        self.folder = folder
        self.layout = layout
        let client = LeaseClient()
        self.client = client
        connections = NodeConnections(credentials: credentials) { client.managers.withLock { $0 } }
    }

    func run() async {
        // These tasks end with the process.
        Task { await LeaseClient.repeating { await self.renewAtLeader() } }
        Task { await LeaseClient.repeating { await self.renewAtGrantors() } }
        var plan = FenceState.blank
        while check(&plan) { try? await Clock.sleep(for: FenceLimits.checkInterval) }
    }

    /// - Parameter plan: the last state that was read of swarmd.
    /// - Returns: whether this process is still needed.
    private func check(_ plan: inout FenceState) -> Bool {
        let last = FenceState.read(of: .fence, in: folder)
        if let last, last.generation > generation { return false }
        plan = FenceState.read(of: .daemon, in: folder) ?? plan
        var holder = plan.holder
        holder.merge(last?.holder.deadlines ?? [:])
        client.holder.withLock {
            holder.merge($0.deadlines)
            $0 = holder
        }
        client.managers.withLock { $0 = plan.managers }
        client.listener.withLock { $0 = plan.listener }
        var state = FenceState(holder)
        (state.containers, state.generation) = (plan.containers, generation)
        state.killExpired(layout)
        // swarmd notices a state that is not written, and acknowledges no lease meanwhile.
        try? state.write(as: .fence, in: folder)
        let isAway = plan.age > FenceLimits.daemonTimeout
        isDaemonAway.store(isAway, ordering: .relaxed)
        guard isAway else { return !holder.orders.isEmpty }
        return plan.containers.keys.contains { !Cgroup(layout: layout, path: $0).processes.isEmpty }
    }

    private func renewAtLeader() async {
        guard isDaemonAway.load(ordering: .relaxed) else { return }
        let sentAt = LeaseClock.now
        let request = FenceState.request(in: folder, layout)
        guard case .orders(let orders, _) = await client.askLeader(request, connections) else { return }
        client.holder.withLock { $0.onRenewal(by: orders, sentAt: sentAt) }
    }

    private func renewAtGrantors() async {
        if isDaemonAway.load(ordering: .relaxed) { await client.renewAtGrantors(connections) }
    }
}

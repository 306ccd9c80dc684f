import EngineAPI
import LinuxSystem
import ManagerNode
import WorkerNode

extension Daemon {
    /// The interval at which a node checks whether it has become a manager, or has stopped being this one.
    private static let roleInterval = Duration.seconds(2)

    /// Follows repositories and sends notifications whenever the node is a manager, until the task is cancelled.
    nonisolated func runManagerDuties(_ api: EngineAPI) async throws {
        let work = SourceWork(api: api, settings: settings, log: log)
        await work.clear()
        let suspension = SuspensionNotifier(
            api: api, log: log, lastTables: { [self] in runtime?.keeper.lastTables },
            hasLeader: { [self] in runtime?.keeper.contact.warning(now: Clock.now) == nil })
        let notifying = Task { await suspension.run() }
        defer { notifying.cancel() }
        while true {
            if let current = runtime, let manager = current.manager {
                let keeper = SourceKeeper(manager: manager, node: current.id, work: work)
                let notifier = Notifier(api: api, log: log) { manager.isLeader }
                await withTaskGroup(of: Void.self) { group in
                    group.addTask {
                        await manager.observingSources({ keeper.ring() }, during: { await keeper.run() })
                    }
                    group.addTask {
                        await manager.observingAsLeader(
                            { notifier.observe($0, isNewLeader: $1) }, during: { await notifier.run() })
                    }
                    while !Task.isCancelled, runtime?.manager === manager {
                        try? await Task.sleep(for: Daemon.roleInterval)
                    }
                    group.cancelAll()
                }
            }
            if runtime?.keeper.suspension != nil { suspension.onSuspended() }
            try await Task.sleep(for: Daemon.roleInterval)
        }
    }
}

import ClusterAPI
import ClusterModel
import ClusterState
import EngineAPI
import EngineCore
import EnginePorts
import LinuxSystem
import ManagerNode
import Problems
import WorkerNode

extension Daemon {
    /// The interval at which a node checks whether it has become a manager, or has stopped being this one.
    private static let roleInterval = Duration.seconds(2)

    /// Follows repositories, notifies and records problems whenever the node is a manager, until the task is cancelled.
    nonisolated func runManagerDuties(_ api: EngineAPI) async throws {
        let work = SourceWork(api: api, settings: settings, log: log)
        await work.clear()
        let suspension = SuspensionNotifier(
            courier: api.clusterAPI.courier, log: log,
            lastTables: { [self] in runtime?.keeper.lastTables.flatMap { $0.cluster?.isDrill == true ? nil : $0 } },
            hasLeader: { [self] in runtime?.keeper.contact.warning(now: Clock.now) == nil },
            membership: {
                let own = await api.cluster.membership()
                return (own.nodeID, own.isSuspended ? own.error : nil)
            })
        let notifying = Task { await suspension.run() }
        defer { notifying.cancel() }
        let polling = Task {
            repeat { roleChecks.continuation.yield() } while (try? await PollTimer.wait(Daemon.roleInterval)) != nil
        }
        defer { polling.cancel() }
        for await _ in roleChecks.stream {
            while !Task.isCancelled, let current = runtime, let manager = current.manager {
                let keeper = SourceKeeper(manager: manager, node: current.id, work: work)
                let notifier = Notifier(courier: api.clusterAPI.courier, log: log) {
                    manager.isLeader && manager.roster.cluster?.isDrill != true
                }
                let history = HistoryRecorder(
                    cluster: api.cluster, log: log, isLeader: { manager.isLeader },
                    lastLines: { try await api.cluster.lastLines(of: $0) })
                let (chores, collects) = (LeaderChores(of: manager, api, self), settings.collects)
                await withTaskGroup(of: Void.self) { group in
                    group.addTask {
                        await manager.observingAsLeader(
                            { changes, _ in history.observe(changes) }, during: { await history.run() })
                    }
                    group.addTask { await chores.recover() }
                    group.addTask { await StackRestorer(manager: manager, daemon: self).run() }
                    group.addTask { await ImageUpdateKeeper(manager: manager, daemon: self).run() }
                    group.addTask { await chores.checkRepositories() }
                    if collects { group.addTask { await chores.collectPayloads() } }
                    group.addTask {
                        await manager.observingSources({ keeper.ring() }, during: { await keeper.run() })
                    }
                    group.addTask {
                        await manager.observingAsLeader(
                            { notifier.observe($0, isNewLeader: $1) }, during: { await notifier.run() })
                    }
                    for await _ in roleChecks.stream where runtime?.manager !== manager { break }
                    group.cancelAll()
                }
            }
            if runtime?.keeper.suspension != nil { suspension.onSuspended() }
        }
        throw CancellationError()
    }
}

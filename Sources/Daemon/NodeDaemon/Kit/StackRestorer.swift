import ClusterMessages
import ClusterModel
import ClusterState
import LinuxSystem
import Logging
import ManagerNode
import Placing
import Primitives
import Recovering
import WorkerNode

/// Carries out the restore of a stack while this manager leads. The shell of ``StackRestoreStep``.
struct StackRestorer {
    private static let duty = LeaderDuty(interval: .seconds(2), consequence: "the restore of a stack is delayed")
    private static let pollInterval = Duration.milliseconds(100)
    private static let retryInterval = Duration.seconds(5)

    let manager: Manager
    let daemon: Daemon

    /// Runs until cancelled.
    func run() async {
        await Self.duty.run(on: manager, log: daemon.log, from: ()) { _ in
            guard manager.roster.cluster?.openRestore != nil else { return false }
            try await step()
            return true
        }
    }

    private func step() async throws {
        let tables = try await manager.freshTables()
        guard let restore = tables.cluster?.openRestore else { return }
        let changes: [Change]
        switch restore.step(in: tables, now: Clock.wallTime) {
        case .wait: return try await Clock.sleep(for: Self.pollInterval)
        case .write(let planned): changes = planned
        case .ask(let node, let action, let item):
            var fault: String?
            do { try await ask(node, action, item, tables) } catch {
                try Task.checkCancellation()
                fault = "\(error)"
                daemon.log.warning("the \(action) of \(item.data.title) has failed: \(error)")
            }
            let next = restore.after(fault: fault, now: Clock.wallTime)
            if next == restore { return try await Clock.sleep(for: Self.retryInterval) }
            changes = try await manager.freshTables().changes(replacing: restore, by: next)
        }
        if !changes.isEmpty { _ = try await manager.propose(Transaction(changes, time: Clock.wallTime)) }
    }

    private func ask(_ node: Node, _ action: RestoreAction, _ item: StackRestore.Item, _ tables: ClusterTables)
        async throws
    {
        let data = item.data
        var order = RestoreOrder(
            volume: data.name, repository: .blank, snapshot: data.snapshot, bytes: data.bytes, labels: data.labels)
        (order.action, order.source, order.aside, order.usedBy) = (action, item.source, item.aside, data.usedBy)
        if let host = data.labels[SavedFiles.hostLabel] {
            let isConfined = tables.kitScope.survey(of: node.id)?[data.name]?.isConfined ?? true
            if action == .download, !data.snapshot.isEmpty {
                return try await KitBinds(daemon: daemon).download(
                    item, of: host, to: node, isConfined: isConfined, tables)
            }
            order.labels = isConfined ? FolderRestore.confinedLabels : [:]
        } else if action == .download, !data.snapshot.isEmpty {
            guard let repository = tables.cluster?.repository(at: data.repository) else {
                throw Failure(.notFound, "its repository \(data.repository) was removed")
            }
            order.repository = repository
        }
        try await BackupAdapter(daemon: daemon).send(order, to: node)
    }
}

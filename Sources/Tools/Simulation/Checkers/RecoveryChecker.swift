import ClusterModel

/// Checks that a recovery from a kit brings each task back on its own data, whichever leaders carry it out.
/// ``BackupChecker`` sees a task that starts empty. No two volumes may have the same name.
struct RecoveryChecker {
    private var lost: [NodeVolume] = []
    private var running = 0

    mutating func noteLoss(of volumes: [NodeVolume], in tasks: [ClusterTask]) {
        (lost, running) = (volumes, tasks.count { $0.status.state == .running })
    }

    func checkDownload(of name: String, besides present: [NodeVolume]) throws(Violation) {
        guard present.contains(where: { $0.name == name && $0.data?.origin == .task }) else { return }
        throw .safety("\(name) is restored again, although a task has used it since")
    }

    /// - Parameter reported: the volumes of the node that is said to have the data.
    func checkReturn(of group: [LostData], to reported: [NodeVolume]) throws(Violation) {
        guard let missing = group.first(where: { reported.named($0.name) == nil }) else { return }
        throw .safety("\(missing.title) counts as recovered, but its new node lacks it")
    }

    func checkEnd(_ tasks: [ClusterTask], volumes: [NodeVolume]) throws(Violation) {
        let back = tasks.count { $0.status.state == .running }
        guard back == running, back > 0 else {
            let reason = tasks.first { $0.status.state == .pending }?.status.error ?? "none waits"
            throw .liveness("\(back) of \(running) tasks run after the recovery: \(reason)")
        }
        for former in lost {
            let used = volumes.filter { $0.name == former.name && $0.data?.origin == .task }
            guard used.map(\.data?.identity.lineage) == [former.data?.identity.lineage] else {
                throw .safety("\(former.usedBy) does not run on the recovered \(former.name) alone")
            }
        }
    }
}

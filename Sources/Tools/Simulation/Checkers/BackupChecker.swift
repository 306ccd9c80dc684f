import ClusterModel

/// Checks that backed-up data comes back, by its own record of which backups were production's.
struct BackupChecker {
    private var production: [StoredBackup] = []
    private var drilled: Set<String> = []

    mutating func noteProduction(_ backup: StoredBackup) { production.append(backup) }
    mutating func noteDrill(_ backup: StoredBackup) { drilled.insert(backup.id) }

    /// - Parameter present: the volumes on the cluster's machines.
    func checkCreation(of name: String, by task: ClusterTask, besides present: [NodeVolume]) throws(Violation) {
        guard production.contains(where: { $0.volume == name }),
            !present.contains(where: { $0.name == name && $0.data?.origin == .task })
        else { return }
        throw .safety("\(task.serviceName) starts on an empty \(name), which has a backup")
    }

    /// Only a later cluster may need `--at`, and only after a drill.
    ///
    /// - Returns: the right backup.
    func checkChoice(_ choice: Result<StoredBackup?, any Error>, among all: [StoredBackup], isOfProduction: Bool)
        throws(Violation) -> StoredBackup
    {
        switch choice {
        case .success(let chosen):
            guard let chosen, chosen == production.last(where: { $0.identity?.lineage == chosen.identity?.lineage })
            else {
                throw .safety("the backup \(chosen?.summary ?? "-") is not production's newest")
            }
            return chosen
        case .failure(let error):
            guard !isOfProduction, all.contains(where: { drilled.contains($0.id) }),
                let right = production.last(where: { $0.identity?.lineage == all.last?.identity?.lineage })
            else { throw .liveness("a restore is refused without a reason: \(error)") }
            return right
        }
    }
}

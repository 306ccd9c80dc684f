import ClusterModel

extension ServiceChanges {
    /// Warns of the standby copy and the scheduled backups that an update takes from volumes that stay mounted.
    static func lostProtection(from former: ServiceSpec, to spec: ServiceSpec) -> [String] {
        let before = Set(former.task.container.mounts.compactMap(\.folderName))
        let kept = Set(spec.task.container.mounts.compactMap(\.folderName)).intersection(before)
        var losses: [String] = []
        if former.standbyInterval != nil, spec.standbyInterval == nil, !kept.isEmpty {
            losses.append("its standby copy")
        }
        let unsaved = kept.filter { former.backupLabels[$0] != nil && spec.backupLabels[$0] == nil }.sorted()
        if !unsaved.isEmpty { losses.append("scheduled backups of \(unsaved.joined(separator: ", "))") }
        if losses.isEmpty { return [] }
        return ["service \(spec.name) no longer asks for \(losses.joined(separator: " and "))"]
    }
}

import ClusterModel

extension NodeVolume {
    var isCounted: Bool { copy.map { $0.refreshes != 0 || $0.revertedFrom != 0 } ?? false }

    /// The report as nodes before 0.6.0 can read it.
    var uncounted: NodeVolume {
        var volume = self
        volume.copy?.refreshes = 0
        volume.copy?.revertedFrom = 0
        return volume
    }

    /// The report as nodes before 0.5.0 can read it. It lists the fields that they know, so newer ones are left out.
    var forOlderNodes: NodeVolume {
        NodeVolume(
            name: name, usedAt: usedAt, usedBy: usedBy, isMounted: isMounted, service: service,
            copy: copy.map { VolumeCopy(transfer: $0.transfer, stage: $0.stage, dataTime: $0.dataTime) },
            transferFault: transferFault,
            backup: backup.map { BackupStatus(savedAt: $0.savedAt, dueAt: $0.dueAt, fault: $0.fault) })
    }
}

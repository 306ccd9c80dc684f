import ClusterModel
import ClusterState
import DockerSchema
import EnginePorts
import LoopCore
import NodeExchange
import Placing
import Primitives
import Problems

extension Docker.ClusterVolume {
    init(_ entry: VolumeEntry, _ survey: VolumeSurvey, _ tables: ClusterTables) {
        let (node, volume) = (entry.node, entry.volume)
        self.init(Name: volume.name, NodeID: node.id.description, Node: tables.shownName(of: node.id))
        let reading = survey.readings[node.id]?[volume.name]
        Services = tables.services(naming: volume, on: node).map(\.spec.name).sorted()
        Size = reading?.bytes.map { Int64(clamping: $0) }
        Users = reading?.users
        Backup = entry.backup.map {
            Docker.VolumeBackupState(
                SavedAt: $0.savedAt?.rfc3339, DueAt: $0.dueAt?.rfc3339, Overdue: entry.isBackupOverdue,
                Fault: $0.fault.isEmpty ? nil : $0.fault)
        }
        TransferID = entry.transfer?.id.description
        ExpiresAt = volume.data?.expiresAt?.rfc3339
        Problems = entry.problems.map(\.text)
    }
}

extension Docker.VolumeTransfer {
    init(_ transfer: VolumeTransfer, _ survey: VolumeSurvey, _ tables: ClusterTables) {
        self.init(
            ID: transfer.id.description, Volumes: transfer.volumes, Source: tables.shownName(of: transfer.source),
            Target: tables.shownName(of: transfer.target), Phase: .init(transfer.phase))
        (SourceID, TargetID) = (transfer.source.description, transfer.target.description)
        Since = transfer.since.rfc3339
        Interval = transfer.interval == .zero ? nil : transfer.interval.wholeNanoseconds
        DataTime = tables.dataTime(of: transfer)?.rfc3339
        Fault = tables.fault(of: transfer)?.description
        Tasks = transfer.slots.compactMap { slot in
            guard let service = tables.services[slot.service] else { return nil }
            if case .replicated(0) = tables.wantedMode(of: service) { return nil }
            return Task(
                Name: "\(service.spec.name).\(slot.number)",
                RunsOnTarget: tables.tasks(in: slot).contains { $0.runs(on: transfer.target) })
        }
        let readings = transfer.volumes.compactMap { survey.readings[transfer.source]?[$0] }
        if let pass = readings.first(where: { $0.totalBytes > 0 }), transfer.phase.isMoving {
            (CopiedBytes, TotalBytes) = (Int64(clamping: pass.copiedBytes), Int64(clamping: pass.totalBytes))
        } else if case let sizes = readings.compactMap(\.bytes), sizes.count == transfer.volumes.count {
            // The sizes come from another node, and their sum must not overflow.
            TotalBytes = Int64(clamping: sizes.reduce(UInt128(0)) { $0 + UInt128($1) })
        }
    }
}

extension Docker.VolumeTransfer.Phase {
    fileprivate init(_ phase: VolumeTransfer.Phase) {
        self =
            switch phase {
            case .standby: .standby
            case .copying: .copying
            case .switching: .switching
            case .switched: .switched
            case .finished: .finished
            case .takenOver: .takenOver
            case .cancelled: .cancelled
            }
    }
}

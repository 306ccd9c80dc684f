import ClusterModel
import Primitives
import Synchronization

/// The identities of the volumes that were most recently removed on purpose, oldest first. They tell the managers that
/// the data was given up, not lost.
final class RemovedVolumes: Sendable {
    private struct Record: StructMessage {
        var identities: [VolumeIdentity] = []

        static let blank = Record()

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.list(1, "identities", &identities)
        }
    }

    private struct Known {
        var record = Record()
        /// Removals under way. They are reported too, so that no report shows such a volume as lost.
        var pending: [VolumeIdentity] = []
    }

    private let file: String
    private let known = Mutex(Known())

    init(file: String) { self.file = file }

    var all: [VolumeIdentity] { known.withLock { $0.record.identities + $0.pending } }

    func load() throws(Failure) {
        let record: Record? = try VolumeMarker.read(file)
        known.withLock { $0.record = record ?? Record() }
    }

    func begin(_ identity: VolumeIdentity) { known.withLock { $0.pending.append(identity) } }

    /// The file is written after the removal, which must also work on a full disk.
    func end(_ identity: VolumeIdentity, isRemoved: Bool) throws {
        try known.withLock { known in
            known.pending.removeAll { $0 == identity }
            guard isRemoved else { return }
            let identities = known.record.identities.filter { $0 != identity } + [identity]
            known.record.identities = Array(identities.suffix(ModelLimits.removedVolumesPerNode))
            try VolumeMarker.write(known.record, to: file)
        }
    }
}

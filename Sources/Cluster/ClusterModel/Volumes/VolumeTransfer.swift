public import Primitives

public enum TransferTag: Sendable {}
public typealias TransferID = Identifier<TransferTag>

/// The copying of volumes from one node to another: a move, or a standby copy. Volumes that tasks use together are in
/// one transfer, so that their copies show the same moment.
///
///     copying ──> switching ──> switched ──> finished        any phase before `switched` ──> cancelled
///                    ^              └──────> takenOver
///     standby ───────┴─────────────────────> takenOver
///
/// The volumes belong to the source until the managers store `switched` or `takenOver`, and to the target from then on.
/// A node lets complete data expire only when the phase tells it to.
public struct VolumeTransfer: Hashable, Sendable {
    public enum Phase: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// The source refreshes the target's copy at every `interval`.
        case standby = 0
        /// The source sends the data while its tasks run.
        case copying = 1
        /// The tasks get successors on the target. Once the source's have exited, it locks the volumes and sends the
        /// rest.
        case switching = 2
        /// The target uses its copy as the volumes. The source keeps its own locked.
        case switched = 3
        /// The tasks have run on the target: the source turns its volumes into old copies, which expire.
        case finished = 4
        /// The target uses its copy, which may lack the last writes. The source keeps its volumes under other names.
        case takenOver = 5
        /// The target's copy becomes an old copy unless `keepsCopy` is set. The source unlocks its volumes.
        case cancelled = 6

        /// Whether the source sends data.
        public var isSending: Bool { self == .standby || self == .copying || self == .switching }
        /// Whether the volumes belong to the target.
        public var isHandedOver: Bool { self == .switched || self == .finished || self == .takenOver }
        /// Whether a move has begun and is not decided yet.
        public var isMoving: Bool { self == .copying || self == .switching }
    }

    /// A slot of a replicated service.
    public struct Slot: Hashable, Comparable, Sendable {
        public var service: ServiceID
        public var number: UInt64

        public init(service: ServiceID, number: UInt64) {
            self.service = service
            self.number = number
        }

        public init(of task: ClusterTask) { self.init(service: task.serviceID, number: task.slot) }

        public static func < (a: Self, b: Self) -> Bool { (a.service, a.number) < (b.service, b.number) }
    }

    public var id: TransferID
    /// Sorted.
    public var volumes: [String]
    public var source: NodeID
    public var target: NodeID
    public var phase: Phase
    /// When the phase began.
    public var since: Timestamp
    /// The slots whose tasks follow the volumes; sorted.
    public var slots: [Slot]
    /// The time between the refreshes of a standby copy; zero for a move.
    public var interval: Duration
    /// The bandwidth limit while the tasks run; 0 means none.
    public var bytesPerSecond: UInt64
    /// The move was started by draining the source, and is cancelled if that node becomes active again.
    public var isOfDrain: Bool
    /// Why a move waits or was cancelled; empty if nothing is wrong. Another text resets the next two fields.
    public var fault: String { didSet { if fault != oldValue { (statedCause, quotedBytes) = (nil, 0) } } }
    /// A ``TransferCause``.
    public var statedCause: Cause?
    /// As ``TaskStatus/quotedBytes``, for a fault that repeats a task's error.
    public var quotedBytes: UInt16 = 0
    /// After a takeover: the moment that the target's data shows.
    public var dataTime: Timestamp?
    /// The source's last report while it had the volumes. Nil at first, and in transfers from before 0.5.0.
    public var sender: SenderStatus?
    /// If cancelled: the target does not delete its copy yet, and a later transfer may use it as its base.
    public var keepsCopy = false
    /// If finished: the source turns its volumes into this copy instead of deleting them. If taken over: it does
    /// so with those that have not changed since the last refresh of ``sender``'s run.
    public var keptAs: VolumeCopy?
    /// If taken over: the leader has decided so unasked, and the source may have written after ``dataTime``.
    public var mayLackWrites: Bool = false

    public init(
        id: TransferID, volumes: [String], source: NodeID, target: NodeID, phase: Phase, since: Timestamp,
        slots: [Slot] = [], interval: Duration = .zero, bytesPerSecond: UInt64 = 0, isOfDrain: Bool = false,
        fault: String = "", dataTime: Timestamp? = nil
    ) {
        self.id = id
        self.volumes = volumes
        self.source = source
        self.target = target
        self.phase = phase
        self.since = since
        self.slots = slots
        self.interval = interval
        self.bytesPerSecond = bytesPerSecond
        self.isOfDrain = isOfDrain
        self.fault = fault
        self.dataTime = dataTime
    }
}

extension VolumeTransfer: StructMessage {
    public static let blank = VolumeTransfer(
        id: TransferID(value: 0), volumes: [], source: NodeID(value: 0), target: NodeID(value: 0), phase: .standby,
        since: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.list(2, "volumes", &volumes)
        try coder.field(3, "source", &source)
        try coder.field(4, "target", &target)
        try coder.field(5, "phase", &phase)
        try coder.field(6, "since", &since)
        try coder.list(7, "slots", &slots)
        try coder.field(8, "interval", &interval)
        try coder.field(9, "bytes_per_second", &bytesPerSecond)
        try coder.field(10, "is_of_drain", &isOfDrain)
        try coder.field(11, "fault", &fault)
        try coder.field(12, "data_time", &dataTime)
        try coder.field(20, "sender", &sender)
        try coder.field(21, "keeps_copy", &keepsCopy)
        try coder.field(22, "kept_as", &keptAs)
        try coder.field(23, "cause", &statedCause)
        try coder.field(24, "quoted_bytes", &quotedBytes)
        try coder.field(25, "may_lack_writes", &mayLackWrites)
        coder.isNew(if: mayLackWrites)
    }
}

extension VolumeTransfer.Slot: StructMessage {
    public static let blank = VolumeTransfer.Slot(service: ServiceID(value: 0), number: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service_id", &service)
        try coder.field(2, "number", &number)
    }
}

/// The state of the copy that the target of a ``VolumeTransfer`` holds.
public struct VolumeCopy: Hashable, Sendable {
    public enum Stage: UInt8, FieldEnum, Hashable, Comparable, Sendable, CaseIterable {
        /// Files are missing.
        case partial = 0
        /// Little is left to copy, but the files were read at different moments.
        case caughtUp = 1
        /// The copy shows one moment, as a disk does after a power failure.
        case consistent = 2
        /// The copy equals the source's volumes, which are locked.
        case final = 3

        public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    }

    public var transfer: TransferID
    public var stage: Stage
    /// The moment that a consistent or final copy shows, by the source's clock.
    public var dataTime: Timestamp?
    /// The source's ``SenderStatus/run``, if it made this refresh after its tasks had ended for a shutdown or to leave.
    public var lastOfRun: UInt64 = 0
    /// See ``RefreshMark``; 0 if the copy is incomplete or empty, or its source is older than 0.6.0.
    public var refreshes: UInt64 = 0
    /// Set by the leader while ``refreshes`` is lower than this number, which the node has reported before.
    public var revertedFrom: UInt64 = 0

    /// Whether the copy can be the one by whose report the managers have handed the volume over.
    public func suffices(for phase: VolumeTransfer.Phase) -> Bool {
        stage >= (phase == .switched ? .final : .consistent)
    }

    public init(transfer: TransferID, stage: Stage = .partial, dataTime: Timestamp? = nil) {
        self.transfer = transfer
        self.stage = stage
        self.dataTime = dataTime
    }
}

extension VolumeCopy: StructMessage {
    public static let blank = VolumeCopy(transfer: TransferID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "transfer", &transfer)
        try coder.field(2, "stage", &stage)
        try coder.field(3, "data_time", &dataTime)
        try coder.field(20, "last_of_run", &lastOfRun)
        try coder.field(21, "refreshes", &refreshes)
        try coder.field(22, "reverted_from", &revertedFrom)
    }
}

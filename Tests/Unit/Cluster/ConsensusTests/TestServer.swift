import Consensus
import Primitives

/// A state machine that can only be equal to another one if both applied the same entries in the same order.
struct Machine: Hashable {
    private static let mixedBytes = 1024
    var applied: LogIndex = 0
    var digest: UInt64 = 0xcbf2_9ce4_8422_2325

    mutating func apply(_ entry: LogEntry) {
        applied = entry.index
        mix(entry.index)
        mix(entry.term)
        // Only the size and a prefix are hashed: hashing all bytes of large entries would take minutes.
        mix(UInt64(entry.data.count))
        for byte in entry.data.prefix(Machine.mixedBytes) { mix(UInt64(byte)) }
        for id in entry.membershipIDs { mix(id) }
    }

    private mutating func mix(_ value: UInt64) {
        digest = (digest ^ value) &* 0x0000_0100_0000_01b3
        digest ^= digest >> 29
    }
}

extension LogEntry {
    var membershipIDs: [RaftID] {
        guard case .membership(let membership) = kind else { return [] }
        return membership.voters + [0] + membership.outgoingVoters + [0] + membership.learners
    }
}

/// A message on the wire, with the bytes of the snapshot that it announces.
struct Envelope {
    var message: Message
    var machine: Machine?
}

/// Stable storage, which survives a crash.
struct Disk {
    var hardState = HardState()
    var snapshot = SnapshotMetadata()
    var machine = Machine()
    var entries: [LogEntry] = []

    var restored: RestoredState { RestoredState(hardState: hardState, snapshot: snapshot, entries: entries) }

    mutating func write(_ request: PersistRequest, snapshots: [SnapshotMetadata: Machine]) {
        if let snapshot = request.snapshot {
            entries = []
            self.snapshot = snapshot
            machine = snapshots[snapshot] ?? Machine()
        }
        if let hardState = request.hardState { self.hardState = hardState }
        if let index = request.truncatesFrom { entries.removeAll { $0.index >= index } }
        entries.append(contentsOf: request.entries)
    }

    func holds(index: LogIndex, term: Term) -> Bool {
        if let first = entries.first?.index, index >= first, index - first < UInt64(entries.count) {
            return entries[Int(index - first)].term == term
        }
        return index <= snapshot.index
    }
}

/// A member with a minimal shell: each write, apply and message is one step that the test triggers.
struct TestServer {
    let id: RaftID
    var node: RaftNode
    var disk: Disk
    var machine: Machine
    var pendingWrites: [PersistRequest] = []
    var pendingApplication: Directive?
    var outgoing: [Envelope] = []
    var reads: [ReadState] = []
    /// In milliseconds. `boottime` is ahead of `monotonic` after the machine was suspended.
    var clock = (monotonic: 1_000, boottime: 1_000)
    private let configuration: RaftConfiguration
    private var received: [SnapshotMetadata: Machine] = [:]

    init(id: RaftID, restored: RestoredState, configuration: RaftConfiguration = .standard, seed: UInt64) throws {
        self.id = id
        self.configuration = configuration
        disk = Disk(hardState: restored.hardState, snapshot: restored.snapshot, entries: restored.entries)
        machine = Machine()
        node = try RaftNode(
            id: id, restored: restored, configuration: configuration, random: SeededRandom(seed: seed &* 1000 &+ id))
    }

    var clockReading: ClockReading {
        ClockReading(
            monotonic: Instant(nanoseconds: UInt64(clock.monotonic) * 1_000_000),
            boottime: Instant(nanoseconds: UInt64(clock.boottime) * 1_000_000))
    }

    mutating func tick() {
        clock.monotonic += 50
        clock.boottime += 50
        node.tick(clockReading)
    }

    mutating func receive(_ envelope: Envelope) throws {
        if case .installSnapshot(let metadata) = envelope.message.payload, let machine = envelope.machine {
            received[metadata] = machine
        }
        try node.step(envelope.message)
    }

    /// Takes the node's directives and queues their work.
    mutating func process() -> [Directive] {
        let directives = node.ready()
        for directive in directives {
            switch directive {
            case .status: break
            case .send(let messages): outgoing.append(contentsOf: messages.map { Envelope(message: $0) })
            case .persist(let request): pendingWrites.append(request)
            case .sendSnapshot(let transfer):
                // The snapshot on disk is the one last compacted to, unless a newer one replaced it meanwhile.
                outgoing.append(Envelope(message: transfer.message, machine: disk.machine))
            case .installSnapshot, .apply: pendingApplication = directive
            case .serveReads(let states): reads.append(contentsOf: states)
            }
        }
        return directives
    }

    /// Completes the oldest `count` writes under one fsync.
    mutating func persist(_ count: Int = 1) {
        var last: UInt64?
        for _ in 0..<count {
            guard !pendingWrites.isEmpty else { break }
            let request = pendingWrites.removeFirst()
            disk.write(request, snapshots: received)
            last = request.number
        }
        if let last { node.onPersisted(last) }
    }

    /// Completes the pending apply, and returns the applied entries.
    mutating func apply() -> [LogEntry] {
        defer { pendingApplication = nil }
        switch pendingApplication {
        case .apply(let entries):
            for entry in entries { machine.apply(entry) }
            if let last = entries.last { node.onApplied(through: last.index) }
            return entries
        case .installSnapshot(let metadata):
            machine = received[metadata] ?? Machine()
            node.onApplied(through: metadata.index)
        default: break
        }
        return []
    }

    /// Takes a snapshot and keeps the last `trailing` entries that it covers.
    mutating func compact(trailing: UInt64) {
        guard let metadata = node.appliedMetadata, metadata.index > disk.snapshot.index else { return }
        // Storage works in order: compaction runs only after the pending writes.
        guard pendingWrites.isEmpty else { return }
        disk.snapshot = metadata
        disk.machine = machine
        let index = metadata.index - min(trailing, metadata.index)
        let compacted = node.compact(through: index, snapshot: metadata)
        disk.entries.removeAll { $0.index < compacted }
    }

    /// Loses everything that is not on disk. The oldest `survivors` pending writes reach the disk unacknowledged.
    mutating func crash(survivors: Int = 0, seed: UInt64) throws {
        for request in pendingWrites.prefix(survivors) { disk.write(request, snapshots: received) }
        pendingWrites = []
        pendingApplication = nil
        outgoing = []
        reads = []
        received = [:]
        machine = disk.machine
        node = try RaftNode(
            id: id, restored: disk.restored, configuration: configuration, random: SeededRandom(seed: seed))
    }
}

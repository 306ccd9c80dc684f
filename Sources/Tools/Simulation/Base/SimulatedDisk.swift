import DurableLog
import Primitives

/// A disk operation of a second, background thread.
enum DiskOperation {
    case create(String, bytes: Int)
    case write(String, [UInt8], offset: Int)
    case sync(String)
}

/// One manager's log directory. On power loss, each unsynced write survives wholly, partly or not at all, and each
/// unsynced directory change may be lost. Killing the process loses nothing.
final class SimulatedDisk: LogFiles {
    /// Why the last operation failed.
    enum Trouble { case powerLost, full }

    private enum Change {
        case write([UInt8], offset: Int)
        /// Truncate, or extend with zeros.
        case resize(Int)

        func apply(to bytes: inout [UInt8]) {
            switch self {
            case .write(let new, let offset):
                let missing = offset + new.count - bytes.count
                if missing > 0 { bytes += [UInt8](repeating: 0, count: missing) }
                bytes.replaceSubrange(offset..<offset + new.count, with: new)
            case .resize(let count):
                if count < bytes.count {
                    bytes.removeLast(bytes.count - count)
                } else {
                    bytes += [UInt8](repeating: 0, count: count - bytes.count)
                }
            }
        }
    }

    /// A file's content, independent of its names.
    private final class Content {
        var bytes: [UInt8] = []
        var durable: [UInt8] = []
        var pending: [Change] = []
        /// The byte ranges of the synced writes, in order.
        var written: [Range<Int>] = []
    }

    private static let sectorBytes = 512

    private let chance: Chance
    private let coverage: CoverageCounter
    private var files: [String: Content] = [:]
    private var durableNames: [String: Content] = [:]
    /// Directory changes since the last sync: each name's new content, or nil if it was removed.
    private var pendingNames: [[(name: String, content: Content?)]] = []

    /// Operations left until the power fails; nil for never.
    var operationsLeft: Int?
    var isFull = false
    /// Whether a full disk still accepts writes into preallocated space.
    var keepsReserved = false
    var syncMicroseconds: Microseconds
    private let usualSyncMicroseconds: Microseconds
    /// The time spent on operations since this was last reset to 0.
    var spent: Microseconds = 0
    var trouble: Trouble?
    /// The number of truncations.
    var cuts = 0
    /// Non-nil while operations are recorded instead of performed.
    private var postponed: [DiskOperation]?
    private var damage: (content: Content, offset: Int, bit: UInt8)?

    init(syncMicroseconds: Microseconds, chance: Chance, coverage: CoverageCounter) {
        self.syncMicroseconds = syncMicroseconds
        usualSyncMicroseconds = syncMicroseconds
        self.chance = chance
        self.coverage = coverage
    }

    // MARK: Faults

    /// Simulates a power loss, leaving one of the possible disk states.
    func cutPower() {
        for name in durableNames.keys.sorted() { if let content = durableNames[name] { settle(content) } }
        for (_, content) in pendingNames.joined() { if let content { settle(content) } }
        var survivors = durableNames
        for change in pendingNames {
            if chance.percent(50) {
                coverage.note(.folderEntryLost)
            } else {
                for (name, content) in change { survivors[name] = content }
            }
        }
        pendingNames = []
        files = survivors
        durableNames = survivors
        operationsLeft = nil
        trouble = nil
    }

    /// Decides the fate of each write since the last sync.
    private func settle(_ content: Content) {
        for change in content.pending {
            switch change {
            case .write(let new, let offset): settle(new, offset, in: content)
            case .resize: if chance.percent(50) { change.apply(to: &content.durable) }
            }
        }
        content.pending = []
        content.bytes = content.durable
    }

    private func settle(_ new: [UInt8], _ offset: Int, in content: Content) {
        switch chance.pick(0...2) {
        case 0: coverage.note(.unsyncedWriteLost)
        case 1:
            coverage.note(.unsyncedWriteSurvived)
            Change.write(new, offset: offset).apply(to: &content.durable)
        default:
            // Any subset of the sectors is written, each atomically.
            coverage.note(.tornWrite)
            var start = offset
            while start < offset + new.count {
                let end = min((start / Self.sectorBytes + 1) * Self.sectorBytes, offset + new.count)
                if chance.percent(50) {
                    let part = Array(new[(start - offset)..<(end - offset)])
                    Change.write(part, offset: start).apply(to: &content.durable)
                }
                start = end
            }
        }
    }

    /// Flips one bit in a completed log write or in the newest snapshot. Call only while the power is off.
    ///
    /// - Returns: the location; nil if there is nothing to corrupt.
    func corrupt() -> String? {
        guard damage == nil else { return nil }
        let names = files.keys.sorted()
        var places: [(String, Content, Range<Int>)] = []
        for name in names where name.hasPrefix("log-") {
            // Skip a segment that has only its header, since recovery would recreate it.
            guard let content = files[name], content.written.count > 1 else { continue }
            for range in content.written { places.append((name, content, range)) }
        }
        if let newest = names.last(where: { $0.hasPrefix("snapshot-") && !$0.hasSuffix(".tmp") }),
            let content = files[newest]
        {
            for range in content.written { places.append((newest, content, range)) }
        }
        guard let (name, content, range) = chance.pick(places), range.upperBound <= content.bytes.count else {
            return nil
        }
        let offset = chance.pick(range.lowerBound...range.upperBound - 1)
        let bit = UInt8(1) << UInt8(chance.pick(0...7))
        content.bytes[offset] ^= bit
        content.durable[offset] ^= bit
        damage = (content, offset, bit)
        coverage.note(.corruptedWrite)
        return "\(name) at byte \(offset)"
    }

    var isDamaged: Bool { damage != nil }

    /// Undoes the corruption, as a restore from backup would.
    func repair() {
        guard let (content, offset, bit) = damage else { return }
        content.bytes[offset] ^= bit
        content.durable[offset] ^= bit
        damage = nil
    }

    // MARK: Background writes

    /// Records the operations of `body` without performing them, so that a simulated background thread can perform them
    /// one by one.
    func postpone(_ body: () throws(Failure) -> Void) throws(Failure) -> [DiskOperation] {
        postponed = []
        defer { postponed = nil }
        try body()
        return postponed ?? []
    }

    /// - Returns: the operation's duration, which is not charged to the main thread.
    func perform(_ operation: DiskOperation) throws(Failure) -> Microseconds {
        let before = spent
        defer { spent = before }
        switch operation {
        case .create(let name, let bytes): try create(name, bytes: bytes)
        case .write(let name, let bytes, let offset): try write(name, bytes, at: offset)
        case .sync(let name): try sync(name)
        }
        return spent - before
    }

    private func isPostponed(_ operation: @autoclosure () -> DiskOperation) -> Bool {
        if postponed == nil { return false }
        postponed?.append(operation())
        return true
    }

    // MARK: Operations

    private func spend(_ cost: Microseconds = 20) throws(Failure) {
        spent += cost
        guard let left = operationsLeft else { return }
        if left == 0 {
            trouble = .powerLost
            throw Failure(.unavailable, "power lost")
        }
        operationsLeft = left - 1
    }

    private func spendSync() throws(Failure) {
        if syncMicroseconds > usualSyncMicroseconds { coverage.note(.slowSync) }
        try spend(chance.pick(syncMicroseconds / 2...syncMicroseconds))
    }

    private func content(_ name: String) throws(Failure) -> Content {
        guard let content = files[name] else { throw Failure(.notFound, "no file \(name)") }
        return content
    }

    private func change(_ name: String, _ change: Change) throws(Failure) {
        let content = try content(name)
        change.apply(to: &content.bytes)
        content.pending.append(change)
    }

    private func requireSpace() throws(Failure) {
        guard isFull else { return }
        coverage.note(.diskFull)
        trouble = .full
        throw Failure(.resourceExhausted, "no space left on device")
    }

    func list() throws(Failure) -> [String] { files.keys.sorted() }

    func read(_ name: String) throws(Failure) -> [UInt8] { try content(name).bytes }

    func read(_ name: String, at offset: Int, count: Int) throws(Failure) -> [UInt8] {
        Array(try content(name).bytes.dropFirst(offset).prefix(count))
    }

    func another() -> SimulatedDisk { self }
    func close() {}

    func create(_ name: String, bytes: Int) throws(Failure) {
        if isPostponed(.create(name, bytes: bytes)) { return }
        try spend()
        try requireSpace()
        if files[name] == nil {
            let content = Content()
            files[name] = content
            pendingNames.append([(name, content)])
        }
        try change(name, .resize(0))
        try content(name).written = []
        try change(name, .resize(bytes))
    }

    func write(_ name: String, _ bytes: [UInt8], at offset: Int) throws(Failure) {
        if isPostponed(.write(name, bytes, offset: offset)) { return }
        try spend()
        let reserved = keepsReserved ? max(0, try content(name).bytes.count - offset) : 0
        if isFull, bytes.count > reserved {
            // Write the part that fits, in whole sectors.
            let end = (offset + chance.pick(reserved...bytes.count)) / Self.sectorBytes * Self.sectorBytes
            try change(name, .write(Array(bytes.prefix(max(reserved, end - offset))), offset: offset))
            try requireSpace()
        }
        try change(name, .write(bytes, offset: offset))
    }

    func sync(_ name: String) throws(Failure) {
        if isPostponed(.sync(name)) { return }
        try spendSync()
        let content = try content(name)
        for change in content.pending {
            change.apply(to: &content.durable)
            switch change {
            case .write(let bytes, let offset):
                let range = offset..<offset + bytes.count
                // The last write is repeated when the log is opened; do not record it twice.
                if bytes.contains(where: { $0 != 0 }), content.written.last != range { content.written.append(range) }
            case .resize(let count): content.written.removeAll { $0.upperBound > count }
            }
        }
        content.pending = []
    }

    func truncate(_ name: String, to bytes: Int) throws(Failure) {
        cuts += 1
        try spend()
        try change(name, .resize(bytes))
    }

    func rename(_ name: String, to other: String) throws(Failure) {
        try spend()
        let content = try content(name)
        files[name] = nil
        files[other] = content
        pendingNames.append([(name, nil), (other, content)])
    }

    func remove(_ name: String) throws(Failure) {
        try spend()
        _ = try content(name)
        files[name] = nil
        pendingNames.append([(name, nil)])
    }

    func syncFolder() throws(Failure) {
        try spendSync()
        durableNames = files
        pendingNames = []
    }

    func path(of name: String) -> String { "raft/" + name }
}

public import ClusterModel
public import ClusterState
public import Primitives

public enum AuditLimits {
    /// Records of one author, not counting its refusals.
    public static let recordsPerAuthor = 2_000
    public static let refusalsPerAuthor = 200
    /// Records of all authors together. Each manager holds them in memory.
    public static let records = 20_000
    /// A manager deletes the excess each time that it has written this many records.
    public static let recordsBetweenTrims = 100
    /// Longer texts of a record are cut.
    public static let textBytes = 400
    /// Records of one author that wait for a transaction. Further ones are only counted.
    public static let pendingPerAuthor = 500
    public static let pendingRefusalsPerAuthor = 10
    /// Minimum pause between the transactions of pending records. They share a time if they are less than this apart.
    public static let batchInterval = Duration.milliseconds(250)
    /// Pause after such a transaction has failed.
    public static let retryInterval = Duration.seconds(2)
}

extension ClusterTables {
    /// The log begins with the first user, and continues after the last one is removed.
    public var keepsAudit: Bool { users.count > 0 || audit.count > 0 }

    /// Oldest first.
    public func auditRecords(where isWanted: (AuditRecord) -> Bool) -> [AuditRecord] {
        var found: [AuditRecord] = []
        audit.forEachUnordered { if isWanted($0) { found.append($0) } }
        return found.sorted { $0.isOlder(than: $1) }
    }
}

extension AuditRecord {
    /// A record without an id. Its texts are cut to ``AuditLimits/textBytes``.
    public init(
        _ caller: Caller, _ action: String, _ subject: String = "", stack: String? = nil, detail: String = "",
        refusal: String = ""
    ) {
        self.init(id: AuditID(value: 0), author: caller.author, action: action.forAudit)
        (origin, self.subject, self.stack) = (caller.origin, subject.forAudit, (stack ?? "").forAudit)
        (self.detail, self.refusal) = (detail.forAudit, refusal.forAudit)
    }

    public var isRefusal: Bool { !refusal.isEmpty }

    /// The ids of one transaction's records ascend.
    fileprivate func isOlder(than other: AuditRecord) -> Bool {
        (meta.createdAt, meta.version, id) < (other.meta.createdAt, other.meta.version, other.id)
    }

    /// The record as a caller may read it; nil if it may not. Viewers get no origins, details and reasons.
    public func shown(to rights: Rights) -> AuditRecord? {
        if rights.mayDeploy(stack) { return self }
        guard !stack.isEmpty, rights.mayView(stack) else { return nil }
        var outline = self
        (outline.origin, outline.detail) = ("", "")
        (outline.action, outline.subject) = (action.withoutVersions, subject.withoutVersions)
        if isRefusal { outline.refusal = "only the stack's deployers see why" }
        return outline
    }
}

extension [AuditRecord] {
    /// The changes that store the records in this order.
    ///
    /// - Parameter random: 128 random bits.
    public func creations(random: UInt128, node: String) -> [Change] {
        enumerated().map { index, record in
            var record = record
            (record.id, record.node) = (AuditID(value: random & ~0xffff | UInt128(index)), node)
            return .create(.audit(record))
        }
    }
}

extension String {
    /// Without the accounts and queries of URLs, and cut to the limit.
    fileprivate var forAudit: String {
        var text = self
        if utf8.contains(UInt8(ascii: "/")) {
            text = split(separator: " ", omittingEmptySubsequences: false).map(\.withoutCredentials)
                .joined(separator: " ")
        }
        guard text.utf8.count > AuditLimits.textBytes else { return text }
        var bytes = 0
        let kept = text.unicodeScalars.prefix { scalar in
            bytes += scalar.utf8.count
            return bytes <= AuditLimits.textBytes - "…".utf8.count
        }
        return String(kept) + "…"
    }
}

extension Substring {
    fileprivate var withoutCredentials: Substring {
        guard let slash = firstIndex(of: "/"), self[..<slash].last == ":", self[slash...].hasPrefix("//") else {
            return self
        }
        let start = index(slash, offsetBy: 2)
        var rest = self[start...].prefix { $0 != "?" }
        if let at = rest.prefix(while: { $0 != "/" }).lastIndex(of: "@") { rest = rest[index(after: at)...] }
        return self[..<start] + rest
    }
}

/// Chooses the records to delete, so that a flood costs only its author's records of the same kind.
public struct AuditRetention: Sendable {
    public var recordsPerAuthor = AuditLimits.recordsPerAuthor
    public var refusalsPerAuthor = AuditLimits.refusalsPerAuthor
    public var records = AuditLimits.records

    public init() {}

    /// The ids of the records beyond the limits, sorted.
    public func excess(in tables: ClusterTables) -> [AuditID] {
        let all = tables.auditRecords { _ in true }
        var kept: [AuditRecord] = []
        for own in Dictionary(grouping: all, by: \.author.name).values {
            kept += Self.keep(refusalsPerAuthor, of: own.filter(\.isRefusal), by: [\.stack])
            kept += Self.keep(recordsPerAuthor, of: own.filter { !$0.isRefusal }, by: [\.action, \.stack])
        }
        if kept.count > records { kept.sort { $0.isOlder(than: $1) } }
        kept = Self.keep(records, of: kept, by: [\.author.name, { $0.isRefusal ? "" : $0.action }, \.stack])
        return Set(all.map(\.id)).subtracting(kept.map(\.id)).sorted()
    }

    /// Divides `room` among the groups of the first key: small groups stay whole, and the large ones get equal shares.
    /// The further keys divide each share, and within the last groups the newest records stay.
    ///
    /// - Parameter records: oldest first.
    private static func keep(
        _ room: Int, of records: [AuditRecord], by keys: ArraySlice<(AuditRecord) -> String>
    ) -> [AuditRecord] {
        guard records.count > room else { return records }
        guard let key = keys.first else { return records.suffix(room) }
        // Shares are rounded down, so among groups of one size the remainder goes to the newest.
        let groups = Dictionary(grouping: records, by: key).values.sorted {
            (one: [AuditRecord], other: [AuditRecord]) in
            guard one.count == other.count, let newest = one.last, let rival = other.last else {
                return one.count < other.count
            }
            return newest.isOlder(than: rival)
        }
        var kept: [AuditRecord] = []
        for (index, group) in groups.enumerated() {
            kept += keep((room - kept.count) / (groups.count - index), of: group, by: keys.dropFirst())
        }
        return kept
    }
}

/// Records that belong to no change, until they are stored.
public struct AuditQueue: Sendable {
    /// Oldest first.
    private var records: [AuditRecord] = []

    public init() {}

    public var isEmpty: Bool { records.isEmpty }

    /// Adds a record, whose `meta.createdAt` is set. A refusal that waits already is counted in its `repetitions`, and
    /// so is every record beyond its author's limit.
    public mutating func add(_ record: AuditRecord) {
        let own = records.indices.filter {
            records[$0].isRefusal == record.isRefusal && records[$0].author.name == record.author.name
        }
        let same = !record.isRefusal ? nil : own.first { records[$0].isRepeated(by: record) }
        let limit = record.isRefusal ? AuditLimits.pendingRefusalsPerAuthor : AuditLimits.pendingPerAuthor
        guard let counting = same ?? (own.count < limit ? nil : own.last) else { return records.append(record) }
        records[counting].repetitions += 1 + record.repetitions
    }

    /// Removes the oldest records that can share a transaction and its time.
    public mutating func takeBatch() -> [AuditRecord] {
        guard let end = records.first.map({ $0.meta.createdAt + AuditLimits.batchInterval }) else { return [] }
        let batch = Array(records.prefix(StateLimits.changesPerTransaction).prefix { $0.meta.createdAt <= end })
        records.removeFirst(batch.count)
        return batch
    }

    /// Takes back a batch that could not be stored.
    public mutating func restore(_ batch: [AuditRecord]) { records.insert(contentsOf: batch, at: 0) }
}

extension AuditRecord {
    fileprivate func isRepeated(by other: AuditRecord) -> Bool {
        (action, stack, refusal, origin) == (other.action, other.stack, other.refusal, other.origin)
    }
}

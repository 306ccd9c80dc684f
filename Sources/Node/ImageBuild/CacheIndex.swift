import FoundationEssentials
import ImageStore
import Primitives

/// Step results by cache key. Used for the node's own cache and for caches exported to registries. A value type without
/// I/O.
struct CacheIndex: Sendable {
    struct Record: Codable, Hashable, Sendable {
        var key: ContentDigest
        /// Alias keys of this record.
        var others: [ContentDigest]?
        /// Nil if the step changed no files.
        var layer: StoredLayer?
        var text: String
        var createdNanoseconds: Int64
        var lastUsedNanoseconds: Int64
        var uses: Int

        var created: Timestamp { Timestamp(nanoseconds: createdNanoseconds) }
        var lastUsed: Timestamp { Timestamp(nanoseconds: lastUsedNanoseconds) }

        /// The record without usage statistics, so that the same steps export the same cache.
        var unused: Record {
            var record = self
            record.lastUsedNanoseconds = createdNanoseconds
            record.uses = 0
            return record
        }
    }

    private struct Document: Codable {
        var version: Int
        var records: [Record]
    }

    private static let version = 1

    private(set) var records: [ContentDigest: Record] = [:]
    /// Maps each alias key to the key of its record.
    private var links: [ContentDigest: ContentDigest] = [:]

    var layers: Set<StoredLayer> { Set(records.values.compactMap(\.layer)) }

    private static func isOlder(_ a: Record, _ b: Record) -> Bool {
        (a.lastUsedNanoseconds, a.key) < (b.lastUsedNanoseconds, b.key)
    }

    /// Least recently used first.
    var sorted: [Record] { records.values.sorted(by: CacheIndex.isOlder) }

    func record(_ key: ContentDigest) -> Record? { records[key] ?? links[key].flatMap { records[$0] } }

    mutating func use(_ key: ContentDigest, at now: Timestamp) -> Record? {
        guard let found = record(key)?.key else { return nil }
        records[found]?.uses += 1
        records[found]?.lastUsedNanoseconds = now.nanoseconds
        return records[found]
    }

    // MARK: Changes

    mutating func add(
        _ layer: StoredLayer?, for key: ContentDigest, also others: [ContentDigest] = [], _ text: String,
        at now: Timestamp
    ) -> Record {
        let record = Record(
            key: key, layer: layer, text: text, createdNanoseconds: now.nanoseconds,
            lastUsedNanoseconds: now.nanoseconds, uses: 1)
        add(record)
        link(others, to: key)
        return records[key] ?? record
    }

    /// Replaces any record or alias with the same key.
    mutating func add(_ record: Record) {
        remove([record.key])
        unlink(record.key)
        records[record.key] = record
        for other in record.others ?? [] {
            if links[other] != record.key { unlink(other) }
            links[other] = record.key
        }
        guard records.count > ImageBuildLimits.cacheRecords, let oldest = records.values.min(by: CacheIndex.isOlder)
        else {
            return
        }
        remove([oldest.key])
    }

    /// Adds alias keys for a record. Only the most recent ones are kept.
    mutating func link(_ keys: [ContentDigest], to key: ContentDigest) {
        guard var others = records[key].map({ $0.others ?? [] }) else { return }
        for other in keys where other != key {
            remove([other])
            if links[other] != key { unlink(other) }
            links[other] = key
            others.removeAll { $0 == other }
            others.append(other)
        }
        for forgotten in others.dropLast(ImageBuildLimits.aliasesPerRecord) where links[forgotten] == key {
            links[forgotten] = nil
        }
        others = others.suffix(ImageBuildLimits.aliasesPerRecord)
        records[key]?.others = others.isEmpty ? nil : others
    }

    /// Removes an alias key, also from its record.
    private mutating func unlink(_ key: ContentDigest) {
        guard let former = links.removeValue(forKey: key), let others = records[former]?.others else { return }
        let left = others.filter { $0 != key }
        records[former]?.others = left.isEmpty ? nil : left
    }

    mutating func remove(_ keys: some Sequence<ContentDigest>) {
        for key in keys {
            for other in records.removeValue(forKey: key)?.others ?? [] where links[other] == key { links[other] = nil }
        }
    }

    /// Drops records whose layers are missing from the disk; their steps are rebuilt.
    mutating func keepOnly(_ present: Set<StoredLayer>) {
        remove(records.values.filter { !($0.layer.map(present.contains) ?? true) }.map(\.key))
    }

    /// The records to evict so that the layers not shared with an image take at most `bytes`.
    func surplus(above bytes: Int64, shared: Set<ContentDigest>) -> [ContentDigest] {
        var total: Int64 = 0
        var seen: Set<StoredLayer> = []
        var surplus: Set<StoredLayer> = []
        let sorted = sorted
        for record in sorted.reversed() {
            guard let layer = record.layer, !shared.contains(layer.diffID), seen.insert(layer).inserted else {
                continue
            }
            total += layer.blob.size
            if total > bytes { surplus.insert(layer) }
        }
        // A layer that several records share is ranked by the most recently used one, and all are evicted together.
        return sorted.filter { $0.layer.map(surplus.contains) ?? false }.map(\.key)
    }

    // MARK: Encoding

    init() {}

    init(_ records: [Record]) { for record in records { add(record) } }

    func encoded() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return [UInt8](try encoder.encode(Document(version: Self.version, records: sorted)))
    }

    /// Nil for corrupt data or another version; a cache can always be rebuilt.
    init?(decoding bytes: [UInt8]) {
        guard let document = try? JSONDecoder().decode(Document.self, from: Data(bytes)),
            document.version == Self.version
        else { return nil }
        self.init(document.records)
    }
}

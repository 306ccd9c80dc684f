public import Primitives

/// Task specs that were decoded before, by their bytes. The tasks of a service repeat the same spec in a snapshot and in
/// the log; with a cache it is decoded once, and they share its memory.
public struct SpecCache: Sendable {
    /// The cache starts anew when it has this many specs, or this many bytes of their encodings.
    public static let maximumSpecs = 4_096
    public static let maximumBytes = 4 << 20
    /// Each deployment leaves specs that no task has any more. They go once the cache has doubled, plus this many.
    public static let spareSpecs = 32

    fileprivate struct Key: Hashable {
        let bytes: [UInt8]

        // An array would feed the hasher byte by byte.
        func hash(into hasher: inout Hasher) { bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
    }

    fileprivate var specs: [Key: Shared<TaskSpec>] = [:]
    private var bytes = 0
    private var usedSpecs = 0

    public init() {}

    public var count: Int { specs.count }

    fileprivate mutating func add(_ spec: Shared<TaskSpec>, for key: Key) {
        if specs.count >= 2 * usedSpecs + SpecCache.spareSpecs { removeUnused() }
        if specs.count >= SpecCache.maximumSpecs || bytes + key.bytes.count > SpecCache.maximumBytes {
            self = SpecCache()
        }
        specs[key] = spec
        bytes += key.bytes.count
    }

    private mutating func removeUnused() {
        for key in Array(specs.keys) where specs[key]?.isUnique() == true {
            specs[key] = nil
            bytes -= key.bytes.count
        }
        usedSpecs = specs.count
    }
}

extension MessageValue {
    /// Like `init(serialized:from:name:)`, but takes known task specs from the cache, and adds the others to it.
    public init(
        serialized bytes: [UInt8], from start: Int = 0, name: String, specs: inout SpecCache
    ) throws(MessageError) {
        let context = TransactionContext(sharesSpecs: true)
        // Move the cache, because a copy would be duplicated by the first addition.
        context.cache = exchange(&specs, with: SpecCache())
        defer { specs = context.cache.take() ?? SpecCache() }
        try self.init(serialized: bytes, from: start, name: name, context: context)
    }
}

/// A task spec as a field, which is read through the context's ``SpecCache`` if there is one.
struct SpecField: FieldValue {
    var spec: Shared<TaskSpec>

    static var wireType: WireType { .bytes }
    static var absent: SpecField? { nil }
    var isAbsent: Bool { false }

    func write(to coder: inout MessageCoder) { spec.write(to: &coder) }

    static func read(from coder: inout MessageCoder) throws(MessageError) -> SpecField {
        guard let context = coder.context as? TransactionContext, context.cache != nil else {
            return SpecField(spec: try .read(from: &coder))
        }
        var ahead = coder
        let key = SpecCache.Key(bytes: try .read(from: &ahead))
        if let spec = context.cache?.specs[key] {
            coder = ahead
            return SpecField(spec: spec)
        }
        // Encode anew: the bytes that were read may have unknown fields.
        let spec = try Shared<TaskSpec>.read(from: &coder).preEncoded
        context.cache?.add(spec, for: key)
        return SpecField(spec: spec)
    }
}

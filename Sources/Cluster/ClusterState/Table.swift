public import ClusterModel
internal import HashTreeCollections
public import Primitives

/// An object that a ``Table`` holds by one reference: a map of references is updated twice as fast as one of inline
/// structs.
public protocol TableObject: Sendable {
    associatedtype Entry: Sendable = Shared<Self>

    init(entry: Entry)
    var entry: Entry { get }
    /// Passes the entry's object to `body`. Unlike `init(entry:)`, this does not retain each of its fields.
    static func borrow(_ entry: Entry, _ body: (Self) throws -> Void) rethrows
}

extension TableObject where Entry == Shared<Self> {
    public init(entry: Entry) { self = entry.value }
    public var entry: Entry { Shared(self) }
    public static func borrow(_ entry: Entry, _ body: (Self) throws -> Void) rethrows { try body(entry.value) }
}

extension Node: TableObject {}
extension Service: TableObject {}
extension Network: TableObject {}
extension Secret: TableObject {}
extension Config: TableObject {}
extension Revision: TableObject {}
extension HostCertificate: TableObject {}
extension User: TableObject {}
extension StackRecord: TableObject {}
extension AuditRecord: TableObject {}
extension StoredVolume: TableObject {}
extension StoredDeployment: TableObject {}
extension HistoryEntry: TableObject {}

/// A task is a reference already.
extension ClusterTask: TableObject {
    public init(entry: ClusterTask) { self = entry }
    public var entry: ClusterTask { self }
    public static func borrow(_ entry: ClusterTask, _ body: (ClusterTask) throws -> Void) rethrows { try body(entry) }
}

/// One kind of object by id: a persistent map, so a copy costs O(1) and is a consistent snapshot.
///
/// Accessors that other modules call are specialized for the numerous kinds, since generic code takes several times
/// as long to read a task. `@_specialize` is the spelling of `@specialized` that Swift 6.2 knows too.
public struct Table<Tag: Sendable, Object: TableObject>: Sendable {
    private var entries: TreeDictionary<Identifier<Tag>, Object.Entry> = [:]

    init() {}

    public var count: Int { entries.count }

    public subscript(id: Identifier<Tag>) -> Object? {
        @_specialize(where Tag == TaskTag, Object == ClusterTask)
        @_specialize(where Tag == ServiceTag, Object == Service)
        @_specialize(where Tag == NodeTag, Object == Node)
        get { entries[id].map(Object.init(entry:)) }
    }

    func contains(_ id: Identifier<Tag>) -> Bool { entries[id] != nil }

    /// Every object, ordered by id: the map's own order differs from process to process.
    public var sorted: [Object] {
        @_specialize(where Tag == TaskTag, Object == ClusterTask)
        @_specialize(where Tag == ServiceTag, Object == Service)
        @_specialize(where Tag == NodeTag, Object == Node)
        get { Array(IteratorSequence(inOrder)) }
    }

    /// An iterator over all objects, ordered by id.
    var inOrder: InOrder { InOrder(self) }

    /// Collects the entries in the map's own order, since looking each one up by id would jump all over memory.
    struct InOrder: IteratorProtocol {
        private let entries: [Object.Entry]
        /// Sorted apart from the entries, so that sorting counts no references.
        private var places: IndexingIterator<[(id: Identifier<Tag>, position: Int)]>

        fileprivate init(_ table: Table) {
            var entries: [Object.Entry] = []
            var places: [(id: Identifier<Tag>, position: Int)] = []
            entries.reserveCapacity(table.count)
            places.reserveCapacity(table.count)
            for (id, entry) in table.entries {
                places.append((id, entries.count))
                entries.append(entry)
            }
            places.sort { $0.id < $1.id }
            (self.entries, self.places) = (entries, places.makeIterator())
        }

        mutating func next() -> Object? { places.next().map { Object(entry: entries[$0.position]) } }
    }

    /// Visits every object in an unspecified order. Use only where order does not matter (counts, sets, lookups).
    @_specialize(where Tag == TaskTag, Object == ClusterTask)
    @_specialize(where Tag == ServiceTag, Object == Service)
    @_specialize(where Tag == NodeTag, Object == Node)
    public func forEachUnordered(_ body: (Object) throws -> Void) rethrows {
        for entry in entries { try Object.borrow(entry.value, body) }
    }

    /// The objects that meet the condition, ordered by id. The others are neither copied nor sorted.
    @_specialize(where Tag == ServiceTag, Object == Service)
    public func filter(_ isIncluded: (Object) -> Bool) -> [Object] {
        var ids: [Identifier<Tag>] = []
        for (id, entry) in entries {
            Object.borrow(entry) { if isIncluded($0) { ids.append(id) } }
        }
        return ids.sorted().compactMap { self[$0] }
    }

    /// Ids that begin with the given text, ordered.
    public func ids(prefix: String) -> [Identifier<Tag>] {
        entries.keys.filter { $0.description.hasPrefix(prefix) }.sorted()
    }

    mutating func set(_ object: Object?, for id: Identifier<Tag>) {
        entries[id] = object?.entry
    }
}

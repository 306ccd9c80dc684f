import ClusterModel
internal import HashTreeCollections
public import Primitives

/// One kind of object by id: a persistent map, so a copy costs O(1) and is a consistent snapshot.
///
/// Objects are boxed: a map of references is updated twice as fast as one of inline structs. Accessors that other
/// modules call are `@specialized` for the numerous kinds, since generic code takes several times as long to read a
/// task.
public struct Table<Tag: Sendable, Object: Sendable>: Sendable {
    final class Entry: Sendable {
        let object: Object
        init(_ object: Object) { self.object = object }
    }

    private var entries: TreeDictionary<Identifier<Tag>, Entry> = [:]

    init() {}

    public var count: Int { entries.count }

    public subscript(id: Identifier<Tag>) -> Object? {
        @specialized(where Tag == TaskTag, Object == ClusterTask)
        @specialized(where Tag == ServiceTag, Object == Service)
        @specialized(where Tag == NodeTag, Object == Node)
        get { entries[id]?.object }
    }

    /// Every object, ordered by id: the map's own order differs from process to process.
    public var sorted: [Object] {
        @specialized(where Tag == TaskTag, Object == ClusterTask)
        @specialized(where Tag == ServiceTag, Object == Service)
        @specialized(where Tag == NodeTag, Object == Node)
        get { entries.sorted { $0.key < $1.key }.map(\.value.object) }
    }

    /// An iterator over all objects, ordered by id.
    var inOrder: InOrder { InOrder(self) }

    /// Collects pointers to the entries in the map's own order, since looking each one up by id would jump all over
    /// memory.
    struct InOrder: IteratorProtocol {
        /// Keeps the immutable entries alive that `places` points to.
        private let table: Table
        private let places: [(id: Identifier<Tag>, entry: Unmanaged<Entry>)]
        private var position = 0

        fileprivate init(_ table: Table) {
            self.table = table
            var places: [(id: Identifier<Tag>, entry: Unmanaged<Entry>)] = []
            places.reserveCapacity(table.count)
            for (id, entry) in table.entries { places.append((id, .passUnretained(entry))) }
            places.sort { $0.id < $1.id }
            self.places = places
        }

        mutating func next() -> Object? {
            guard position < places.count else { return nil }
            defer { position += 1 }
            return withExtendedLifetime(table) { places[position].entry.takeUnretainedValue().object }
        }
    }

    /// Visits every object in an unspecified order. Use only where order does not matter (counts, sets, lookups).
    @specialized(where Tag == TaskTag, Object == ClusterTask)
    @specialized(where Tag == ServiceTag, Object == Service)
    @specialized(where Tag == NodeTag, Object == Node)
    public func forEachUnordered(_ body: (Object) throws -> Void) rethrows {
        for entry in entries { try body(entry.value.object) }
    }

    /// Ids that begin with the given text, ordered.
    public func ids(prefix: String) -> [Identifier<Tag>] {
        entries.keys.filter { $0.description.hasPrefix(prefix) }.sorted()
    }

    mutating func set(_ object: Object?, for id: Identifier<Tag>) {
        entries[id] = object.map(Entry.init)
    }
}

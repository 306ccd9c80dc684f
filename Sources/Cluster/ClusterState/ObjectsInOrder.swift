public import ClusterModel

/// Every object of a state, the cluster first, then each kind ordered by id.
///
/// The state is immutable, so another thread can iterate while further transactions are applied. The only extra memory
/// is the ids and references of one kind.
public struct ObjectsInOrder: Sequence, Sendable {
    private let tables: ClusterTables

    init(_ tables: ClusterTables) {
        self.tables = tables
    }

    public func makeIterator() -> Iterator { Iterator(tables) }

    public struct Iterator: IteratorProtocol {
        private let tables: ClusterTables
        private var kind = 0
        private var current: AnyIterator<ClusterObject>

        init(_ tables: ClusterTables) {
            self.tables = tables
            current = AnyIterator(
                CollectionOfOne(tables.cluster).lazy.compactMap { $0.map(ClusterObject.cluster) }.makeIterator())
        }

        public mutating func next() -> ClusterObject? {
            while true {
                if let object = current.next() { return object }
                kind += 1
                switch kind {
                case 1: current = Iterator.over(tables.nodes, ClusterObject.node)
                case 2: current = Iterator.over(tables.networks, ClusterObject.network)
                case 3: current = Iterator.over(tables.secrets, ClusterObject.secret)
                case 4: current = Iterator.over(tables.configs, ClusterObject.config)
                case 5: current = Iterator.over(tables.services, ClusterObject.service)
                case 6: current = Iterator.over(tables.tasks, ClusterObject.task)
                case 7: current = Iterator.over(tables.revisions, ClusterObject.revision)
                case 8: current = Iterator.over(tables.certificates, ClusterObject.certificate)
                case 9: current = Iterator.over(tables.users, ClusterObject.user)
                case 10: current = Iterator.over(tables.stacks, ClusterObject.stack)
                case 11: current = Iterator.over(tables.audit, ClusterObject.audit)
                case 12: current = Iterator.over(tables.volumes, ClusterObject.volume)
                case 13: current = Iterator.over(tables.deployments, ClusterObject.deployment)
                case 14: current = Iterator.over(tables.history, ClusterObject.history)
                default: return nil
                }
            }
        }

        private static func over<Tag, Object: TableObject>(
            _ table: Table<Tag, Object>, _ wrap: @escaping (Object) -> ClusterObject
        ) -> AnyIterator<ClusterObject> {
            var objects = table.inOrder
            return AnyIterator { objects.next().map(wrap) }
        }
    }
}

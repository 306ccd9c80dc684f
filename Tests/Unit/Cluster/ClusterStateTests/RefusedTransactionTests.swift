import ClusterModel
import Primitives
import Testing

@testable import ClusterState

/// A transaction that is rejected at its last change rolls back all its earlier changes.
@Suite struct RefusedTransactionTests {
    private struct World {
        var tables = ClusterTables()
        var random: SeededRandom
        private var lastID: UInt128 = 0

        init(seed: UInt64) {
            random = SeededRandom(seed: seed)
            let cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
            _ = tables.apply(Transaction([.create(.cluster(cluster))], time: .zero), at: 1)
        }

        private mutating func nextID() -> UInt128 {
            lastID += 1
            return lastID
        }

        private mutating func pick<T>(_ values: [T]) -> T? { values.randomElement(using: &random) }

        private mutating func service() -> Service {
            let id = nextID()
            let spec = TaskSpec(container: ContainerSpec(image: "v\(id % 3)"))
            return Service(id: ServiceID(value: id), spec: ServiceSpec(name: "s\(id)", task: spec))
        }

        private mutating func task() -> ClusterTask {
            let service = pick(tables.services.sorted) ?? service()
            return ClusterTask(
                id: TaskID(value: nextID()), serviceID: service.id, slot: .random(in: 0...3, using: &random),
                nodeID: pick(tables.nodes.sorted)?.id, name: "t", serviceName: service.spec.name, serviceVersion: 0,
                spec: service.spec.task)
        }

        /// Returns a change to an object that is not yet in `changed`: a second change would be based on a stale
        /// version.
        mutating func change(_ changed: inout Set<ObjectKey>) -> Change {
            let kind = Int.random(in: 0..<10, using: &random)
            if (4...7).contains(kind), let old = pick(tables.tasks.sorted), changed.insert(.task(old.id)).inserted {
                var new = old
                new.desiredState = pick([.ready, .running, .shutdown]) ?? .running
                new.nodeID = pick(tables.nodes.sorted)?.id
                let status = TaskStatus(state: pick(TaskState.allCases) ?? .running)
                return kind == 4
                    ? .delete(.task(old.id), version: nil)
                    : kind == 5 ? .observeTask(old.id, status) : .update(.task(new), bySpec: false)
            }
            if kind == 3, let old = pick(tables.services.sorted), changed.insert(.service(old.id)).inserted {
                return .delete(.service(old.id), version: nil)
            }
            if kind == 2, let old = pick(tables.nodes.sorted), changed.insert(.node(old.id)).inserted {
                return .delete(.node(old.id), version: nil)
            }
            switch kind {
            case 0: return .create(.node(Node(id: NodeID(value: nextID()), spec: NodeSpec(role: .worker))))
            case 1: return .create(.service(service()))
            default: return .create(.task(task()))
            }
        }

        mutating func changes() -> [Change] {
            var changed: Set<ObjectKey> = []
            return (0..<Int.random(in: 2...12, using: &random)).map { _ in change(&changed) }
        }
    }

    @Test(arguments: 0..<8 as Range<UInt64>) func aRejectedTransactionIsRolledBackCompletely(seed: UInt64) throws {
        var world = World(seed: seed)
        for index in stride(from: UInt64(2), to: 120, by: 2) {
            let changes = world.changes()
            let before = world.tables
            let missing = ObjectKey.task(TaskID(value: .max))
            let refused = world.tables.apply(
                Transaction(changes + [.delete(missing, version: nil)], time: .zero), at: index)
            #expect(refused == .failure(.notFound(missing)))
            #expect(Array(world.tables.objects) == Array(before.objects))
            #expect(world.tables.lastRemoval == before.lastRemoval)
            for service in before.services.sorted {
                #expect(world.tables.service(named: service.spec.name)?.id == service.id)
                #expect(world.tables.tasks(of: service.id) == before.tasks(of: service.id))
            }
            for node in before.nodes.sorted {
                #expect(world.tables.tasks(on: node.id) == before.tasks(on: node.id))
            }
            #expect(world.tables.slotsWithTasks == before.slotsWithTasks)
            // Without the rejected change, the transaction applies as it would have on the original state.
            var other = before
            other.skip(to: index)
            let outcome = world.tables.apply(Transaction(changes, time: .zero), at: index + 1)
            #expect(try outcome.get() == other.apply(Transaction(changes, time: .zero), at: index + 1).get())
            #expect(Array(world.tables.objects) == Array(other.objects))
        }
        #expect(world.tables.tasks.count > 5)
    }
}

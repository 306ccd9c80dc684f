import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Testing

@Suite struct PromotionTests {
    private static func node(_ number: UInt128, _ role: NodeRole, _ availability: NodeAvailability = .active) -> Node {
        Node(
            id: NodeID(value: number), spec: NodeSpec(role: role, availability: availability),
            status: NodeStatus(state: .ready))
    }

    /// The services that the promotion of the first node would end.
    private func stranded(_ nodes: [Node]) throws -> [String] {
        var changes: [Change] = (nodes + [Self.node(9, .manager)]).map { .create(.node($0)) }
        let modes: [(String, ServiceMode)] = [
            ("agent", .global), ("db", .replicated(1)), ("free", .replicated(1)), ("idle", .replicated(0)),
            ("job", .globalJob), ("web", .replicated(2)),
        ]
        for (index, (name, mode)) in modes.enumerated() {
            var service = Service(
                id: ServiceID(value: UInt128(index + 1)),
                spec: ServiceSpec(name: name, task: TaskSpec(container: ContainerSpec(image: "web"))))
            service.spec.mode = mode
            service.spec.task.placement.avoidsManagers = name != "free"
            if name == "db" {
                let volume = Mount.Source.volume(name: "data", copiesImageContent: true, definition: VolumeDefinition())
                service.spec.task.container.mounts = [Mount(source: volume, target: "/data")]
                service.homes = [1: NodeID(value: 1)]
            }
            changes.append(.create(.service(service)))
        }
        var tables = ClusterTables()
        _ = try tables.apply(Transaction(changes, time: .zero), at: 1).get()
        return tables.servicesStranded(byPromoting: nodes[0]).map(\.spec.name)
    }

    @Test func theLastAvailableWorkerStrandsAllConfinedServices() throws {
        #expect(try stranded([Self.node(1, .worker)]) == ["agent", "db", "web"])
        #expect(try stranded([Self.node(1, .worker), Self.node(2, .worker, .drain)]) == ["agent", "db", "web"])
    }

    @Test func otherWorkersTakeAllButThoseWithVolumes() throws {
        #expect(try stranded([Self.node(1, .worker), Self.node(2, .worker)]) == ["db"])
        #expect(try stranded([Self.node(2, .worker), Self.node(1, .worker)]) == [])
    }

    @Test func aDrainedWorkerStrandsNothing() throws {
        #expect(try stranded([Self.node(1, .worker, .drain)]) == [])
    }
}

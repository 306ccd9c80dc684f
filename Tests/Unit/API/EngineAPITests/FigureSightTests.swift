import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Synchronization
import Telemetry
import Testing

@testable import EnginePorts
@testable import MonitorAPI

/// An entry node with a service and a host name of each stack.
private final class SharedNode: MetricsPort {
    static let stacks = ["shop", "bank"]
    private let samples = Mutex<UInt64>(0)

    func cluster() -> ClusterReading? {
        let services = Self.stacks.enumerated().map { number, stack in
            let spec = ServiceSpec(
                name: stack + "_web", labels: [ClusterTask.stackLabel: stack],
                task: TaskSpec(container: ContainerSpec(image: "web:1")))
            return ClusterObject.service(Service(id: ServiceID(value: UInt128(number + 1)), spec: spec))
        }
        return ClusterReading(tables: ClusterTables(objects: services, index: 1), isLeader: true)
    }

    func machine() async -> MachineReading { MachineReading(usage: ContainerUsage()) }
    func write(to exposition: inout Exposition) async { exposition.add(RaftMetric.term, 12) }

    func responses() async -> [RouteResponses] {
        let count = samples.withLock { samples in
            samples += 1
            return samples
        }
        return Self.stacks.map { RouteResponses(host: $0 + ".test", service: $0 + "_web", responses: count, errors: 0) }
    }
}

/// What each role sees of metrics and curves.
@Suite struct FigureSightTests {
    private static func sees(_ role: TwoTeams.Role, _ stack: String) -> Bool {
        stack == "shop" ? role != .stranger : [.stranger, .observer, .admin].contains(role)
    }

    @Test func metricsHaveOnlyTheCallersStacks() async throws {
        try await TwoTeams.serve(metrics: SharedNode()) { teams async throws in
            for role in TwoTeams.Role.allCases {
                let text = try await teams.text(role, "GET /metrics")
                for (stack, container) in zip(SharedNode.stacks, ["box", "safe"]) {
                    let parts = [
                        stack, "swarm_service_desired_tasks{service=\"\(stack)_web\"", "name=\"\(container)\"",
                    ]
                    for part in parts { #expect(text.contains(part) == Self.sees(role, stack), "\(role): \(part)") }
                }
                #expect(text.contains("swarm_raft_term 12") == [.observer, .admin].contains(role), "\(role)")
                #expect(role == .admin || !text.contains(TwoTeams.password), "\(role)")
            }
        }
    }

    @Test func curvesHaveOnlyTheCallersStacks() async throws {
        try await TwoTeams.serve(metrics: SharedNode()) { teams async throws in
            let tables = try await teams.cluster.tables()
            var ids: [String] = []
            for stack in SharedNode.stacks {
                let service = try #require(tables.service(named: stack + "_web"))
                var task = try #require(tables.tasks(of: service.id).first)
                task.spec.container.labels["com.docker.swarm.service.name"] = service.spec.name
                task.spec.container.labels["com.docker.swarm.task.name"] = stack + "_web.1"
                try await teams.containers.add(task, as: stack + "_web.1")
                ids.append(task.id.description)
            }
            await teams.curves.sample(at: teams.cluster.now() - .seconds(15), Instant(nanoseconds: 0))
            await teams.curves.sample(at: teams.cluster.now(), Instant(nanoseconds: 10_000_000_000))
            let path = "GET /nodes/\(NodeID(value: 77))/curves?"
            for role in TwoTeams.Role.allCases {
                for (stack, id) in zip(SharedNode.stacks, ids) {
                    let sees = Self.sees(role, stack)
                    for query in ["", "service=\(stack)_web"] {
                        let text = try await teams.text(role, path + query)
                        #expect(text.contains(stack + ".test") == sees, "\(role): \(query)")
                    }
                    for query in ["service=\(stack)_web", "stack=" + stack, "task=" + id] {
                        let text = try await teams.text(role, path + query)
                        let body = text.drop { $0 != "{" }
                        let curves = try DockerJSON.decode(Docker.Curves.self, from: Array(body.utf8))
                        #expect(curves.Memory.contains { $0 != nil } == sees, "\(role): \(query)")
                    }
                }
            }
        }
    }
}

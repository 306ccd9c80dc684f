import ClusterModel
import ClusterState
import Primitives

/// A synthetic state of services with running tasks, determined by the number of tasks.
struct SyntheticState {
    let tasks: Int

    private static let tasksPerService = 1_000
    private static let network = NetworkID(value: 1)
    private static let nodes: UInt128 = 100
    private static let time = Timestamp(nanoseconds: 1_790_000_000_000_000_000)
    /// Spreads the ids over all bits, like the random ids of real managers.
    private static let spread: UInt128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835

    private static func id<Tag>(_ number: Int, _ kind: UInt128) -> Identifier<Tag> {
        Identifier(value: (UInt128(number) << 8 | kind) &* spread)
    }

    var tables: ClusterTables {
        var tables = ClusterTables()
        for service in 0..<services {
            let spec = spec(service)
            tables.restore(CollectionOfOne(.service(self.service(service, spec))))
            tables.restore(numbers(of: service).lazy.map { .task(task($0, spec)) })
        }
        tables.skip(to: 1)
        return tables
    }

    private var services: Int { (tasks + SyntheticState.tasksPerService - 1) / SyntheticState.tasksPerService }

    private func numbers(of service: Int) -> Range<Int> {
        let first = service * SyntheticState.tasksPerService
        return first..<min(tasks, first + SyntheticState.tasksPerService)
    }

    private func spec(_ service: Int) -> TaskSpec {
        var container = ContainerSpec(
            image: "registry.example:5000/shop/web-\(service):1.4.2@sha256:" + String(repeating: "0a1b2c3d", count: 8))
        container.arguments = ["serve", "--port", "8080"]
        container.environment = ["LOG_LEVEL=info", "STAGE=production", "SERVICE=web-\(service)"]
        container.labels = ["team": "shop"]
        return TaskSpec(
            container: container, reservations: Resources(nanoCPUs: 250_000_000, memoryBytes: 256 << 20),
            networks: [NetworkAttachmentSpec(network: SyntheticState.network)])
    }

    private func service(_ number: Int, _ spec: TaskSpec) -> Service {
        Service(
            id: SyntheticState.id(number, 1),
            meta: Meta(version: 1, specVersion: 1, createdAt: SyntheticState.time, updatedAt: SyntheticState.time),
            spec: ServiceSpec(
                name: "web-\(number)", task: spec, mode: .replicated(UInt64(numbers(of: number).count))),
            taskVersion: 1)
    }

    private func task(_ number: Int, _ spec: TaskSpec) -> ClusterTask {
        let service = number / SyntheticState.tasksPerService
        let slot = number % SyntheticState.tasksPerService + 1
        let id: TaskID = SyntheticState.id(number, 2)
        return ClusterTask(
            id: id,
            meta: Meta(version: 1, specVersion: 1, createdAt: SyntheticState.time, updatedAt: SyntheticState.time),
            serviceID: SyntheticState.id(service, 1), slot: UInt64(slot),
            nodeID: NodeID(value: UInt128(number) % SyntheticState.nodes + 1), name: "web-\(service).\(slot).\(id)",
            serviceName: "web-\(service)", serviceVersion: 1, spec: spec,
            networks: [
                NetworkAttachment(
                    network: SyntheticState.network, address: IPv4Address(value: 0x0a00_0000 + UInt32(number)),
                    aliases: ["web-\(service)"])
            ],
            status: TaskStatus(
                state: .running, timestamp: SyntheticState.time, message: "started",
                container: ContainerStatus(
                    containerID: String(repeating: "\(id)", count: 4).prefix(64).description,
                    pid: Int32(number % 32_768)),
                isServing: true))
    }

    /// - Throws: ``Failure`` if a task or service differs from the generated one.
    func check(_ tables: ClusterTables) throws {
        guard tables.tasks.count == tasks, tables.services.count == services else {
            throw Failure(
                .dataLoss,
                "\(tables.tasks.count) tasks and \(tables.services.count) services were read, \(tasks) and \(services) written"
            )
        }
        for service in 0..<services {
            let spec = spec(service)
            guard tables.services[SyntheticState.id(service, 1)] == self.service(service, spec) else {
                throw Failure(.dataLoss, "service web-\(service) is not as it was written")
            }
            for number in numbers(of: service) where tables.tasks[SyntheticState.id(number, 2)] != task(number, spec) {
                throw Failure(.dataLoss, "task \(number) of web-\(service) is not as it was written")
            }
        }
    }
}

import ClusterModel
import DockerSchema
import EngineFakes
import Primitives
import Synchronization
import Telemetry
import Testing

@testable import EnginePorts

/// An entry node whose counters grow with every sample.
private final class BusyNode: MetricsPort {
    private let samples = Mutex<UInt64>(0)

    func cluster() -> ClusterReading? { nil }
    func write(to exposition: inout Exposition) async {}

    func machine() async -> MachineReading {
        let count = samples.withLock { samples in
            samples += 1
            return samples
        }
        var usage = ContainerUsage()
        (usage.cpuNanoseconds, usage.memoryBytes) = (count * 15_000_000_000, 1 << 30)
        usage.interfaces = ["eth0", "swarm0"].map { name in
            var interface = ContainerUsage.Interface(name: name)
            (interface.receivedBytes, interface.sentBytes) = (count * 100, count * 200)
            return interface
        }
        usage.devices = [.init(major: 8, minor: 0, readBytes: count * 300, writtenBytes: count * 400)]
        var reading = MachineReading(usage: usage)
        reading.containerLink = "swarm0"
        return reading
    }

    func responses() async -> [RouteResponses] {
        let count = samples.withLock { $0 }
        return [RouteResponses(host: "shop.test", service: "shop_web", responses: count * 50, errors: count * 10)]
    }
}

@Suite struct CurveRouteTests {
    private static let path = "/nodes/\(NodeID(value: 77))/curves?"

    @Test func `A node answers with the curves of the selected subject`() async throws {
        try await FakeEngine.serve(metrics: BusyNode()) { engine in
            func get(_ query: String) async throws -> Docker.Curves {
                try await TestClient(engine: engine).get(CurveRouteTests.path + query).decoded()
            }
            // More tasks than one batch.
            for number in 1...20 { try await engine.startTask("w\(number)", of: "shop_web", stack: "shop") }
            try await engine.startTask("d1", of: "shop_db", stack: "shop")
            await engine.recordStep()
            try await engine.removeContainers()

            let node = try await get("")
            let figures = [node.CPU, node.Memory, node.Received, node.Sent, node.Read, node.Written]
            #expect(figures.map { $0[240] } == [1.5, 1_073_741_824, 10, 20, 30, 40])
            #expect(figures.allSatisfy { $0.count == 241 && $0[239] == nil })
            #expect(node.Hosts.map { [$0.Requests[240], $0.Errors[240]] } == [[5, 1]])
            let web = try await get("service=shop_web")
            #expect(web.CPU[240] == 1 && web.Hosts.map(\.Host) == ["shop.test"])
            #expect(try await get("stack=shop").CPU[240] == 1.05)
            let task = try await get("task=d1")
            #expect(task.Memory[240] == 33_554_432 && task.Hosts.isEmpty)
            #expect(try await get("span=day").Step == 300)
        }
    }

    @Test(arguments: ["span=week", "service=", "task=a&task=b", "task=a&service=b", "stack=a&stack=b"])
    func `Unclear selections are refused`(query: String) async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).get(CurveRouteTests.path + query)
            #expect(answer.status == 400, "\(answer.text)")
        }
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import Dashboard
@testable import SwarmClient

@Suite struct DashboardCurveTests {
    @Test func `Each subject is asked for at its nodes, and a node that is down is a gap`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "--label",
                "com.docker.stack.namespace=shop", "web:1", on: engine)
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let task = try #require(try await client.get(["tasks"], as: [Docker.Task].self).first)
            let lost = Node(id: NodeID(value: 78), spec: NodeSpec(role: .worker), status: NodeStatus(state: .down))
            try await engine.cluster.apply([.create(.node(lost))])
            try await engine.startTask(task.ID, of: "web")
            try await engine.startTask("earlier", of: "web")
            try await engine.startTask("removed", of: "shop_db", stack: "shop")
            try await engine.startTask("foreign", of: "other")
            await engine.recordStep()
            try await engine.removeContainers()

            let gap = ["figures of \(lost.id) are missing: the node is down"]
            let cases: [(DashboardSubject, cpu: Double?, gaps: [String])] = [
                (.task(task.ID), 0.05, []), (.service(task.ServiceID ?? ""), 0.1, gap), (.stack("shop"), 0.15, gap),
                (.cluster, 0, gap), (.node("\(NodeID(value: 77))"), 0, []), (.node("\(lost.id)"), nil, gap),
            ]
            for (subject, cpu, gaps) in cases {
                let curves = try await client.curves(of: subject, over: .hour)
                #expect(curves.cpu.suffix(2) == [nil, cpu] && curves.gaps == gaps, "\(subject): \(curves.gaps)")
            }
            let day = try await client.curves(of: .cluster, over: .day)
            #expect(day.step == 300 && day.cpu.count == 288)
            await #expect(throws: CommandFailure.self) { try await client.curves(of: .service("none"), over: .hour) }
        }
    }
}

import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import Dashboard
@testable import DockerMigration
@testable import StackClient
@testable import SwarmClient

@Suite(.timeLimit(.minutes(5))) struct DashboardLogTests {
    private func create(_ name: String, _ options: String..., on engine: FakeEngine) async throws {
        let arguments = ["service", "create", "-d", "--no-resolve-image", "--name", name] + options + ["web:1"]
        let created = try await CommandLineTool.swarmctl.run(arguments, on: engine)
        try #require(created.status == 0, "\(created)")
    }

    private func lines(
        _ source: DashboardSubject, grep: String? = nil, tail: Int? = nil, on engine: FakeEngine
    ) async throws -> [DashboardLine] {
        let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
        var bytes: [UInt8] = []
        let query = DashboardLogQuery(grep: grep, tail: tail, follows: false)
        for try await piece in try await client.logLines(of: source, query) { bytes += piece }
        return try bytes.split(separator: UInt8(ascii: "\n")).map {
            try DockerJSON.decode(DashboardLine.self, from: Array($0))
        }
    }

    @Test func `A source selects its tasks`() async throws {
        try await FakeEngine.serve { engine in
            try await create("shop_web", "--replicas", "2", "--label", "com.docker.stack.namespace=shop", on: engine)
            try await create("db", "--tty", on: engine)
            try await engine.cluster.addWorker(2)
            func tasks(_ source: DashboardSubject) async throws -> [String] {
                try await lines(source, on: engine).compactMap(\.task).sorted()
            }
            let db = try #require(try await engine.cluster.tables().tasks.sorted.first { $0.serviceName == "db" })
            #expect(try await tasks(.cluster) == ["db.1", "shop_web.1", "shop_web.2"])
            #expect(try await tasks(.stack("shop")) == ["shop_web.1", "shop_web.2"])
            #expect(try await tasks(.node(NodeID(value: 77).description)).count == 3)
            #expect(try await tasks(.node(NodeID(value: 2).description)).isEmpty)
            #expect(try await tasks(.service(db.serviceID.description)) == ["db.1"])
            #expect(try await tasks(.task(db.id.description)) == ["db.1"])
            #expect(try await lines(.cluster, tail: 2, on: engine).count == 2)
            for name in ["none", ""] {
                await #expect(throws: CommandFailure.self) { try await lines(.stack(name), on: engine) }
            }
        }
    }

    @Test func `A line has separate fields, and a notice only its text`() async throws {
        try await FakeEngine.serve(lines: [.stdout: "a b\r\n", .stderr: "bad\n", .notice: "lost\n"]) { engine in
            try await create("web", on: engine)
            let time = engine.cluster.now().rfc3339
            let expected = [
                DashboardLine(time: time, task: "web.1", node: "n1", text: "a b"),
                DashboardLine(time: time, task: "web.1", node: "n1", isError: true, text: "bad"),
                DashboardLine(text: "lost"),
            ]
            #expect(try await lines(.cluster, on: engine) == expected)
            #expect(try await lines(.service("web"), grep: "BAD", on: engine) == Array(expected[1...]))
        }
    }

    @Test func `The number of past lines is limited`() {
        let counts = [nil, -1, 7, Int.max].map { DashboardLogQuery(tail: $0).lineCount }
        #expect(counts == [DashboardLimits.lines, 0, 7, DashboardLimits.missedLines])
        #expect(DashboardLogQuery(since: "1").lineCount == DashboardLimits.missedLines)
    }
}

import ClusterModel
import DockerSchema
import EngineFakes
import Testing

@testable import SwarmClient

@Suite struct RefusalCauseTests {
    @Test func `A stated cause counts, and a text only without one`() async throws {
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            func refusal(_ path: String...) async -> CommandFailure? {
                do { try await client.send("GET", path) } catch { return error as? CommandFailure }
                return nil
            }
            let missing = await refusal("containers", "none", "json")
            #expect(missing?.statedCause == Cause(RefusalCause.noSuchContainer, subject: "none"))
            var misleading = try #require(await refusal("services", "No such container: x"))
            #expect(misleading.cause == .other)
            misleading.statedCause = nil
            #expect(misleading.cause == .noSuchContainer)
        }
    }

    @Test(arguments: ["a\r\nSet-Cookie: b", "größe", "", String(repeating: "a", count: 257)])
    func `A subject that no header can hold is left out`(subject: String) {
        let fields = CauseFields.fields(of: Cause(RefusalCause.noSuchContainer, subject: subject))
        #expect(fields.map(\.name) == ["Swarm-Cause"])
    }

    @Test func `A hijacked connection reads the cause too`() {
        let head = AnswerHead(
            Array("HTTP/1.1 404 Not Found\r\nswarm-cause: a\r\nSwarm-Cause-Subject: b:c\r\n\r\n".utf8))
        #expect(head?.cause == Cause(name: "a", subject: "b:c"))
    }
}

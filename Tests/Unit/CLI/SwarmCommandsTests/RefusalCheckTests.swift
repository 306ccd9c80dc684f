import DockerSchema
import EngineFakes
import EnginePorts
import Testing

@testable import StackClient
@testable import SwarmClient

/// The check before a command changes several services.
@Suite struct RefusalCheckTests {
    private func spec(_ name: String, labelBytes: Int = 0) throws -> Docker.ServiceSpec {
        let json = """
            {"Name":"\(name)","Labels":{"a":"\(String(repeating: "x", count: labelBytes))"},
            "TaskTemplate":{"ContainerSpec":{"Image":"a"}}}
            """
        return try DockerJSON.decode(Docker.ServiceSpec.self, from: json.utf8)
    }

    @Test func aCheckThatFailsIsNoConsent() async throws {
        try await FakeEngine.serve(member: SwarmMembership(state: .inactive)) { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let specs = [try spec("web")]
            let failure = await #expect(throws: CommandFailure.self) {
                _ = try await client.refusals(of: specs, before: "nothing was deployed")
            }
            #expect(failure?.message.hasPrefix("nothing was deployed: ") == true)
        }
    }

    @Test func anUnknownRouteIsToldFromAMissingObject() async throws {
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            for (path, isUnknown) in [(["services", "none-such"], true), (["services", "web", "promote"], false)] {
                let failure = await #expect(throws: CommandFailure.self) { _ = try await client.send("POST", path) }
                #expect(failure?.httpStatus == 404 && failure?.isUnknownRoute == isUnknown)
                #expect(failure?.isMissing == !isUnknown)
                #expect(failure?.message.contains("does not know POST /services/none-such. ") == isUnknown)
            }
        }
    }

    @Test(arguments: [403, 404]) func aProxysRefusalIsNeitherAMissingObjectNorALackOfRights(status: Int) throws {
        let client = try EngineClient(host: "unix:///proxy.sock", environment: [:])
        let refusal = CommandFailure.refusal(status, Array("<html>".utf8))
        let failure = client.explained(refusal, of: "GET", ["stacks", "origins"])
        #expect(failure.message.hasPrefix("a proxy at unix:///proxy.sock does not pass GET /stacks/origins"))
        #expect(!failure.isMissing && !failure.isForbidden)
        let ofHead = client.explained(CommandFailure.refusal(status, []), of: "HEAD", ["containers", "a", "archive"])
        #expect(ofHead.isMissing == (status == 404) && ofHead.isForbidden == (status == 403))
    }

    @Test func servicesThatExceedARequestAreAllChecked() async throws {
        #expect(CommandLimits.trialBytes == EngineLimits.jsonBodyBytes)
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            // Each is too large to be stored.
            let specs = try ["a", "b"].map { try spec($0, labelBytes: CommandLimits.trialBytes / 2) }
            let refused = try await client.refusals(of: specs, before: "nothing was deployed")
            #expect(refused.map(\.name) == ["a", "b"])
        }
    }
}

import DockerSchema
import EngineAPI
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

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

    @Test func onlyAMissingRouteIsSkipped() async throws {
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            for (path, isUnknown) in [(["services", "none-such"], true), (["services", "web", "promote"], false)] {
                let failure = await #expect(throws: CommandFailure.self) { _ = try await client.send("POST", path) }
                #expect(failure?.httpStatus == 404 && failure?.isUnknownRoute == isUnknown)
            }
        }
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

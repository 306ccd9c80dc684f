import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Foundation
import Testing

/// Requests as docker-py and others write them.
@Suite struct SpellingTests {
    private func post(_ path: String, _ json: String, to engine: FakeEngine, account: String? = nil) async throws
        -> TestClient.Answer
    {
        let header = account.map { ["X-Registry-Auth": Data($0.utf8).base64EncodedString()] } ?? [:]
        return try await TestClient(engine: engine).send("POST", path, raw: Array(json.utf8), headers: header)
    }

    @Test func theServiceModeIsReadInAnyCaseAndKeptWhenOmitted() async throws {
        try await FakeEngine.serve { engine in
            func service() async throws -> Service {
                try #require(try await engine.cluster.tables().service(named: "web"))
            }
            func spec(_ mode: String) -> String {
                #"{"name":"web","taskTemplate":{"containerSpec":{"image":"web:1"}}\#(mode)}"#
            }
            let four = spec(#","mode":{"replicated":{"Replicas":4}}"#)
            #expect(try await post("/services/create", four, to: engine).status == 201)
            #expect(try await service().spec.mode == .replicated(4))
            func update(_ mode: String) async throws -> TestClient.Answer {
                let version = try await service().meta.specVersion
                return try await post("/services/web/update?version=\(version)", spec(mode), to: engine)
            }
            #expect(try await update(#","Mode":{"replicated":{"Replicas":6}}"#).status == 200)
            #expect(try await service().spec.mode == .replicated(6))
            // An update without a mode keeps the current one.
            for mode in ["", #","Mode":{}"#, #","Mode":null"#] {
                #expect(try await update(mode).status == 200)
                #expect(try await service().spec.mode == .replicated(6))
            }
            let refused = try await update(#","Mode":{"replicate":{"Replicas":7}}"#)
            #expect(refused.status == 400)
            #expect(refused.message.hasPrefix("Mode.replicate: not a mode of services; use Replicated, "))
            #expect(try await service().spec.mode == .replicated(6))
        }
    }

    @Test func scalingKeepsTheTasksOfAnOlderServiceWithAppArmorDisabled() async throws {
        try await FakeEngine.serve { engine in
            func service() async throws -> Service {
                try #require(try await engine.cluster.tables().service(named: "web"))
            }
            func spec(_ image: String, replicas: Int) -> String {
                let container = #"{"Image":"\#(image)","Privileges":{"AppArmor":{"Mode":"disabled"}}}"#
                let mode = #"{"Replicated":{"Replicas":\#(replicas)}}"#
                return #"{"Name":"web","TaskTemplate":{"ContainerSpec":\#(container)},"Mode":\#(mode)}"#
            }
            func update(_ json: String) async throws -> Service {
                let version = try await service().meta.specVersion
                let answer = try await post("/services/web/update?version=\(version)", json, to: engine)
                #expect(answer.status == 200, "\(answer.text)")
                return try await service()
            }
            #expect(try await post("/services/create", spec("web:1", replicas: 1), to: engine).status == 201)
            var older = try await service()
            older.spec.task.container.host.appArmorProfile = ""
            let changes: [Change] = [.update(.service(older), bySpec: true)]
            _ = try await engine.cluster.propose(Transaction(changes, time: engine.cluster.now()))

            let scaled = try await update(spec("web:1", replicas: 2))
            #expect(scaled.spec.mode == .replicated(2))
            #expect(scaled.spec.task.makesSameTask(as: older.spec.task))
            let changed = try await update(spec("web:2", replicas: 2))
            #expect(changed.spec.task.container.host.appArmorProfile == HostSettings.noAppArmorProfile)
        }
    }

    /// These bodies have a hand-written parser for the spelling of Docker's client; other spellings must work too.
    @Test func secretsAndConfigsAcceptLowercaseFieldNames() async throws {
        try await FakeEngine.serve { engine in
            for kind in ["secrets", "configs"] {
                let answer = try await post("/\(kind)/create", #"{"name":"a","data":"YWJj"}"#, to: engine)
                #expect(answer.status == 201, "\(answer.text)")
            }
            #expect(try await engine.cluster.tables().config(named: "a")?.data == Array("abc".utf8))
        }
    }

    @Test func anAccountIsReadFromItsHeader() async throws {
        try await FakeEngine.serve { engine in
            let accounts = [#"{"Username":"ann","PASSWORD":"x"}"#, "{}", "null"]
            for (index, account) in accounts.enumerated() {
                let json = #"{"Name":"web\#(index)","TaskTemplate":{"ContainerSpec":{"Image":"web:1"}}}"#
                #expect(try await post("/services/create", json, to: engine, account: account).status == 201)
                let service = try await engine.cluster.tables().service(named: "web\(index)")
                let expected = index == 0 ? RegistryAuth(username: "ann", password: "x") : nil
                #expect(service?.spec.task.container.registryAuth == expected)
            }
        }
    }
}

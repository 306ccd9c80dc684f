import DockerSchema
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

@Suite struct StackExportTests {
    private static let file = """
        services:
          web:
            image: web:1
            init: true
            environment: {PRICE: $$5}
            ports: ["8080:80"]
            networks: {default: {aliases: [www, www.example.com]}}
            secrets: [{source: key, uid: "7"}]
            configs: [conf]
            depends_on: [job]
            logging: {driver: json-file, options: {tag: private-words}}
          job: {image: "web:1", deploy: {mode: replicated-job, replicas: 4}}
        secrets:
          key: {name: app_key, content: hush-hush}
        configs:
          conf: {name: app_conf, content: "port 80\\nhost a\\n"}
        """

    private func export(_ arguments: String..., on engine: FakeEngine) async throws -> CommandLineTool.Output {
        try await CommandLineTool.swarmctl.run(["stack", "export"] + arguments, on: engine)
    }

    @Test func `The compose file changes nothing, or a note says what it changes`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, "--detach", on: engine).status == 0)
            let exported = try await export("app", on: engine)
            #expect(exported.status == 0 && !exported.stdout.contains("hush-hush"), "\(exported)")
            #expect(exported.stderr.contains("secret app_key: it is external"), "\(exported)")
            #expect(!exported.stderr.contains("deploying the file changes"), "\(exported)")
            let diff = try await folder.stack("diff", exported.stdout, "--prune", on: engine)
            #expect(diff.status == 0, "\(diff)")

            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let service = try await client.get(["services", "app_job"], as: Docker.Service.self)
            var spec = service.Spec
            spec.Mode?.ReplicatedJob?.MaxConcurrent = 2
            _ = try await client.updateService(service, to: spec)
            let notes = try await export("app", on: engine).stderr
            #expect(notes.contains("app_job: deploying the file changes Mode.ReplicatedJob.MaxConcurrent"), "\(notes)")
        }
    }

    @Test func `The manifests have configs, name secrets, and the notes name the rest`() async throws {
        try await FakeEngine.serve { engine in
            #expect(try await ComposeFolder().stack("deploy", Self.file, "--detach", on: engine).status == 0)
            let exported = try await export("--format", "kubernetes", "app", on: engine)
            for text in ["  content: |\n    port 80\n    host a\n", "secretName: app-key\n", "  name: www\n"] {
                #expect(exported.stdout.contains(text), "\(text): \(exported)")
            }
            let prefix = "NOTE: service app_web: no equivalent for "
            let lost = exported.stderr.split(separator: "\n").filter { $0.hasPrefix(prefix) }
            #expect(
                lost.map { String($0.dropFirst(prefix.count)) } == [
                    "depends_on", "init", "logging.driver", "logging.options.tag",
                    "networks.app_default (www.example.com)", "secrets.key (app_key, uid 7)",
                ], "\(exported)")
            #expect(exported.stderr.contains("kubectl create secret generic app-key"), "\(exported)")
            #expect(!"\(exported)".contains("hush-hush") && !exported.stderr.contains("private-words"))
        }
    }

    @Test func `A secret that no task uses is named`() async throws {
        try await FakeEngine.serve { engine in
            let file = "services: {web: {image: 'web:1'}}\nsecrets: {spare: {name: app_spare, content: x}}"
            #expect(try await ComposeFolder().stack("deploy", file, "--detach", on: engine).status == 0)
            let notes = try await export("app", on: engine).stderr.split(separator: "\n")
            #expect(
                notes.filter { $0.contains("not exported") } == [
                    "NOTE: secret app_spare: it is not exported, because no task uses it"
                ])
        }
    }

    @Test func `A stack without services is an error`() async throws {
        try await FakeEngine.serve { engine in
            let exported = try await export("other", on: engine)
            #expect(exported.status == 1 && exported.stdout.isEmpty, "\(exported)")
            #expect(exported.stderr.contains("stack other has no services"), "\(exported)")
        }
    }
}

import EngineFakes
import Foundation
import Testing

@testable import StackClient
@testable import SwarmClient

/// ``CommandLineTool`` makes the engine's temporary folder the home folder.
@Suite struct ContextTests {
    private func swarmctl(_ line: String, on engine: FakeEngine) async throws -> CommandLineTool.Output {
        try await CommandLineTool.swarmctl.run(
            line.split(separator: " ").map(String.init), on: engine, environment: ["DOCKER_HOST": ""])
    }

    private func store(of engine: FakeEngine) -> String {
        URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path + "/.docker"
    }

    @Test func addressesComeBeforeContexts() {
        func choice(_ host: String?, _ context: String?, _ environment: [String: String]) -> DaemonChoice {
            DaemonChoice(host: host, context: context, environment: environment) { "used" }
        }
        let both = ["SWARM_HOST": "s", "DOCKER_HOST": "d"]
        #expect(choice("h", "named", both) == .address("h", source: "--host"))
        #expect(choice(nil, "named", both) == .address("s", source: "SWARM_HOST"))
        #expect(choice(nil, "named", ["SWARM_HOST": "", "DOCKER_HOST": "d"]) == .address("d", source: "DOCKER_HOST"))
        #expect(choice(nil, "named", [:]) == .context("named"))
        #expect(choice(nil, "default", [:]) == .local)
        #expect(choice(nil, nil, ["DOCKER_CONTEXT": "dockers"]) == .context("used"))
        #expect(choice(nil, nil, [DaemonChoice.localVariable: "1"]) == .local)
    }

    @Test func aContextIsCreatedUsedAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            #expect(try await swarmctl("context create prod -H unix://\(engine.socketPath)", on: engine).status == 0)
            #expect(try await swarmctl("context create prod -H ssh://a", on: engine).stderr.contains("already exists"))
            #expect(try await swarmctl("--context prod node ls", on: engine).stdout.contains("n1"))
            #expect(try await swarmctl("run --context=prod --rm web:1 sh -c exit", on: engine).status == 0)
            #expect(try await swarmctl("context use prod", on: engine).stdout == "prod\n")
            #expect(try await swarmctl("node ls", on: engine).stdout.contains("n1"))
            #expect(try await swarmctl("context ls", on: engine).stdout.contains("prod *"))
            let host = try await swarmctl("context inspect -f {{.Endpoints.docker.Host}}", on: engine)
            #expect(host.stdout == "unix://\(engine.socketPath)\n", "\(host)")
            #expect(try await swarmctl("context rm prod", on: engine).stderr.contains("--force"))
            #expect(try await swarmctl("context rm -f prod", on: engine).status == 0)
            #expect(try await swarmctl("context show", on: engine).stdout == "default\n")
            #expect(try await swarmctl("context ls -q", on: engine).stdout == "default\n")
        }
    }

    @Test func aContextThatDoesNotApplyIsReported() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("context create prod -H unix://\(engine.socketPath).none", on: engine)
            let overridden = try await CommandLineTool.swarmctl("--context", "prod", "node", "ls", on: engine)
            #expect(overridden.status == 0 && overridden.stderr.contains("because DOCKER_HOST is set"))
            _ = try await swarmctl("context use prod", on: engine)
            try FileManager.default.removeItem(atPath: store(of: engine) + "/contexts")
            #expect(try await swarmctl("node ls", on: engine).stderr.contains("\"prod\" no longer exists"))
        }
    }

    @Test(arguments: [
        "x -H ssh://a", "../up -H ssh://a", "default -H ssh://a", "prod", "prod -H ssh://-a", "prod -H ftp://a",
        "prod --docker host=ssh://a,size=1", "prod -H ssh://a --docker host=ssh://b",
        "prod -H tcp://a:1 --tlscacert /nowhere", "prod -H tcp://a:1 --tlskey /dev/null",
    ])
    func anInvalidContextIsNotStored(arguments: String) async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl("context create " + arguments, on: engine)
            #expect(output.status != 0, "\(output)")
            #expect(!FileManager.default.fileExists(atPath: store(of: engine)))
        }
    }

    @Test func tlsFilesAreCopiedToWhereDockerKeepsThem() async throws {
        try await FakeEngine.serve { engine in
            let source = engine.socketPath + ".pem"
            try "text".write(toFile: source, atomically: false, encoding: .utf8)
            let contexts = ContextStore(environment: ["DOCKER_CONFIG": store(of: engine)])
            let context = StoredContext("aa", host: "tcp://a:1", description: nil)
            try contexts.add(context, ClientCertificates(authority: source))
            let digest = "961b6dd3ede3cb8ecbaacbd68de040cd78eb2ed5889130cceb4c49268ea4d506"
            let copy = "\(store(of: engine))/contexts/tls/\(digest)/docker/ca.pem"
            #expect(try contexts.certificates(of: context) == ClientCertificates(authority: copy))
            try contexts.remove("aa")
            #expect(!FileManager.default.fileExists(atPath: copy))
        }
    }

    @Test(.enabled(if: CommandLineTool.docker.isInstalled, "no docker client"))
    func dockerSharesTheContextsButNotTheCurrentOne() async throws {
        try await FakeEngine.serve { engine in
            func docker(_ line: String) async throws -> String {
                try await CommandLineTool.docker.run(
                    line.split(separator: " ").map(String.init), on: engine, environment: ["DOCKER_HOST": ""]
                ).stdout
            }
            _ = try await docker("context create theirs --docker host=unix://\(engine.socketPath)")
            _ = try await docker("context use theirs")
            #expect(try await swarmctl("context show", on: engine).stdout == "default\n")
            #expect(try await swarmctl("--context theirs node ls", on: engine).stdout.contains("n1"))
            _ = try await swarmctl("context create ours --docker host=unix://\(engine.socketPath)", on: engine)
            _ = try await swarmctl("context use ours", on: engine)
            #expect(try await docker("context show") == "theirs\n")
            #expect(try await docker("--context ours node ls").contains("n1"))
            #expect(try await swarmctl("context rm theirs", on: engine).stderr.contains("current context of docker"))
        }
    }
}

import ClusterModel
import ClusterState
import EngineFakes
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// `web` for `app_web`.
@Suite struct ShortServiceNameTests {
    private let swarmctl = CommandLineTool.swarmctl
    private let file = "services: {web: {image: \"web:1\"}}"

    @Test func scalePsAndLogsTakeTheKey() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file, on: engine)
            let note = "Using service app_web for web\n"
            let scaled = try await swarmctl("service", "scale", "-d", "web=3", on: engine)
            #expect(scaled.stdout == "app_web scaled to 3\n" && scaled.stderr == note, "\(scaled)")
            let listed = try await swarmctl("service", "ps", "-q", "web", on: engine)
            #expect(listed.stdout.split(separator: "\n").count == 3 && listed.stderr == note, "\(listed)")
            for name in ["web", "web.2"] {
                let logs = try await swarmctl("service", "logs", name, on: engine)
                #expect(logs.status == 0 && logs.stderr.hasPrefix(note), "\(logs)")
            }
            let one = try await swarmctl("service", "ps", "app_web.2", on: engine)
            #expect(one.stdout.contains("app_web.2") && !one.stdout.contains("app_web.1"), "\(one)")
            let none = try await swarmctl("service", "ps", "app_web.9", on: engine)
            #expect(none.status == 1, "\(none)")
        }
    }

    @Test func aKeyThatBeginsAnotherServicesIDIsRefused() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "other", "web:1", on: engine)
            let other = try #require(try await engine.cluster.tables().service(named: "other"))
            let key = String(other.id.description.dropLast())
            #expect(try await swarmctl("service", "scale", "-d", "\(key)=2", on: engine).status == 0)
            _ = try await ComposeFolder().stack("deploy", "services: {\"\(key)\": {image: \"web:1\"}}", on: engine)
            let result = try await swarmctl("service", "scale", "-d", "\(key)=0", on: engine)
            #expect(result.status == 1 && result.stderr.contains("may mean service app_\(key), or other"), "\(result)")
        }
    }

    @Test func readingCommandsTakeTheFoldersStack() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file, "-d", on: engine)
            _ = try await swarmctl("stack", "deploy", "-d", "-c", folder.file, "blog", on: engine)
            func run(_ command: String) async throws -> CommandLineTool.Output {
                let path = URL(fileURLWithPath: folder.file).deletingLastPathComponent().path
                return try await CommandLineTool(path: "/usr/bin/env")
                    .run(["-C", path, swarmctl.path] + command.split(separator: " ").map(String.init), on: engine)
            }
            let unknown = try await run("stack ps")
            #expect(unknown.status == 64 && unknown.stderr.hasSuffix("names app, blog\n"), "\(unknown)")
            // Reading needs none of a deployment's variables.
            try Data("name: blog\nservices: {web: {image: \"${TAG:?}\"}}".utf8).write(
                to: URL(fileURLWithPath: folder.file))
            for verb in ["ps", "services", "history", "logs"] {
                let result = try await run("stack \(verb)")
                #expect(result.status == 0 && result.stderr.hasPrefix("Using stack name blog"), "\(verb): \(result)")
                #expect(verb == "history" || result.stdout.contains("blog_web"), "\(verb): \(result)")
                #expect(!result.stdout.contains("app_web"), "\(verb): \(result)")
            }
            for verb in ["service ps", "service inspect", "service inspect --pretty", "service history", "logs"] {
                let result = try await run("\(verb) web")
                #expect(result.status == 0 && result.stderr.hasPrefix("Using service blog_web"), "\(verb): \(result)")
            }
            for command in ["service scale -d web=2", "service rm web", "stack rm", "stack rollback"] {
                #expect(try await run(command).status != 0, "\(command)")
            }
        }
    }

    @Test func otherCommandsOnlyNameTheService() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file, on: engine)
            for verb in ["inspect", "rebalance", "restart"] {
                let result = try await swarmctl("service", verb, "web", on: engine)
                #expect(result.status == 0 && result.stderr.hasPrefix("Using service app_web"), "\(verb): \(result)")
            }
            for verb in ["update", "rm", "rollback"] {
                let result = try await swarmctl("service", verb, "web", on: engine)
                #expect(result.status == 1 && result.stdout.isEmpty, "\(verb): \(result)")
                #expect(
                    result.stderr == "swarmctl: service web not found\nDid you mean app_web?\n", "\(verb): \(result)")
            }
        }
    }

    @Test func severalStacksAreListedAndAnExactNameWins() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", file, on: engine)
            _ = try await swarmctl("stack", "deploy", "-c", folder.file, "blog", on: engine)
            // This name ends alike, but the service is in no stack.
            _ = try await swarmctl("service", "create", "-d", "--name", "my_web", "web:1", on: engine)
            let refused = try await swarmctl("service", "scale", "web=3", on: engine)
            #expect(refused.status == 1 && refused.stderr.hasSuffix("names app_web, blog_web\n"), "\(refused)")
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            let exact = try await swarmctl("service", "scale", "-d", "web=3", on: engine)
            #expect(exact.stdout == "web scaled to 3\n" && exact.stderr.isEmpty, "\(exact)")
            let mode = try await engine.cluster.tables().service(named: "app_web")?.spec.mode
            #expect(mode == .replicated(1))
        }
    }
}

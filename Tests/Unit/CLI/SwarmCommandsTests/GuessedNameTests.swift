import ClusterModel
import ClusterState
import EngineFakes
import EnginePorts
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// Arguments that users omit, or give under another name.
@Suite struct GuessedNameTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func theComposeFileDefaultsToTheOneInTheWorkingDirectory() async throws {
        try await FakeEngine.serve { engine in
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("here-\(UUID().uuidString)")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            func config() async throws -> CommandLineTool.Output {
                try await CommandLineTool(path: "/bin/sh").run(
                    ["-c", #"cd "$0" && exec "$1" stack config"#, folder.path, swarmctl.path], on: engine)
            }
            let missing = try await config()
            #expect(
                missing.status == 64 && missing.stderr.contains("no compose.yml in \(folder.path): name a file with -c")
            )
            try Data("TAG=7".utf8).write(to: folder.appendingPathComponent(".env"))
            for name in ["docker-compose.yml", "compose.yml", "compose.yaml"] {
                try Data("services: {web: {image: \"\(name):$TAG\"}}".utf8).write(
                    to: folder.appendingPathComponent(name))
                let found = try await config()
                #expect(found.stdout.contains("\"\(name):7\""), "\(found)")
            }
        }
    }

    @Test func execAndLogsAcceptAServiceName() async throws {
        try await FakeEngine.serve(lines: [.stdout: "out\n"]) { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "--replicas", "2", "web:1", on: engine)
            let several = try await swarmctl("exec", "web", "true", on: engine)
            #expect(several.status == 1)
            #expect(
                several.stderr == "swarmctl: web is a service: name one of its tasks: web.1 on n1, web.2 on n1\n",
                "\(several)")
            let logs = try await swarmctl("logs", "-t", "--tail", "1", "web", on: engine)
            #expect(logs.status == 0 && logs.stdout.contains("@n1    | out\n"), "\(logs)")
            // In this test, a local container stands in for the task.
            _ = try await swarmctl("service", "create", "-d", "--name", "db", "web:1", on: engine)
            _ = try await swarmctl("run", "-d", "--name", "db.1", "web:1", "sleep", "60", on: engine)
            let one = try await swarmctl("exec", "db", "sh", "-c", "echo here; exit 4", on: engine)
            #expect(one.status == 4 && one.stdout == "here\n", "\(one)")
            #expect(
                try await swarmctl("exec", "none", "true", on: engine).stderr == "swarmctl: No such container: none\n")
        }
    }

    @Test func otherContainerCommandsTakeAServiceOrNameTheRightCommand() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "db", "web:1", on: engine)
            let restart = try await swarmctl("restart", "db", on: engine)
            #expect(
                restart.stderr == "swarmctl: db is a service: `swarmctl service update --force db` replaces its tasks\n"
            )
            #expect(try await swarmctl("rm", "db", on: engine).stderr.contains("`swarmctl service rm db`"))
            // The fake has no files of tasks, so its error shows which container was asked for.
            let copy = try await swarmctl("cp", "db:/etc", "-", on: engine)
            #expect(copy.stderr == "swarmctl: No such container: db.1\n", "\(copy)")
        }
    }

    @Test func forcedRemovalOfAServiceNamesTheRightCommand() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl("service", "create", "-d", "--name", "db", "web:1", on: engine)
            let service = try await swarmctl("rm", "-f", "db", on: engine)
            #expect(service.status == 0 && service.stdout.isEmpty, "\(service)")
            #expect(service.stderr == "db is a service: `swarmctl service rm db` removes it\n")
            let nothing = try await swarmctl("rm", "-f", "none", on: engine)
            #expect(nothing.status == 0 && nothing.stderr == "No such container: none\n", "\(nothing)")
        }
    }

    @Test func prettyInspectionSummarizesServicesAndNodes() async throws {
        try await FakeEngine.serve { engine in
            _ = try await swarmctl(
                "service", "create", "-d", "--name", "web", "--replicas", "2", "-e", "A=1", "--limit-memory", "64M",
                "web:1",
                on: engine)
            let service = try await swarmctl("service", "inspect", "--pretty", "web", on: engine)
            #expect(service.status == 0 && service.stdout.hasPrefix("web\n  id "), "\(service)")
            let lines = service.stdout.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
            for line in ["running 2/2", "image web:1", "environment.A 1", "deploy.replicas 2"] {
                #expect(lines.contains(line), "\(line) in \(lines)")
            }
            let node = try await swarmctl("node", "inspect", "--pretty", "self", on: engine)
            #expect(node.stdout.hasPrefix("n1\n  id ") && node.stdout.contains("4GiB"), "\(node)")
        }
    }

    @Test func prettyInspectionShowsTheContentOfConfigsOnly() async throws {
        try await FakeEngine.serve { engine in
            let file = FileManager.default.temporaryDirectory.appendingPathComponent("content-\(UUID().uuidString)")
            try Data("port=80".utf8).write(to: file)
            defer { try? FileManager.default.removeItem(at: file) }
            for kind in ["secret", "config"] {
                _ = try await swarmctl(kind, "create", "-l", "team=shop", "conf", file.path, on: engine)
                let shown = try await swarmctl(kind, "inspect", "--pretty", "conf", on: engine)
                #expect(shown.stdout.hasPrefix("conf\n  id "), "\(shown)")
                #expect(shown.stdout.hasSuffix("labels.team   shop\n" + (kind == "config" ? "\nport=80\n" : "")))
                #expect(try await swarmctl(kind, "inspect", "--pretty", "-f", "json", "conf", on: engine).status == 64)
            }
        }
    }

    @Test func anAmbiguousIDListsTheMatches() async throws {
        try await FakeEngine.serve { engine in
            var node = try #require(try await engine.cluster.tables().nodes.sorted.first)
            (node.manager, node.spec.role, node.status.state) = (nil, .worker, .down)
            node.id = NodeID(value: 78)
            node.description?.hostname = "n2"
            try await engine.cluster.apply([.create(.node(node))])
            let result = try await swarmctl("node", "inspect", String("\(node.id)".prefix(20)), on: engine)
            #expect(result.status == 1 && result.stderr.contains("\(node.id) (n2, down)"), "\(result)")
        }
    }

    /// A reinstalled machine leaves its old node entry behind.
    @Test func anAmbiguousNodeNameListsTheMatches() async throws {
        try await FakeEngine.serve { engine in
            var twin = try #require(try await engine.cluster.tables().nodes.sorted.first)
            twin.id = NodeID(value: 78)
            twin.status.state = .down
            twin.manager = nil
            twin.spec.role = .worker
            try await engine.cluster.apply([.create(.node(twin))])
            let result = try await swarmctl("node", "rm", "n1", on: engine)
            #expect(result.status == 1 && result.stderr.contains("node n1 is ambiguous (2 matches found)"), "\(result)")
            #expect(result.stderr.contains("\(twin.id) (down)") && result.stderr.contains("(ready)"), "\(result)")
            #expect(try await swarmctl("node", "rm", "\(twin.id)", on: engine).status == 0)
        }
    }

    @Test func servicesWithoutANameGetOne() async throws {
        try await FakeEngine.serve { engine in
            for _ in 0..<3 {
                let made = try await swarmctl("service", "create", "-d", "registry:5000/team/web.app:1", on: engine)
                #expect(made.status == 0 && made.stdout.count == 26, "\(made)")
            }
            #expect(try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine).status == 0)
            #expect(try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine).status == 1)
            let names = try await swarmctl("service", "ls", "--format", "{{.Name}}", on: engine).stdout
            #expect(names.split(separator: "\n").sorted() == ["web", "web-app", "web-app-2", "web-app-3"])
        }
    }

    @Test func execWithoutACommandShowsItsOwnUsage() async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl("exec", "web.1", on: engine)
            #expect(output.status == 125 && output.stderr.contains("the command is missing"), "\(output)")
            #expect(output.stderr.contains("swarmctl exec [OPTIONS] CONTAINER COMMAND"), "\(output)")
        }
    }

    @Test(arguments: ["service", "node", "secret", "network"])
    func anEmptyNameDoesNotMeanAllObjects(_ kind: String) async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl(kind, "inspect", "", on: engine)
            #expect(output.status == 1 && output.stderr.contains("cannot be empty"), "\(output)")
        }
    }

    @Test func removingAStackWithAnEmptyNameIsAnError() async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl("stack", "rm", "", on: engine)
            #expect(output.status == 64 && output.stderr.contains("cannot be empty"), "\(output)")
        }
    }
}

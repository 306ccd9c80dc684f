import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import Testing

@testable import CommandSupport
@testable import StackClient
@testable import SwarmClient

/// The real `swarmctl` against the served API, whose containers run programs of this machine.
@Suite struct ContainerCommandTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func runForwardsTheStreamsAndTheExitCode() async throws {
        try await FakeEngine.serve { engine in
            let input = String(repeating: "0123456789abcdef", count: 20_000)
            let output = try await swarmctl(
                "run", "--rm", "-i", "web:1", "sh", "-c", "cat; echo wrong >&2; exit 3", on: engine, input: input)
            #expect(output.status == 3 && output.stderr == "wrong\n", "\(output.stderr)")
            #expect(output.stdout == input)
            #expect(try await swarmctl("ps", "-aq", on: engine).stdout == "")
        }
    }

    @Test func runExitsWith125OnItsOwnErrors() async throws {
        try await FakeEngine.serve { engine in
            #expect(try await swarmctl("run", "--memory", "5x", "web:1", on: engine).status == 125)
            #expect(try await swarmctl("run", "--colour", "web:1", on: engine).status == 125)
            #expect(try await swarmctl("run", "--pull=never", "none:1", on: engine).status == 125)
            #expect(try await swarmctl("run", "-it", "web:1", on: engine).stderr.contains("remove -t"))
            let help = try await swarmctl("run", "--rm", "--help", on: engine)
            #expect(help.status == 0 && help.stdout.contains("swarmctl run [OPTIONS] IMAGE"), "\(help)")
        }
    }

    @Test func aContainerIsRunListedExecedIntoAndRemoved() async throws {
        try await FakeEngine.serve { engine in
            let made = try await swarmctl("run", "-dp8080:80", "--name=web", "web:1", "sleep", "60", on: engine)
            #expect(made.status == 0 && made.stdout.count == 65, "\(made)")
            let format = "{{.Names}} {{.State}} {{.Ports}}"
            let list = try await swarmctl("ps", "--format", format, on: engine)
            #expect(list.stdout.hasPrefix("web running ") && list.stdout.contains("8080->80/tcp"), "\(list)")
            let program = try await swarmctl("exec", "web", "sh", "-c", "echo here; exit 4", on: engine)
            #expect(program.status == 4 && program.stdout == "here\n", "\(program)")
            let stats = try await swarmctl("stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}}", on: engine)
            #expect(stats.stdout == "web 32MiB / 64MiB\n", "\(stats)")
            #expect(try await swarmctl("inspect", "-f", "{{.State.Status}}", "web", on: engine).stdout == "running\n")
            #expect(try await swarmctl("rm", "web", on: engine).status == 1)
            #expect(try await swarmctl("container", "rm", "-f", "web", on: engine).stdout == "web\n")
        }
    }

    /// Optimized builds can behave differently from the one tested here; `make demo` counts the listed tasks with
    /// them.
    @Test func theProcessesOfEachTaskOfAServiceAreListed() async throws {
        try await FakeEngine.serve { engine in
            let made = try await swarmctl(
                "service", "create", "--detach", "--name", "web", "--replicas", "3", "web:1", on: engine)
            #expect(made.status == 0, "\(made)")
            let tasks = try await swarmctl("service", "ps", "-q", "web", on: engine).stdout
            let ids = tasks.split(separator: "\n").map(String.init)
            #expect(ids.count == 3)
            // The fake cluster's tasks have no containers.
            for id in ids {
                #expect(try await swarmctl("run", "-d", "--name", id, "web:1", "sleep", "60", on: engine).status == 0)
            }
            let top = try await swarmctl("top", "web", on: engine)
            let lines = top.stdout.split(separator: "\n")
            #expect(lines.filter { $0.hasPrefix("web") } == ["web.1 on n1", "web.2 on n1", "web.3 on n1"], "\(top)")
            #expect(lines.count { $0.hasSuffix("sleep 60") } == 3, "\(top)")
            #expect(try await swarmctl.run(["rm", "-f"] + ids, on: engine).stdout == tasks)
        }
    }

    /// `docker -H ssh://` runs `docker system dial-stdio` on the remote host.
    @Test func dialStdioConnectsTheSocketToStandardStreams() async throws {
        try await FakeEngine.serve { engine in
            let request = "GET /_ping HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n"
            let answer = try await swarmctl("system", "dial-stdio", on: engine, input: request)
            #expect(answer.stdout.hasPrefix("HTTP/1.1 200") && answer.stdout.hasSuffix("OK"), "\(answer)")
        }
    }

    /// A fake `ssh` runs the command locally, where `docker` is a symlink to `swarmctl`.
    @Test(.enabled(if: CommandLineTool.docker.isInstalled, "no docker client"))
    func dockersClientReachesANodeThroughSSH() async throws {
        try await FakeEngine.serve { engine in
            let folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path
            let ssh = """
                #!/bin/sh
                while [ "$1" != node ]; do shift; done
                shift
                PATH="\(folder)/node:$PATH" SWARM_HOST="unix://\(engine.socketPath)" exec sh -c "$*"
                """
            let files = FileManager.default
            try files.createDirectory(atPath: "\(folder)/node", withIntermediateDirectories: true)
            try files.createSymbolicLink(atPath: "\(folder)/node/docker", withDestinationPath: swarmctl.path)
            try ScriptFile.write(ssh, to: "\(folder)/ssh")
            let output = try await CommandLineTool.docker.run(
                ["-H", "ssh://node", "run", "--rm", "-i", "web:1", "sh", "-c", "cat; exit 3"], on: engine,
                input: "there\n",
                environment: ["PATH": "\(folder):/usr/bin:/bin"])
            #expect(output.status == 3 && output.stdout == "there\n", "\(output)")
        }
    }

    /// `swarmctl` sends the engine the same request as `docker`.
    @Test(
        .enabled(if: CommandLineTool.docker.isInstalled, "no docker client"),
        arguments: [
            "-it -p 8080:80 -p 127.0.0.1::81/udp -p 7000-7005:7 --expose 9-10 -v data:/d -v /anonymous --tmpfs /t:size=1m web:1 sh -c x",
            "--network name=n,alias=a,ip=10.0.0.9 --cpus 1.5 -m64m --memory-swap -1 --restart on-failure:3 --cap-add net_admin web:1",
            "--network n --link a:b --network-alias q --gpus all --device /dev/zero:/dev/z:r --ulimit core=0 --health-cmd x web:1",
            "--entrypoint= --no-healthcheck --init=false --add-host g:host-gateway --security-opt apparmor:x -u 1:2 -w /w web:1 --rm",
        ])
    func createSendsTheSameRequestAsDocker(line: String) async throws {
        try await FakeEngine.serve { engine in
            let arguments = ["create"] + line.split(separator: " ").map(String.init)
            for client in [CommandLineTool.docker, swarmctl] {
                var output = try await client.run(arguments, on: engine)
                // `docker` times out its ping after 2 s, and parallel tests can delay the response that long.
                for _ in 0..<5 where output.stderr.contains("unknown server OS") {
                    output = try await client.run(arguments, on: engine)
                }
                #expect(output.status == 0, "\(output)")
            }
            let asked = try await engine.containers.containers().map { container in
                var definition = container.definition
                // Drop values that equal the default.
                if definition.HostConfig?.NetworkMode == "default" { definition.HostConfig?.NetworkMode = nil }
                if definition.HostConfig?.RestartPolicy?.Name == "no" { definition.HostConfig?.RestartPolicy = nil }
                if definition.HostConfig?.MemorySwappiness == -1 { definition.HostConfig?.MemorySwappiness = nil }
                let json = try DockerJSON.decode(JSONValue.self, from: DockerJSON.encode(definition))
                return try DockerJSON.text(Self.said(json, "") ?? .null)
            }
            #expect(asked.count == 2 && asked.first == asked.last, "\(asked)")
        }
    }

    /// Drops zero values: Go's client sends all fields, while ours omits the empty ones.
    private static func said(_ value: JSONValue, _ name: String) -> JSONValue? {
        // A literal nil would be JSON's null.
        let nothing: JSONValue? = Optional.none
        switch value {
        case .object(let members):
            let rest = members.reduce(into: [String: JSONValue]()) { $0[$1.key] = said($1.value, $1.key) }
            let isSet = name.hasPrefix("/") || name.contains("/tcp") || name.contains("/udp")
            return rest.isEmpty && !isSet ? nothing : .object(rest)
        case .array(let items) where items == [.integer(0), .integer(0)]: return nothing
        case .array(let items): return items.isEmpty ? nothing : .array(items.map { said($0, "/") ?? .null })
        default: return value.isTrue ? value : nothing
        }
    }
}

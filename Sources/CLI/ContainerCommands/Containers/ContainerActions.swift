import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

/// A command that sends the same request for each container, and prints the names of those that succeeded.
protocol ContainerAction: EngineCommand {
    /// The last part of `POST /containers/{id}/{action}`.
    static var action: String { get }
    var target: ContainerArguments { get }
    var query: [(String, String)] { get }
}

struct ContainerArguments: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]
}

extension ContainerAction {
    var connection: ConnectionOptions { target.connection }
    var query: [(String, String)] { [] }

    func run(_ engine: EngineClient) async throws {
        let query = query
        try await engine.forEach(target.containers) { name in
            try await engine.send("POST", name.path(Self.action), query)
            return name.text
        }
    }
}

/// The options of `stop` and `restart`.
struct StopOptions: ParsableArguments {
    @Option(name: [.customShort("s"), .long], help: "Signal to send (default: the container's stop signal)") var signal:
        String?
    @Option(
        name: [.customShort("t", allowingJoined: true), .customLong("timeout"), .customLong("time")],
        parsing: .unconditional,
        help: "Seconds to wait before killing the container; -1 waits forever (default: 10, or the container's own)")
    var timeout: Int?

    var query: [(String, String)] {
        (signal.map { [("signal", $0)] } ?? []) + (timeout.map { [("t", "\($0)")] } ?? [])
    }
}

struct StopCommand: ContainerAction {
    static let configuration = CommandConfiguration(
        commandName: "stop", abstract: "Stop running containers",
        discussion: "EXAMPLE: swarmctl stop -t 30 db")
    static let action = "stop"

    @OptionGroup var options: StopOptions
    @OptionGroup var target: ContainerArguments
    var query: [(String, String)] { options.query }
}

struct RestartCommand: ContainerAction {
    static let configuration = CommandConfiguration(
        commandName: "restart", abstract: "Restart containers",
        discussion: "EXAMPLE: swarmctl restart web")
    static let action = "restart"

    @OptionGroup var options: StopOptions
    @OptionGroup var target: ContainerArguments
    var query: [(String, String)] { options.query }

    static func hint(forService name: String) -> String? { ServiceHint.replacing(name) }
}

struct KillCommand: ContainerAction {
    static let configuration = CommandConfiguration(
        commandName: "kill", abstract: "Kill running containers, or send them another signal",
        discussion: "EXAMPLE: swarmctl kill -s HUP web")
    static let action = "kill"

    @Option(name: .shortAndLong, help: "Signal to send") var signal = "KILL"
    @OptionGroup var target: ContainerArguments
    var query: [(String, String)] { [("signal", signal)] }
}

struct PauseCommand: ContainerAction {
    static let configuration = CommandConfiguration(
        commandName: "pause", abstract: "Pause all processes in containers", discussion: "EXAMPLE: swarmctl pause web")
    static let action = "pause"

    @OptionGroup var target: ContainerArguments
}

struct UnpauseCommand: ContainerAction {
    static let configuration = CommandConfiguration(
        commandName: "unpause", abstract: "Unpause all processes in containers",
        discussion: "EXAMPLE: swarmctl unpause web")
    static let action = "unpause"

    @OptionGroup var target: ContainerArguments
}

struct WaitCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "wait", abstract: "Wait until containers stop, then print their exit codes",
        discussion: "EXAMPLE: swarmctl wait job")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]

    func run(_ engine: EngineClient) async throws {
        try await engine.forEach(containers) { name in
            let waiting = try await engine.waiting(for: name, "not-running")
            return String(try await engine.end(waiting))
        }
    }
}

struct RenameCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rename", abstract: "Rename a container",
        discussion: "EXAMPLE: swarmctl rename web old-web")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Argument(help: "New name") var name: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("POST", container.path("rename"), [("name", name)])
    }
}

struct RemoveCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove stopped containers",
        discussion: "EXAMPLE: swarmctl rm -fv web", aliases: ["remove"])

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Kill and remove running containers too; ignore missing ones") var force = false
    @Flag(name: .shortAndLong, help: "Remove their anonymous volumes too") var volumes = false
    @Flag(name: .shortAndLong, help: "Remove the link with this name, not the container") var link = false
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]

    static func hint(forService name: String) -> String? { ServiceHint.removing(name) }

    func run(_ engine: EngineClient) async throws {
        let query = [("force", force), ("v", volumes), ("link", link)].filter(\.1).map { ($0.0, "1") }
        try await engine.forEach(containers) { [force] name in
            do {
                try await engine.send("DELETE", name.path(), query)
            } catch let failure as CommandFailure where force && failure.httpStatus == 404 {
                // The container is already gone. Docker also prints the message and succeeds.
                let isService = await engine.runningTasks(ofService: name.text) != nil
                Console.error(isService ? ServiceHint.removing(name.text) : failure.message)
                return nil
            }
            return name.text
        }
    }
}

struct ContainerUpdateCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Update resource limits of containers while they run",
        discussion: "EXAMPLE: swarmctl container update --memory 512M --restart always web")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var resources: ResourceOptions
    @Option(
        help: "Restart policy: no, always, unless-stopped or on-failure[:TIMES]",
        completion: .list(["no", "always", "unless-stopped", "on-failure"])) var restart: String?
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]

    static func hint(forService name: String) -> String? { ServiceHint.changing(name) }

    func run(_ engine: EngineClient) async throws {
        var host = Docker.HostConfig()
        try resources.apply(to: &host)
        host.RestartPolicy = try restart.flatMap(RestartFlag.parse)
        guard host != Docker.HostConfig() else {
            throw CommandFailure("nothing to change: give a limit, such as --memory 512M")
        }
        try await engine.forEach(containers) { [host] name in
            let answer = try await engine.post(name.path("update"), [], host, as: Docker.ContainerUpdated.self)
            for warning in answer.Warnings { Console.error("WARNING: \(warning)") }
            return name.text
        }
    }
}

import ArgumentParser
import AsyncHTTPClient
import ByteStreams
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import StackClient
import SwarmClient

struct LogsCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Fetch the logs of a container",
        discussion: """
            On a manager, the name of a service stands for all of its tasks, as with `swarmctl service logs`.

            EXAMPLES
              swarmctl logs -f web
              swarmctl logs web.2            # a service's second task, on a manager
              swarmctl logs -n 20 --since 10m -t web
              swarmctl logs --grep timeout web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Flag(name: .shortAndLong, help: "Follow log output") var follow = false
    @Option(
        name: [.customShort("n", allowingJoined: true), .long],
        help: "Number of lines to show from the end of the log, or all") var tail =
        "all"
    @Option(help: "Show logs since this time: RFC 3339, or 10m for ten minutes ago") var since: String?
    @Option(help: "Show logs before this time: RFC 3339, or 10m for ten minutes ago") var until: String?
    @Option(parsing: .unconditional, help: LogRequest.grepHelp) var grep: String?
    @Flag(name: .shortAndLong, help: "Show timestamps") var timestamps = false
    @Flag(help: "Show the labels and variables that --log-opt adds to the log") var details = false

    var commandScope: CommandScope { .container(container) }

    func run(_ engine: EngineClient) async throws {
        try await engine.orContainerName(container) { name in
            try await engine.reading(service: name.text) { try await show(ContainerName($0), engine) }
        }
    }

    private func show(_ container: ContainerName, _ engine: EngineClient) async throws {
        let found: Docker.Container
        do { found = try await engine.container(container) } catch let failure as CommandFailure
            where failure.httpStatus == 404
        {
            guard until == nil, !details, await engine.runningTasks(ofService: container.text) != nil else {
                throw failure
            }
            var arguments = ["--tail", tail]
            if let since { arguments += ["--since", since] }
            if follow { arguments.append("--follow") }
            if timestamps { arguments.append("--timestamps") }
            var options = try TaskLogOptions.parse(arguments)
            options.grep = grep
            return try await options.show(ofServiceOrTask: container.text, engine)
        }
        var request = LogRequest(
            path: ContainerName(found.Id).path("logs"), isTerminal: found.Config.Tty == true, tail: tail,
            follows: follow, hasTimes: timestamps, hasDetails: details)
        try request.search(for: grep)
        let now = Date()
        if let since { request.parameters.append(("since", try TaskLogOptions.time(since, now: now))) }
        if let until { request.parameters.append(("until", try TaskLogOptions.time(until, now: now))) }
        let response = try await engine.logs(request)
        do {
            var output = ProgramOutput(hasFrames: !request.isTerminal)
            for try await piece in response.body { try await output.write(piece) }
            if output.hasDaemonError { throw LogResponse.incomplete }
        } catch let failure as CommandFailure {
            throw failure
        } catch {
            throw CommandFailure("the connection to the daemon was lost: \(error)")
        }
    }
}

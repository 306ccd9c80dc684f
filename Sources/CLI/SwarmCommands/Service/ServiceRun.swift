import ArgumentParser
import CommandSupport
import ContainerCommands
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct ServiceRun: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a command in a new container of a service, or a job now",
        usage: "swarmctl service run [OPTIONS] SERVICE [-- COMMAND [ARGUMENT ...]]",
        discussion: """
            The container has the service's image, entrypoint, variables, secrets, networks and named volumes, and gets no traffic. \
            It is removed when the command or this client ends. The exit code is that of the command, or 125 if it did not start or \
            its result is unknown. --timeout limits only the wait for its start.

            Without a command, runs a job and waits until it is complete. Its schedule does not change.

            EXAMPLES
              swarmctl service run -it shop_web -- rails console
              swarmctl service run -i shop_db -- psql -h db -U postgres < shop.sql
              swarmctl service run -it --entrypoint '' shop_web -- sh
              swarmctl service run --timeout 1h backup
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Flag(name: .shortAndLong, help: "Pass standard input to the command") var interactive = false
    @Flag(name: .shortAndLong, help: "Allocate a terminal") var tty = false
    @Option(name: .shortAndLong, help: "Environment variable: KEY=VALUE, or KEY for its current value here; repeatable")
    var env: [String] = []
    @Option(name: .shortAndLong, help: "User to run as: NAME|UID[:GROUP|GID]") var user: String?
    @Option(name: .shortAndLong, help: "Working directory in the container") var workdir: String?
    @Option(help: "Program that replaces the entrypoint; '' for none") var entrypoint: String?
    @Flag(help: "Run the command as process 1, without an init that passes signals to it") var noInit = false
    @Flag(help: "Run the service's x-pre-deploy again, as after a restore") var preDeploy = false
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String?
    @Argument(parsing: .postTerminator, help: "Command and its arguments") var command: [String] = []

    mutating func validate() throws {
        if service == nil, command.count == 1 { service = command.removeFirst() }
        guard let service else { throw ValidationError("the name of the service is missing") }
        if preDeploy, !command.isEmpty || entrypoint != nil {
            throw ValidationError("--pre-deploy goes with neither a command nor --entrypoint")
        }
        guard command.isEmpty, !preDeploy else {
            if wait.detach { throw ValidationError("a command ends with its client, so --detach works only for jobs") }
            return
        }
        let hasOption = [interactive, tty, noInit, !env.isEmpty, user != nil, workdir != nil, entrypoint != nil]
        if hasOption.contains(true) {
            throw ValidationError("these options need a command: swarmctl service run \(service) -- COMMAND")
        }
    }

    func run(_ engine: EngineClient) async throws {
        guard let service else { return }
        if command.isEmpty, !preDeploy { return try await runJob(service, engine) }
        do {
            try ExitCode.pass(try await runCommand(of: service, engine))
        } catch var failure as CommandFailure {
            // Exit codes below 125 are reserved for the program.
            failure.status = .notStarted
            throw failure
        }
    }

    private func runCommand(of service: String, _ engine: EngineClient) async throws -> Int32 {
        try LocalTerminal.check(input: interactive, hasTerminal: tty)
        var request = Docker.ServiceRunRequest()
        (request.Cmd, request.User, request.WorkingDir) = (command, user, workdir)
        (request.Tty, request.OpenStdin, request.Init) = (tty, interactive, !noInit)
        request.PreDeploy = preDeploy ? true : nil
        request.Entrypoint = entrypoint.map { [$0] }
        request.Env = try EnvironmentOption.values(env, files: [], Surroundings.current)
        let id = try await engine.service(orKey: service, for: .execute).service.ID
        let job = try await engine.post(["services", id, "run"], [], request, as: Docker.Created.self)
        for warning in job.Warnings ?? [] { Console.error("WARNING: \(warning)") }
        let session = CommandSession(
            engine: engine, job: job.ID, hasTerminal: tty, hasInput: interactive, timeout: try wait.limit(),
            isQuiet: wait.quiet)
        return try await session.run()
    }

    private func runJob(_ service: String, _ engine: EngineClient) async throws {
        let current = try await engine.get(["services", service], as: Docker.Service.self)
        guard current.JobStatus != nil else {
            throw CommandFailure(
                "\(service) is not a job; `swarmctl service update --force \(service)` replaces the tasks of a service, "
                    + "and `swarmctl service run \(service) -- COMMAND` runs a command in a new container")
        }
        if let note = current.stopNote { throw CommandFailure(note) }
        var spec = current.Spec
        let force = (spec.TaskTemplate?.ForceUpdate ?? 0) + 1
        spec.TaskTemplate?.ForceUpdate = force
        try await engine.updateService(current, to: spec)
        try await ServiceWait(engine: engine, options: wait, expectsRun: true).run(current, named: service)
    }
}

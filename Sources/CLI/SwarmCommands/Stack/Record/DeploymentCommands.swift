import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient

/// Names a stack, and perhaps one of its deployments.
struct DeploymentChoice: ParsableArguments {
    @OptionGroup var stack: StackArgument
    @Option(help: ArgumentHelp("ID of the deployment, or its beginning", valueName: "id")) var deployment: String?

    /// Newest first, and not empty.
    func deployments(of name: String, _ engine: EngineClient) async throws -> [DeploymentView] {
        let found = try await engine.deployments(ofStack: name, id: deployment)
        if found.isEmpty { throw CommandFailure("stack \(name) has no deployment \(deployment ?? "on record")") }
        if let deployment, found.count > 1 {
            throw CommandFailure("the IDs of \(found.count) deployments begin with \(deployment): give more of it")
        }
        return found
    }
}

struct StackStatus: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show the running or last deployment of a stack",
        discussion: """
            Shows its author, commit, steps, warnings, log and outcome. The last ten deployments are kept. Docker's client \
            leaves no record.

            EXAMPLES
              swarmctl stack status shop
              swarmctl stack status --all shop
              swarmctl stack status --json shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var choice: DeploymentChoice
    @Flag(name: .shortAndLong, help: "List all deployments, newest first") var all = false
    @Flag(help: "Print JSON") var json = false

    func run(_ engine: EngineClient) async throws {
        let name = try await choice.stack.resolved(engine)
        if choice.deployment == nil, let text = try await engine.gitSource(ofStack: name)?.obstacle {
            Console.warning(text)
        }
        let found = try await choice.deployments(of: name, engine)
        if json {
            return Console.data(
                all ? try DockerJSON.text(found, pretty: true) : try DockerJSON.text(found.present, pretty: true))
        }
        let (now, shown) = (LocalTime.now, found.present)
        guard !all else { return DeploymentText.table(of: found, now: now).forEach(Console.row) }
        if try await engine.isStopped(stack: name) { Console.warning(Docker.Service.note(onStopped: name)) }
        DeploymentText.lines(of: shown, now: now).forEach(Console.row)
        do { try await engine.lastOutput(of: shown).forEach(Console.row) } catch {
            Console.warning("the output of its tasks cannot be read: \(error)")
        }
        let others = found.filter { !$0.isFinished && $0.ID != shown.ID }
        if !others.isEmpty {
            (["", "Also under way:"] + DeploymentText.table(of: others, now: now)).forEach(Console.row)
        }
    }
}

struct StackWaitCommand: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "wait", abstract: "Wait for the newest deployment of a stack to end",
        discussion: """
            Exits with 0 if it has succeeded, with 1 if it was refused or its commit is held or cannot be read, \
            with 3 after a timeout, and otherwise with 2.

            EXAMPLES
              swarmctl stack deploy --detach -c compose.yml shop
              swarmctl stack wait shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var choice: DeploymentChoice
    @Option(
        help: ArgumentHelp("Stop waiting after this time, and exit with 3 (default: no limit)", valueName: "duration"))
    var timeout = "0"
    @Flag(name: .shortAndLong, help: "Suppress progress output") var quiet = false

    func validate() throws { _ = try FlagValue.duration(timeout) }

    func run(_ engine: EngineClient) async throws {
        let limit = Duration.nanoseconds(try FlagValue.duration(timeout))
        let (name, start) = (try await choice.stack.resolved(engine), ContinuousClock.now)
        if choice.deployment == nil,
            let commit = try await engine.awaitCommit(ofStack: name, within: limit, isQuiet: quiet)
        {
            if !quiet { Console.line("\(name): commit \(RevisionListing.short(commit)) is deployed") }
            return
        }
        let newest = try await choice.deployments(of: name, engine)[0]
        try await engine.awaitEnd(of: newest, within: limit, since: start, isQuiet: quiet)
    }
}

extension EngineClient {
    /// - Parameter limit: zero for none.
    /// - Throws: ``CommandFailure`` with the exit code of a deployment that has failed.
    func awaitEnd(
        of first: DeploymentView, within limit: Duration, since start: ContinuousClock.Instant = .now,
        isQuiet quiet: Bool
    ) async throws {
        var deployment = first
        let title = "deployment \(deployment.ID) of stack \(deployment.Stack)"
        var printer = ProgressPrinter(isQuiet: quiet)
        defer { printer.end() }
        while !deployment.isFinished || deployment.Restoring != nil {
            // Nothing depends on the removal of a failed first deployment's last services.
            if deployment.ReturnTo == 0, deployment.PartialRollback != nil { break }
            let state = DeploymentText.state(of: deployment)
            printer.show("\(deployment.Stack): \(state)", problems: [])
            if limit > .zero, ContinuousClock.now - start >= limit {
                throw CommandFailure(
                    "\(title) has not ended after \(Humanize.seconds(limit)): \(state)", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
            guard let next = try await deployments(ofStack: deployment.Stack, id: deployment.ID).first else {
                throw CommandFailure("\(title) was removed meanwhile", status: .notReached)
            }
            deployment = next
        }
        printer.end()
        guard let cause = deployment.cause else {
            if !quiet { Console.line("\(deployment.Stack): deployment \(deployment.ID) succeeded") }
            return
        }
        throw CommandFailure(
            "\(title) \(DeploymentText.state(of: deployment))" + (deployment.Message.map { ": \($0)" } ?? ""),
            status: cause.status)
    }
}

struct StackCancel: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "cancel", abstract: "Stop the running deployment of a stack",
        discussion: """
            Like Ctrl-C in its client: no further step begins, and nothing is undone. Services that it has changed go on with \
            their updates, and a running x-pre-deploy runs to its end.

            EXAMPLES
              swarmctl stack cancel shop
              swarmctl stack cancel --deployment 3kq0 shop     # see `stack status --all`
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var choice: DeploymentChoice

    func run(_ engine: EngineClient) async throws {
        let deployment = try await choice.deployments(of: try await choice.stack.resolved(engine), engine).present
        let (id, stack) = (deployment.ID, deployment.Stack)
        guard !deployment.isFinished else {
            throw CommandFailure("nothing was cancelled: deployment \(id) of stack \(stack) has already ended")
        }
        try await engine.send("POST", ["stacks", stack, "deployments", id, "cancel"])
        Console.line("Cancelled deployment \(id) of stack \(stack), by \(deployment.Author)")
        // It may have changed its first service since it was listed.
        guard let number = try await engine.deployments(ofStack: stack, id: id).first?.ReturnTo else { return }
        if let caution = await engine.caution(aboutReturning: stack, to: number) { Console.line(caution + ".") }
        let command = number == 0 ? "rm \(stack)` removes the stack" : "rollback --to \(number) \(stack)` goes back"
        Console.line("Nothing is undone automatically: `swarmctl stack \(command)")
    }
}

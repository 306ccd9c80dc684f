import AccessSchema
import ClusterModel
import Compose
import FoundationEssentials
import Glibc
import Operations
import Primitives
import SourceSchema
import StackClient
package import SwarmClient

/// The server of `git push`: receives a commit, and accepts it once it runs.
///
/// It speaks the protocol itself, so it needs no hooks, and can show each client the commit that the cluster runs,
/// whichever manager deployed it.
package struct GitReceive {
    package var engine: EngineClient
    var stack: String
    var client: PushClient

    /// Serves `git-receive-pack REPOSITORY` on standard input and output.
    ///
    /// - Parameter engine: acts as the user who pushes.
    package static func run(repository: String, engine: EngineClient) async throws {
        // A deployment outlives its client.
        for number in [SIGPIPE, SIGHUP] { signal(number, SIG_IGN) }
        let client = PushClient(input: STDIN_FILENO, output: fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3))
        // No other output may get between the packets.
        dup2(STDERR_FILENO, STDOUT_FILENO)
        var engine = engine
        engine.output = CommandOutput { client.say($0) }
        try await GitReceive(engine: engine, stack: try stackName(in: repository), client: client).serve()
    }

    /// Reads `/shop`, `shop` and `shop.git`.
    static func stackName(in path: String) throws -> String {
        var name = path.trimmingPrefix("/")
        if name.hasSuffix("/") { name.removeLast() }
        if name.hasSuffix(".git") { name.removeLast(4) }
        guard ComposeLoader.isStackName(String(name)) else {
            throw CommandFailure(
                "\(path.debugDescription) is not the name of a stack: push to ssh://swarm-git@MANAGER/STACK")
        }
        return String(name)
    }

    private func serve() async throws {
        // An empty trial changes nothing, and is refused to a user who may not deploy the stack.
        try await engine.send("POST", ["stacks", stack, "admission"], [], PolicyTrial())
        let cache = try await PushCache(stack: stack) { engine.output.line(waitingNote) }
        let source = try await source()
        let running = source?.Deployed?.Commit
        let isCached = try await cache.prepare(for: running)
        // After a change by hand or an interruption, the same commit is worth pushing again.
        let isCurrent =
            source?.Drift.isEmpty == true && source?.State != .deploying
            && source?.Cause != SourceCause.interrupted.rawValue
        client.send(PushRequest.advertisement(of: isCached ? running : nil, as: isCurrent ? source?.Branch : nil))
        let request = try await client.readRequest()
        if request.commands.isEmpty { return }
        let before = cache.repository.packFiles
        var deployed: String?
        var refusal = "the commit was not deployed"
        do {
            if request.hasPack { try await cache.repository.receivePack(from: client.input) }
            if let (command, branch) = request.deployed {
                let report = try await deploy(command.new, of: branch, request, cache)
                switch report.Outcome {
                case .deployed: deployed = report.Commit
                case .interrupted: refusal = "the deployment was interrupted: push again"
                case .held: refusal = "the commit is held"
                case .failed, .waiting, .unreachable: break
                }
                engine.output.line(deployed == nil ? report.Message : summary(of: report))
            }
        } catch { engine.output.line("\(error)") }
        client.finish(request.report(refusal: deployed == nil ? refusal : nil, stack: stack))
        await cache.finish(deployed: deployed, before: before)
    }

    private var waitingNote: String { "Waiting for another push to stack \(stack)" }

    private func summary(of report: CommitReport) -> String {
        let addresses = report.Addresses.isEmpty ? "" : ": " + report.Addresses.joined(separator: " ")
        return "Stack \(stack) runs \(CommitFacts.short(report.Commit ?? ""))\(addresses)"
    }

    /// - Returns: nil if nothing was pushed yet.
    private func source() async throws -> SourceView? {
        let source: SourceView
        do {
            source = try await engine.get(["stacks", stack, "source"])
        } catch let failure as CommandFailure where failure.httpStatus == 404 { return nil }
        guard source.Kind == .pushed else {
            throw CommandFailure(
                "stack \(stack) follows the branch \(source.Branch) of another repository: push there, or have an "
                    + "administrator run `swarmctl git unfollow \(source.PreviewOf ?? stack)`")
        }
        return source
    }

    // MARK: Deploying

    private func deploy(
        _ id: String, of branch: String, _ request: PushRequest, _ cache: PushCache
    ) async throws -> CommitReport {
        let known = [PushRequest.forceOption, PushRequest.approveOption]
        if let option = request.options.first(where: { !known.contains($0) }) {
            throw CommandFailure(
                "the push option \(option) is not known: there are only \(known.joined(separator: " and "))")
        }
        let repository = cache.repository
        if !request.shallowRoots.isEmpty {
            try repository.write("shallow", request.shallowRoots.map { $0 + "\n" }.joined())
        }
        let commit = try await repository.facts(of: id)
        var random = SystemRandomNumberGenerator()
        var update = PushUpdate(
            ID: DeploymentID(using: &random).description, Branch: branch, Commit: commit.id, Author: commit.author,
            Subject: commit.subject)
        func loss(of running: String?) async -> CommandFailure? {
            guard let running, !request.overrides(running), await !repository.isAncestor(running, of: commit.id) else {
                return nil
            }
            return CommandFailure(
                "stack \(stack) runs commit \(CommitFacts.short(running)), which \(commit.shortID) does not contain: "
                    + "merge it first, or replace it with `git push --force -o \(PushRequest.forceOption)`")
        }
        let answer = try await lease(update) { running in if let loss = await loss(of: running) { throw loss } }
        update.HasLease = true
        let report: CommitReport
        // Another push may have ended just before the lease began.
        if let loss = await loss(of: answer.DeployedCommit) {
            report = CommitReport(Outcome: .failed, Commit: commit.id, Message: loss.message)
        } else {
            var job = CommitJob(Stack: stack, URL: "", Branch: branch, Commit: commit.id)
            (job.ID, job.ReturnTo, job.Baseline) = (update.ID, answer.ReturnTo, answer.Baseline)
            if request.options.contains(PushRequest.approveOption) { job.Baseline?.Approved = commit.id }
            let deployment = CommitDeployment(
                engine: engine, job: job, repository: repository, commit: commit, folder: cache.work + "/checkout")
            report = await renewing(update) { await deployment.run() }
        }
        var end = update
        end.Report = report
        do {
            try await send(end)
        } catch let failure as CommandFailure where failure.httpStatus == 409 {
            return CommitReport(Outcome: .failed, Commit: commit.id, Message: failure.message)
        } catch {
            engine.output.error("WARNING: the outcome is not recorded, so `swarmctl git ls` does not show it: \(error)")
        }
        return report
    }

    @discardableResult
    private func send(_ update: PushUpdate) async throws -> PushAnswer {
        try await engine.post(["stacks", stack, "source", "push"], [], update)
    }

    /// Takes the stack's lease, once no other push has it or the tasks of that push do not come up.
    ///
    /// - Parameter check: called with the deployed commit before each attempt, so that a refusal leaves no trace.
    private func lease(_ update: PushUpdate, check: (String?) async throws -> Void) async throws -> PushAnswer {
        let deadline = ContinuousClock.now + .seconds(CommitLimits.queueSeconds)
        var isFirst = true
        while ContinuousClock.now < deadline {
            try await check(try await source()?.Deployed?.Commit)
            do { return try await send(update) } catch let failure as CommandFailure where failure.httpStatus == 409 {
                if isFirst { engine.output.line(waitingNote) } else { client.keepAlive() }
                isFirst = false
            }
            try await Task.sleep(for: .seconds(CommitLimits.leaseRetrySeconds))
        }
        throw PushCache.busy(stack)
    }

    private func renewing(_ update: PushUpdate, _ body: () async -> CommitReport) async -> CommitReport {
        let renewal = Task { [self] in
            while (try? await Task.sleep(for: .seconds(CommitLimits.renewalSeconds))) != nil {
                client.keepAlive()
                // If the lease is lost, the other push supersedes this deployment. The report is refused then.
                _ = await Task { try await send(update) }.result
            }
        }
        let report = await body()
        renewal.cancel()
        await renewal.value
        return report
    }
}

import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient

/// A commit has no record of a deployment while it is fetched, is held, or waits for an image.
extension EngineClient {
    /// Nil for a stack that is not deployed from git.
    func gitSource(ofStack name: String) async throws -> SourceView? {
        do {
            return try await get(["stacks", name, "source"], SourceView.query, as: SourceView.self)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            return nil
        }
    }

    /// Waits until the outcome of the newest commit is known.
    ///
    /// - Parameter limit: zero for none.
    /// - Returns: a commit that runs without a deployment of its own; nil if the newest record tells the outcome.
    /// - Throws: ``CommandFailure`` for a commit that is held, cannot be read, or has failed without a record.
    func awaitCommit(ofStack name: String, within limit: Duration, isQuiet: Bool) async throws -> String? {
        let start = ContinuousClock.now
        var printer = ProgressPrinter(isQuiet: isQuiet)
        defer { printer.end() }
        while let source = try await gitSource(ofStack: name), ![.paused, .ending].contains(source.State) {
            var state = "the newest commit of stack \(name) is \(source.State == .deploying ? "deploying" : "pending")"
            if source.AwaitsPoll != true, ![.pending, .deploying].contains(source.State) {
                if let newest = try await deployments(ofStack: name).first, source.isTold(by: newest) { return nil }
                guard let obstacle = source.obstacle else { return source.Deployed?.Commit }
                guard source.State == .waiting else { throw CommandFailure(obstacle) }
                state = obstacle
            }
            printer.show(state, problems: [])
            if limit > .zero, .now - start >= limit {
                throw CommandFailure("after \(Humanize.seconds(limit)), \(state)", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
        }
        return nil
    }
}

extension SourceView {
    /// Why the newest commit does not run; nil if it does, or is on its way.
    var obstacle: String? {
        let reason = "(see `swarmctl git inspect \(Stack)`): \((Why ?? State.rawValue).prefix { !$0.isNewline })"
        if State == .unreachable { return "the newest commit is not known \(reason)" }
        guard [.held, .waiting, .failed].contains(State), let commit = Attempt?.Commit else { return nil }
        return "commit \(RevisionListing.short(commit)) is not deployed \(reason)"
    }

    /// Whether the record has the outcome of the newest commit, or is of a deployment by hand that matters more.
    fileprivate func isTold(by record: DeploymentView) -> Bool {
        let run = Attempt ?? Deployed
        guard let commit = record.Commit else {
            let times = [record.CreatedAt, run?.Time ?? ""].map { Timestamp(rfc3339: $0) ?? .zero }
            return times[0] > times[1] || obstacle == nil && !record.isFinished
        }
        return commit == run?.Commit && (record.cause == nil ? obstacle == nil : State == .failed)
    }
}

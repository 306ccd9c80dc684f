import Primitives
import SourceSchema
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

    /// Waits until the newest record tells the outcome of the newest commit, or is of a later deployment by hand.
    ///
    /// - Parameter limit: zero for none.
    /// - Throws: ``CommandFailure`` for a commit that is held, or has failed without a record.
    func awaitCommit(ofStack name: String, within limit: Duration, isQuiet: Bool) async throws {
        let start = ContinuousClock.now
        var printer = ProgressPrinter(isQuiet: isQuiet)
        defer { printer.end() }
        while let source = try await gitSource(ofStack: name) {
            if ![.pending, .deploying].contains(source.State) {
                guard let obstacle = source.obstacle, let attempt = source.Attempt else { return }
                if let newest = try await deployments(ofStack: name).first {
                    let times = [newest.CreatedAt, attempt.Time].map { Timestamp(rfc3339: $0) ?? .zero }
                    let isItsFailure = source.State == .failed && newest.Commit == attempt.Commit && newest.cause != nil
                    if isItsFailure || newest.Commit == nil && times[0] > times[1] { return }
                }
                guard source.State == .waiting else { throw CommandFailure(obstacle) }
            }
            let state = source.obstacle ?? "the newest commit of stack \(name) is \(source.State.rawValue)"
            printer.show(state, problems: [])
            if limit > .zero, .now - start >= limit {
                throw CommandFailure("after \(Humanize.seconds(limit)), \(state)", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
        }
    }
}

extension SourceView {
    /// Why the newest commit does not run; nil if it does, or is on its way.
    var obstacle: String? {
        guard [.held, .waiting, .failed].contains(State), let commit = Attempt?.Commit else { return nil }
        let reason = (Why ?? State.rawValue).prefix { !$0.isNewline }
        return
            "commit \(RevisionListing.short(commit)) is not deployed (see `swarmctl git inspect \(Stack)`): \(reason)"
    }
}

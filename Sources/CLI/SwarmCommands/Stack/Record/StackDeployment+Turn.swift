import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Runs a deployment with its record and the stack's turn.
extension StackDeployment {
    /// Deploys, and waits for the services and their routes unless `--detach` is given.
    ///
    /// A caller that has made the recorder current also ends it.
    mutating func runAndWait(prunes: Bool) async throws {
        if DeploymentRecorder.current === recorder { return try await runToEnd(prunes: prunes) }
        let recorder = recorder
        // They were printed when the files were read.
        for line in WarningSummary.lines(plan.warnings) { recorder.warn(line) }
        do {
            try await EngineClient.$record.withValue(recorder) { try await runToEnd(prunes: prunes) }
        } catch {
            let failure = CommandFailure(ofDeployment: error)
            if failure.disconnection != nil, undoes, recorder.view != nil { notes.leaveToLeader() }
            await recorder.end(failure)
            throw error
        }
        await recorder.end(nil, detaches: wait.detach)
    }

    private mutating func runToEnd(prunes: Bool) async throws {
        do {
            try await runOrUndo(prunes: prunes)
        } catch let ended as DeploymentEnded {
            // The leader has completed the deployment while this client was out of touch.
            guard ended.view.isFinished, ended.view.cause == nil else { throw ended.failure }
            return say("\(plan.name): deployment \(ended.view.ID) succeeded")
        }
        await engine.reportRoutes(of: plan.services.map(\.spec), isQuiet: wait.quiet)
    }

    private mutating func runOrUndo(prunes: Bool) async throws {
        let beginning = ContinuousClock.now
        do {
            try await run(prunes: prunes)
            recorder.enter(.watching)
            recorder.mark(.watch, "", .running)
            recorder.releaseTurn()
            guard !wait.detach else { return }
            // The wait's own requests report a daemon that is away, and a deployment that has ended.
            try? await recorder.report()
            adoptRecord()
            try await watch(since: beginning)
            recorder.mark(.watch, "", .done)
            if undoes { try await finishLate(prunes: prunes) }
        } catch let neighbours as NeighbourFailure {
            try await finishLate(prunes: prunes)
            throw neighbours.failure
        } catch let failure as CommandFailure where failure.isLeftToLeader {
            throw failure
        } catch let failure as CommandFailure where undoes {
            throw await undone(after: failure)
        } catch let failure as CommandFailure {
            recorder.releaseTurn()
            throw await withWayBack(failure)
        }
    }

    /// Announces the steps, and waits for the stack's turn.
    mutating func takeFirstTurn() async throws {
        recorder.describe(timeout: try wait.limit(), secrets: plan.secretTexts)
        recorder.plan(plan.services.map { DeploymentRecorder.Step(.service, $0.spec.name) })
        try await recorder.takeTurn(wait)
        // Its record has the earlier attempt's changes, or else it has to undo all since that attempt's return point.
        if let number = recorder.view?.ReturnTo, memory == .revision(number) { isContinuation = false }
        scope.undoesOnlyOwn = undoes && recorder.view != nil && !isContinuation
        adoptRecord()
    }

    /// A deployment that takes over one that was left half done also judges and undoes that one's changes.
    private mutating func adoptRecord() {
        guard scope.undoesOnlyOwn, let view = recorder.view, let number = view.ReturnTo else { return }
        memory = .revision(number)
        scope.changed.formUnion(view.Changed)
    }

    /// Takes the turn back after a wait, and learns what other deployments have done meanwhile.
    ///
    /// - Returns: whether another one may have written.
    @discardableResult
    mutating func retakeTurn() async throws -> Bool {
        guard try await recorder.takeTurn(wait), recorder.view != nil else { return false }
        let known = Set(objects.services.map(\.ID))
        let planned = Set(plan.services.map(\.spec.name))
        // A service that was added since is not this deployment's to prune.
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
            .filter { known.contains($0.ID) || planned.contains($0.Spec.Name ?? "") }
        adoptRecord()
        // The rollback returns to the stack as the first change finds it.
        if recorder.view?.ReturnTo == nil, !isContinuation, case .revision = memory {
            memory = .nothing
            try await remember()
        }
        return true
    }

    /// Whether a newer deployment has changed the service, which this one must not overwrite or remove.
    func isOvertaken(_ service: String) -> Bool { recorder.view?.Overtaken.contains(service) == true }

    /// Prunes after the wait for the services.
    private mutating func finishLate(prunes: Bool) async throws {
        do {
            if prunes { try await recorder.takeTurn(wait) }
        } catch let failure as CommandFailure where failure.status == .timedOut {
            Console.warning("nothing was pruned: \(failure.message)")
            return await rememberOutcome()
        }
        try await finish(pruning: prunes ? surplusServices : nil)
    }
}

extension StackPlan {
    /// The contents of its secrets that a task might print.
    fileprivate var secretTexts: [String] {
        secrets.flatMap { secret -> [String] in
            guard case .created(_, let data, _) = secret.source else { return [] }
            return String(decoding: data, as: UTF8.self).split(whereSeparator: \.isNewline).map(String.init)
                .filter { $0.utf8.count >= CommandLimits.maskedSecretBytes }
        }
    }
}

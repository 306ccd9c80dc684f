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
    package mutating func run() async -> DeploymentOutcome {
        if DeploymentRecorder.current === recorder { return await runToEnd() }
        let recorder = recorder
        // They were printed when the files were read.
        for line in WarningSummary.lines(plan.warnings) { recorder.warn(line) }
        let outcome = await EngineClient.$record.withValue(recorder) { await runToEnd() }
        if outcome.failure?.disconnection != nil, undoes, recorder.view != nil { notes.leaveToLeader() }
        await recorder.end(outcome, detaches: !watches && outcome.failure == nil)
        // With `--detach`, a hook that waits for its data is no more a failure than a service that does.
        if wait.detach, let failure = outcome.failure, failure.awaitsChoice, failure.isLeftToLeader {
            engine.output.warning(failure.message)
            return .succeeded
        }
        return outcome
    }

    /// A command awaits only the conditions of its dependencies, which may fail until it has set them up.
    private var watches: Bool { !wait.detach && scope.bystanders.isEmpty }

    private mutating func runToEnd() async -> DeploymentOutcome {
        do {
            try await applyAndWatch()
            if !wait.detach { await reportShortfalls() }
            await engine.reportRoutes(of: plan.services.map(\.spec), isQuiet: wait.quiet)
        } catch let neighbours as NeighbourFailure {
            do { try await finish() } catch { return .failed(CommandFailure(ofDeployment: error)) }
            return .failed(neighbours.failure)
        } catch let ended as DeploymentEnded where ended.view.isFinished && ended.view.cause == nil {
            // The leader has completed the deployment while this client was out of touch.
            say("\(plan.name): deployment \(ended.view.ID) succeeded")
        } catch let failure as CommandFailure where !failure.isLeftToLeader {
            if failure.disconnection == nil, !attempted.isEmpty { await reportCreatedFolders() }
            return await end(after: failure)
        } catch { return .failed(CommandFailure(ofDeployment: error)) }
        return .succeeded
    }

    private mutating func applyAndWatch() async throws {
        let beginning = ContinuousClock.now
        try await apply()
        recorder.enter(.watching)
        recorder.mark(.watch, "", .running)
        recorder.releaseTurn()
        guard watches else { return }
        // The wait's own requests report a daemon that is away, and a deployment that has ended.
        try? await recorder.report()
        adoptRecord()
        try await watch(since: beginning)
        await reportCreatedFolders()
        recorder.mark(.watch, "", .done)
        if undoes { try await finish() }
    }

    /// Announces the steps, and waits for the stack's turn.
    mutating func takeFirstTurn() async throws {
        recorder.describe(timeout: wait.limit, secrets: plan.secretTexts)
        recorder.plan(plan.services.map { DeploymentRecorder.Step(.service, $0.spec.name) })
        try await recorder.takeTurn(wait)
        if undoes, wait.detach, recorder.view == nil {
            undoes = false
            engine.output.warning(
                "with --detach, a failure is not rolled back, as the managers keep no record of this deployment")
        }
        // Its record has the earlier attempt's changes, or else it has to undo all since that attempt's return point.
        if let number = recorder.view?.ReturnTo, memory == .revision(number) { isContinuation = false }
        scope.undoesOnlyOwn = undoes && recorder.view != nil && !isContinuation
        adoptRecord()
        try await removeWithdrawnRivals()
    }

    /// A deployment that takes over one that was left half done also judges and undoes that one's changes.
    mutating func adoptRecord() {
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
}

extension StackPlan {
    /// The contents of its secrets that a task might print.
    fileprivate var secretTexts: [String] {
        var texts = Array(storedSecrets.values)
        for case .created(_, let data, _) in secrets.map(\.source) {
            texts.append(String(decoding: data, as: UTF8.self))
        }
        return texts.flatMap { $0.split(whereSeparator: \.isNewline) }.map { String($0) }
            .filter { $0.utf8.count >= CommandLimits.maskedSecretBytes }
    }
}

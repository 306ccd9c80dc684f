import ClusterModel
import Deploying
import SwarmClient

/// A dependency that exposes no port is not awaited. If the edition removed it after a migration has come too early, each
/// further deployment would fail in the same way.
struct SlowDependencies {
    let steps: DeploymentPlan
    let stack: String
    let policy: DeploymentPolicy
    let engine: EngineClient

    /// Keeps a new stack if a dependency of the failed hook or set-up service begins to listen only after the failure.
    ///
    /// - Returns: the failure, with the remedy in that case.
    func keepStack(after event: DeploymentEvent, _ cause: CommandFailure, _ journal: inout DeploymentJournal) async
        -> CommandFailure
    {
        guard journal.rollsBack, policy.onFailure == nil, !journal.scope.isOfCommit, journal.baseline?.isEmpty == true,
            event.failureCause == .tasksFailed,
            let name = try? await lateListener(among: unawaitedDependencies(before: event))
        else { return cause }
        journal.rollsBack = false
        var failure = cause
        failure.message +=
            "\nNothing was rolled back, as \(name) began to listen only afterwards. "
            + "If you name its port under expose, a first deployment waits for it."
        return failure
    }

    /// Leaves out services with data, which outlast the rollback anyway.
    private func unawaitedDependencies(before event: DeploymentEvent) -> [String] {
        func step(_ name: String) -> PlannedService? { steps.services.first { $0.name == name } }
        var needs = step(event.subject)?.dependencies ?? []
        if event.kind == .dependencyFailed {
            needs = needs.filter { $0.condition == .completed }.flatMap { step($0.service)?.dependencies ?? [] }
        }
        return needs.filter { $0.condition == .started && step($0.service)?.spec?.task.writtenStores.isEmpty == true }
            .map(\.service)
    }

    /// Waits for one of the services that run and listen nowhere to open a port.
    private func lateListener(among names: [String]) async throws -> String? {
        let deadline =
            ContinuousClock.now + min(policy.wait.limit ?? WaitLimits.listenTimeout, WaitLimits.listenTimeout)
        var printer = ProgressPrinter(isQuiet: policy.wait.quiet, to: engine.output)
        defer { printer.end() }
        var (silent, isFirstLook) = (names, true)
        while !silent.isEmpty, ContinuousClock.now < deadline {
            let look = try await StackSnapshot(at: stack, engine)
            func ports(_ name: String) -> [UInt16]? { look.facts(ofService: name, [:])?.tasks.last?.listeningPorts }
            if !isFirstLook, let name = silent.first(where: { ports($0)?.isEmpty == false }) { return name }
            (silent, isFirstLook) = (silent.filter { ports($0) == [] }, false)
            guard let name = silent.first else { break }
            printer.show("The set-up has failed; waiting to see whether \(name) is still starting", problems: [])
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
        }
        return nil
    }
}

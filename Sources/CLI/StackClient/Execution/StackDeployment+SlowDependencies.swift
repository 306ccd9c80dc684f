import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// A dependency that exposes no port is not awaited. If the edition removed it after a migration has come too early, each
/// further deployment would fail in the same way.
extension StackDeployment {
    /// Keeps a new stack if a dependency of the failed hook or set-up service begins to listen only after the failure.
    ///
    /// - Returns: the error, with the remedy in that case.
    mutating func keepingSlowDependencies(after event: DeploymentEvent, _ error: any Error) async -> any Error {
        guard undoes, policy.onFailure == nil, !scope.isOfCommit, baseline?.isEmpty == true,
            event.failureCause == .tasksFailed, var failure = error as? CommandFailure,
            let name = try? await lateListener(among: unawaitedDependencies(before: event))
        else { return error }
        undoes = false
        failure.message +=
            "\nNothing was rolled back, as \(name) began to listen only afterwards. "
            + "If you name its port under expose, a first deployment waits for it."
        return failure
    }

    /// Leaves out services with data, which outlast the rollback anyway.
    private func unawaitedDependencies(before event: DeploymentEvent) -> [String] {
        func step(_ name: String) -> PlannedService? { execution.services.first { $0.name == name } }
        var needs = step(event.subject)?.dependencies ?? []
        if event.kind == .dependencyFailed {
            needs = needs.filter { $0.condition == .completed }.flatMap { step($0.service)?.dependencies ?? [] }
        }
        return needs.filter { $0.condition == .started && step($0.service)?.spec?.task.writtenStores.isEmpty == true }
            .map(\.service)
    }

    /// Waits for one of the services that run and listen nowhere to open a port.
    private func lateListener(among names: [String]) async throws -> String? {
        let deadline = ContinuousClock.now + min(wait.limit ?? WaitLimits.listenTimeout, WaitLimits.listenTimeout)
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        var (silent, isFirstLook) = (names, true)
        while !silent.isEmpty, ContinuousClock.now < deadline {
            let look = try await StackSnapshot(at: plan.name, engine)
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

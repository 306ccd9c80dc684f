import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Takes the stack's turn, without which a deployment does not write, and catches up with those that had it before.
struct StackTurn {
    let plan: StackPlan
    let wait: Waiting
    let engine: EngineClient
    let reporter: DeploymentReporter

    private var recorder: DeploymentRecorder { reporter.recorder }

    /// Announces the steps, and waits for the first turn.
    func take(_ journal: inout DeploymentJournal) async throws {
        recorder.describe(timeout: wait.limit, secrets: plan.secretTexts)
        recorder.plan(plan.services.map { DeploymentRecorder.Step(.service, $0.spec.name) })
        try await recorder.takeTurn(wait)
        journal.adopt(recorder.view)
        try await removeWithdrawnRivals()
    }

    /// Takes the turn back after a wait, and learns what other deployments have done meanwhile.
    func retake(_ objects: inout StackObjects, _ journal: inout DeploymentJournal) async throws {
        guard try await recorder.takeTurn(wait) else { return }
        let known = Set(objects.services.map(\.ID))
        let planned = Set(plan.services.map(\.spec.name))
        // A service that was added since is not this deployment's to prune.
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
            .filter { known.contains($0.ID) || planned.contains($0.Spec.Name ?? "") }
        journal.adopt(recorder.view)
        // The rollback returns to the stack as the first change finds it.
        if recorder.view?.ReturnTo == nil, journal.returnPoint != nil {
            journal.returnPoint = nil
            try await journal.saveReturnPoint(engine)
        }
    }

    /// Removes the services that a failed deployment has left, if the files give their ports or hosts to others, or
    /// have renamed them.
    private func removeWithdrawnRivals() async throws {
        let withdrawn = recorder.view?.Withdrawn ?? []
        for name in withdrawn where plan.service(named: name) == nil {
            let old: Docker.Service = try await engine.get(["services", name])
            let ports: [UInt16] = (old.Spec.EndpointSpec?.Ports ?? []).compactMap(\.PublishedPort).filter { $0 != 0 }
            let hosts = Set(((try? HTTPRoute.all(in: old.Spec.Labels ?? [:])) ?? []).flatMap(\.hosts))
            let volumes: Set<String> = old.Spec.TaskTemplate?.writableVolumes ?? []
            let isReplaced = plan.services.map(\.spec).contains { spec in
                if spec.ports.contains(where: { ports.contains($0.publishedPort) }) { return true }
                let routes: [HTTPRoute] = (try? HTTPRoute.all(in: spec.labels)) ?? []
                if !hosts.isDisjoint(with: routes.flatMap(\.hosts)) { return true }
                return !withdrawn.contains(spec.name)
                    && !volumes.isDisjoint(with: spec.task.writtenStores.map(\.source))
            }
            guard isReplaced else { continue }
            // This deployment's own rollback must not bring it back.
            try await EngineClient.$record.withValue(nil) { try await engine.removeKeepingHistory(service: old.ID) }
            reporter.say("Removing service \(name), which a failed deployment has left")
        }
    }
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

import ClusterModel
package import Compose
package import DockerSchema
import SwarmClient

/// Keeps two projects whose folders have the same name from deploying over each other.
///
/// A stack belongs to a folder while all of its services have that path in ``StackLabels/folder``. A deployment by name
/// moves the stack to its own folder, or drops the label if the folder has another name, as other clients do.
struct StackFolder {
    private static let optOut = ServiceSpec.manualUpdatesLabel

    private let plan: StackPlan
    private let ownServices: [Docker.Service]

    init(_ plan: StackPlan, _ objects: StackObjects) {
        (self.plan, ownServices) = (plan, objects.services(of: plan.name).filter { !$0.isPreDeploy })
    }

    /// - Throws: ``CommandFailure`` if the name is a folder's, and the stack does not belong to that folder.
    func check() throws {
        guard case .folder(let folder) = plan.nameSource else { return }
        let origins: [String?] = ownServices.labelled.map(\.namingFolder)
        guard origins.contains(where: { $0 != folder }) else { return }
        let others = origins.compactMap { $0 }.filter { $0 != folder }
        let way = origins.contains(where: { $0 == nil }) ? "by an explicit name" : "from \(others[0])"
        throw CommandFailure(
            "stack \(plan.name) exists and was last deployed \(way), so the files in \(folder) may be another project. "
                + "To update that stack with them, add its name to the command once: `swarmctl stack deploy -c FILE "
                + "\(plan.name)`. For a separate stack, add another name")
    }

    /// Records the folder of a deployment by name, and `x-auto-update: false`, in the services that it has not written.
    func record(
        _ requested: inout [String: RequestedSpec], _ wait: Waiting, _ engine: EngineClient,
        _ recorder: DeploymentRecorder
    ) async throws {
        let folder = plan.folder
        let moves = ownServices.labelled.contains { $0.namingFolder != folder }
        guard moves || ownServices.contains(where: changesOptOut) else { return }
        try await recorder.takeTurn(wait)
        // An update would resume a paused one, and restart tasks that have used up their attempts.
        for service in try await engine.services(ofStack: plan.name) where !service.isPaused && !service.isExhausted {
            let takesFolder = service.namingFolder != folder && service.takesLabel
            let takesOptOut = changesOptOut(service)
            guard takesFolder || takesOptOut else { continue }
            // The wait still has to notice a rollback, or another command's change.
            guard requested[service.ID]?.standing(of: service) ?? .requested == .requested else { continue }
            let written: RequestedSpec = try await engine.changeService(service) { service in
                var spec = service.Spec
                spec.Labels?[StackLabels.folder] = folder
                if takesOptOut { spec.Labels?[Self.optOut] = wanted(service)?.labels[Self.optOut] }
                let updated = try await engine.updateService(service, to: spec, printsWarnings: false)
                return RequestedSpec(spec, version: updated.Version)
            }
            if requested[service.ID] != nil { requested[service.ID] = written }
        }
    }

    private func wanted(_ service: Docker.Service) -> ServiceSpec? {
        plan.services.first { $0.spec.name == service.Spec.Name }?.spec
    }

    /// A job without a schedule needs no opt-out, and an update would run it.
    private func changesOptOut(_ service: Docker.Service) -> Bool {
        guard let spec = wanted(service), !spec.mode.isJob || spec.schedule != nil else { return false }
        return spec.labels[Self.optOut] != service.Spec.Labels?[Self.optOut]
    }
}

extension StackPlan {
    package var noteOnName: String? { nameSource.note(on: name) }

    mutating func labelFolder() {
        for index in services.indices { services[index].spec.labels[StackLabels.folder] = folder }
    }
}

extension StackNameSource {
    /// The message about a name that is not on the command line.
    package func note(on name: String) -> String? {
        switch self {
        case .argument: nil
        case .file: "Using stack name \(name), from name: in the compose file"
        case .variable: "Using stack name \(name), from COMPOSE_PROJECT_NAME"
        case .folder(let path): "Using stack name \(name), from the folder \(path)"
        }
    }
}

extension [Docker.Service] {
    /// The services whose label says where the stack belongs.
    fileprivate var labelled: [Docker.Service] { contains(where: \.takesLabel) ? filter(\.takesLabel) : self }
}

extension Docker.Service {
    fileprivate var namingFolder: String? { Spec.Labels?[StackLabels.folder] }

    /// Jobs and sleeping services keep their label, because an update would start them.
    fileprivate var takesLabel: Bool { !isJob && !isAsleep }

    package var isJob: Bool { Spec.Mode?.ReplicatedJob != nil || Spec.Mode?.GlobalJob != nil }
}

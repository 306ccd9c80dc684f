import ClusterModel
import Compose
import DockerSchema

/// Keeps two projects whose folders have the same name from deploying over each other.
///
/// A stack belongs to a folder while all of its services have that path in ``StackLabels/folder``. Any client that
/// deploys by name drops the label from the services it writes, and one service without it is enough.
extension StackDeployment {
    private var ownServices: [Docker.Service] { objects.services(of: plan.name).filter { !$0.isPreDeploy } }

    /// - Throws: ``CommandFailure`` if the name is a folder's, and the stack does not belong to that folder.
    func checkFolder() throws {
        guard let folder = plan.namingFolder else { return }
        let origins: [String?] = ownServices.map(\.namingFolder)
        guard origins.contains(where: { $0 != folder }) else { return }
        let others = origins.compactMap { $0 }.filter { $0 != folder }
        let way = origins.contains(where: { $0 == nil }) ? "by an explicit name" : "from \(others[0])"
        throw CommandFailure(
            "stack \(plan.name) exists and was last deployed \(way), so the files in \(folder) may be another project. "
                + "To update that stack with them, add its name to the command: `swarmctl stack deploy -c FILE "
                + "\(plan.name)`. For a separate stack, add another name")
    }

    /// Records a deployment by name that has written no service, by removing the label from one.
    ///
    /// Jobs and sleeping services keep it, because an update would start them.
    mutating func releaseFolder() async throws {
        let marked = ownServices
        guard plan.namingFolder == nil, !marked.isEmpty, marked.allSatisfy({ $0.namingFolder != nil }) else { return }
        let current = try await StackSnapshot(at: plan.name, engine).services.filter { !$0.isPreDeploy }
        let candidates = current.filter { requested[$0.ID] != nil && !$0.isJob && !$0.isAsleep }
        guard current.allSatisfy({ $0.namingFolder != nil }), let chosen = candidates.min(by: { $0.ID < $1.ID })
        else { return }
        try await remember()
        let engine = engine
        let written: RequestedSpec = try await engine.changeService(chosen) { service in
            var spec = service.Spec
            spec.Labels?[StackLabels.folder] = nil
            let updated = try await engine.updateService(service, to: spec, printsWarnings: false)
            return RequestedSpec(spec, version: updated.Version)
        }
        requested[chosen.ID] = written
    }
}

extension StackPlan {
    /// The folder that the stack is named after; nil for an explicit name.
    var namingFolder: String? {
        guard case .folder(let path) = nameSource else { return nil }
        return path
    }

    /// The message about a name that is not on the command line.
    var noteOnName: String? {
        switch nameSource {
        case .argument: nil
        case .file: "Using stack name \(name), from name: in the compose file"
        case .variable: "Using stack name \(name), from COMPOSE_PROJECT_NAME"
        case .folder(let path): "Using stack name \(name), from the folder \(path)"
        }
    }

    mutating func labelFolder() {
        let folder = namingFolder
        for index in services.indices { services[index].spec.labels[StackLabels.folder] = folder }
    }
}

extension Docker.Service {
    fileprivate var namingFolder: String? { Spec.Labels?[StackLabels.folder] }

    var isJob: Bool { Spec.Mode?.ReplicatedJob != nil || Spec.Mode?.GlobalJob != nil }
}

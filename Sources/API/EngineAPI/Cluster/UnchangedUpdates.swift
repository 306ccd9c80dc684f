import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

/// Updates by Docker's clients that change nothing, or not the image that their user meant to change.
extension EngineAPI {
    /// Stores that the service has had such an update. That is no change by the caller: it keeps the service's version
    /// and tasks, and concerns neither the stack's policy, nor its deployments, nor the audit log.
    func noteUnchanged(_ write: ServiceWrite, of id: ServiceID, at version: UInt64) async throws {
        guard write.sentForm != nil else { return }
        for attempt in 1...EngineLimits.writeAttempts {
            guard let former = try await managerTables().services[id], former.meta.specVersion == version else {
                return
            }
            let noted = write.noted(in: former, replacing: former.spec)
            if noted == former { return }
            do {
                _ = try await cluster.propose(
                    Transaction([.update(.service(noted), bySpec: false)], time: cluster.now()))
                return
            } catch let failure as Failure where failure.code == .conflict && attempt < EngineLimits.writeAttempts {
                continue
            }
        }
    }

    /// A warning if an update names the service's tag again without a digest, as `docker service update --image` does in
    /// Docker's CLI 29.5. Nodes that have the tag do not pull it again.
    func warningsOfBareTag(from old: ServiceSpec, to new: ServiceSpec) async -> [String] {
        let image = new.task.container.image
        let (before, after) = (TaggedImage(old.task.container.image), TaggedImage(image))
        guard after.digest == nil, after.name == before.name, !image.hasPrefix("sha256:"),
            before.digest != nil || old.isSameRevision(as: new)
        else { return [] }
        // A forced update does deploy an image that was built or loaded on the node.
        if old.task.forceUpdate != new.task.forceUpdate, let local = try? await images.inspect(image),
            local.digests.isEmpty
        {
            return []
        }
        return [
            "image \(image) was sent without a digest, so nodes that have this tag do not pull a newer image. To deploy "
                + "the registry's image, name its digest, or run \(Remedy.setImage(image, new.name))"
        ]
    }
}

extension Docker.Service {
    /// Docker makes the spec its own predecessor, and forgets an earlier rollback. Shepherd compares the two specs to
    /// learn whether its update has found a new image.
    mutating func showUnchangedUpdate(of service: ClusterModel.Service) {
        guard service.wasLastUpdateUnchanged else { return }
        PreviousSpec = Spec
        if service.update?.state == .rollbackCompleted { UpdateStatus = nil }
    }
}

import DockerSchema
package import SwarmClient

/// Keeps a renamed service from running next to its former self on the same volume, in rollbacks.
extension EngineClient {
    /// - Parameter number: nil for the revision that the managers choose.
    /// - Returns: nil if there is no such revision, which the rollback itself reports.
    func succession(
        ofStack name: String, returningTo number: UInt64?
    ) async throws -> (revision: Docker.Revision, volumes: VolumeSuccession)? {
        let history: [Docker.Revision]
        do {
            history = try await revisions(ofStack: name)
        } catch let failure as CommandFailure where failure.isMissing {
            return nil
        }
        let chosen = history.dropFirst().first { $0.RollbackTarget == true }
        let found = number == nil ? chosen : history.first(where: { $0.Number == number })
        guard let target = found else { return nil }
        let services = try await self.services(ofStack: name)
        return (target, VolumeSuccession(of: name, from: services, to: target.Services))
    }

    /// Refuses a rollback that would start a volume's new writer while the old one stops, and waits for old writers that
    /// are stopping already. It stops none itself: the stack would be left without them if the managers then refused
    /// the rollback.
    ///
    /// - Parameter allowsLoss: whether the rollback may stop a task that may be migrating a database.
    package func checkWriters(
        ofStack name: String, returningTo number: UInt64?, allowsLoss: Bool = false, _ wait: Waiting
    ) async throws {
        guard let back = try await succession(ofStack: name, returningTo: number) else { return }
        if !allowsLoss { try await checkMigrations(ofStack: name, returningTo: back.revision) }
        let conflicts = try await back.volumes.conflicts(self)
        for service in back.volumes.changedImages where conflicts.isEmpty {
            output.warning(
                "\(service) returns to another image, and its data stays as it is. If that image cannot read the data, "
                    + "deploy the present one again, or restore a backup")
        }
        if conflicts.isEmpty { return try await back.volumes.awaitFormerWriters(self, wait) }
        let lines = conflicts.map { conflict -> String in
            let former = conflict.formerName
            let problem =
                "service \(conflict.successor) would start while \(former) still writes to volume \(conflict.volume). "
            guard conflict.former.Spec.Mode?.Replicated != nil else {
                return problem + "Deploy the earlier files with --prune, which stops \(former) first"
            }
            return problem + "Run `swarmctl service scale \(former)=0`, then "
                + "`swarmctl stack rollback --to \(back.revision.Number) \(name)`"
        }
        throw CommandFailure("nothing was rolled back: " + lines.joined(separator: "\n"))
    }
}

extension VolumeSuccession.Handover {
    var loss: DeploymentLoss {
        DeploymentLoss(
            summary:
                "service \(successor) would write to volume \(volume) together with \(formerName), which is not in "
                + "the files or their active profiles, and two writers can destroy the data",
            remedy:
                "If \(successor) replaces \(formerName), run `swarmctl service rm \(formerName)`, add --prune, which "
                + "first removes all services that are not in the files",
            consent: .sharedVolumes)
    }
}

extension StackPreview {
    /// Notes on each new writer that it waits for the former one.
    mutating func note(_ conflicts: [VolumeSuccession.Handover]) {
        for conflict in conflicts {
            guard let index = services.firstIndex(where: { $0.name == conflict.successor }) else { continue }
            services[index].notes.append(
                "starts once \(conflict.formerName) has stopped writing to volume \(conflict.volume)")
        }
    }
}

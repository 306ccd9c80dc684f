package import DockerSchema
package import SwarmClient

/// The last line of a failed change, with the command that returns to what worked. Pure.
enum WayBack {
    /// - Parameters:
    ///   - history: newest first.
    ///   - before: the number of the revision at which the change began.
    ///   - services: the present ones.
    ///   - starts: those of a stack.
    ///   - kind: `stack` or `service`.
    /// - Returns: nil if there is nothing to return to, or nothing to undo.
    static func line(
        _ history: [Docker.Revision], before: UInt64, services: [Docker.Service] = [],
        starts: UnfinishedStarts? = nil, kind: String, name: String
    ) -> String? {
        let fit = history.filter { $0.Number <= before && ($0.Failed == nil || $0.RollbackTarget == true) }
        // Revisions from before 0.5.0 have no marks, but a paused service still has the spec that worked.
        let proven = services.filter { $0.UpdateStatus?.State == "paused" }.compactMap(\.PreviousSpec)
        let unmarked = fit.prefix { revision in
            revision.Failed == nil
                && revision.Services.contains { spec in
                    proven.contains { $0.Name == spec.Name && !$0.hasTasks(of: spec) }
                }
        }
        guard let present = history.first, history.contains(where: { $0.Failed == nil }),
            let working = fit.dropFirst(unmarked.count).first ?? fit.first,
            working.Number != present.Number, working.Services != present.Services
        else { return nil }
        // A paused update has already given its failed replicas back to the former version.
        let going: [Docker.Service] = services.filter { $0.UpdateStatus?.State != "paused" }
        let upgraded: [String] = VolumeSuccession(of: name, from: going, to: working.Services).changedImages
        let command = "To return to what worked before, run `swarmctl \(kind) rollback --to \(working.Number) \(name)`"
        if upgraded.isEmpty, let migrations = starts?.migrations(stoppedBy: working.Services), !migrations.isEmpty {
            return "\(UnfinishedStarts.caution(about: migrations)). Let it finish.\n"
                + "Only if it hangs, run `swarmctl stack rollback --allow-loss --to \(working.Number) \(name)`"
        }
        guard let caution = caution(about: upgraded) else { return command }
        // A single service has failed itself, so it may have no other way back.
        return kind == "stack"
            ? "\(caution) and keep that image. Correct any other fault, and try again" : "\(caution).\n\(command)"
    }

    /// The warning that precedes advice to roll back, if these services have a new image on their volumes.
    static func caution(about upgraded: [String]) -> String? {
        if upgraded.isEmpty { return nil }
        return "The new image of \(upgraded.joined(separator: ", ")) may convert its data, which a rollback could "
            + "damage. Let it finish its start"
    }
}

extension Docker.Service {
    /// The ``WayBack/caution(about:)`` for a return to its previous spec.
    package var rollbackCaution: String? {
        guard let former = PreviousSpec else { return nil }
        return WayBack.caution(about: VolumeSuccession(of: "", from: [self], to: [former]).changedImages)
    }
}

extension Docker.ServiceSpec {
    fileprivate func hasTasks(of other: Docker.ServiceSpec) -> Bool {
        var own = TaskTemplate
        own?.ForceUpdate = other.TaskTemplate?.ForceUpdate
        return own == other.TaskTemplate
    }
}

extension EngineClient {
    /// See ``WayBack/caution(about:)``.
    package func caution(aboutReturning stack: String, to number: UInt64) async -> String? {
        guard number > 0, let back = try? await succession(ofStack: stack, returningTo: number) else { return nil }
        return WayBack.caution(about: back.volumes.changedImages)
    }

    /// Appends the way back to the failure of a service's update, promotion or rollback.
    package func withWayBack(_ failure: CommandFailure, ofService id: String, _ requested: RequestedSpec?) async
        -> CommandFailure
    {
        guard let service = try? await get(["services", id], as: Docker.Service.self), !service.hasRolledBackByItself,
            let history = try? await revisions(ofService: id), let present = history.first
        else { return failure }
        // A forced update makes no revision.
        var former = requested?.former
        former?.TaskTemplate?.ForceUpdate = service.Spec.TaskTemplate?.ForceUpdate
        let before = former == service.Spec ? present.Number : history.dropFirst().first?.Number ?? 0
        var failure = failure
        if let line = WayBack.line(
            history, before: before, services: [service], kind: "service", name: service.Spec.Name ?? id)
        {
            failure.message += "\n" + line
        }
        return failure
    }
}

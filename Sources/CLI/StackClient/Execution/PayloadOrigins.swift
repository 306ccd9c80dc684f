import Access
import Compose
import DockerSchema
import SwarmClient

/// Tells the secrets and configs of deployments from those made by hand, which pruning spares. A deployment's object has
/// the hash of its content at the end of its name, which the daemon checks, or else in the label ``StackLabels/content``.
struct PayloadOrigins {
    let plan: StackPlan
    let engine: EngineClient

    /// The stack's objects that pruning removes; see ``StackObjects/unused(_:remembered:)``.
    ///
    /// - Throws: if the revisions cannot be fetched. Pruning must not continue then: a removed secret cannot be restored.
    func prunable(among objects: StackObjects) async throws -> [StackObjects.Unused] {
        let remembered = try await engine.rememberedSpecs(ofStack: plan.name)
        return try await withoutHandmade(objects.unused(plan, remembered: remembered), among: objects)
    }

    func withoutHandmade(_ candidates: [StackObjects.Unused], among objects: StackObjects) async throws
        -> [StackObjects.Unused]
    {
        var unused = candidates
        for kind in [StackObjects.PayloadKind.secrets, .configs] {
            let ids = Set(unused.filter { $0.kind == kind.rawValue }.map(\.id))
            let spared = Set(try await unproven(objects[kind].filter { ids.contains($0.ID) }, kind).map(\.ID))
            unused.removeAll { $0.kind == kind.rawValue && spared.contains($0.id) }
        }
        return unused
    }

    /// Labels the plan's objects whose names the daemon cannot check, because their hashes are salted.
    /// Earlier versions that 0.5.0 made get no label, because nothing tells them from objects made by hand.
    func record(in objects: inout StackObjects) async throws {
        for (kind, payloads) in [(StackObjects.PayloadKind.secrets, plan.secrets), (.configs, plan.configs)] {
            var names: Set<String> = []
            for payload in payloads { if case .created(_, _, true) = payload.source { names.insert(payload.name) } }
            let planned = objects[kind].filter {
                $0.Spec.Labels?[StackLabels.namespace] == plan.name && names.contains($0.Spec.Name ?? "")
            }
            for stored in try await unproven(planned, kind) { try await label(stored.ID, kind, &objects) }
        }
    }

    private func label(_ id: String, _ kind: StackObjects.PayloadKind, _ objects: inout StackObjects) async throws {
        do {
            let stored: Docker.Payload = try await engine.get([kind.rawValue, id])
            var spec = stored.Spec
            spec.Labels?[StackLabels.content] = VersionedName(stored.Spec.Name ?? "")?.version
            try await engine.send(
                "POST", [kind.rawValue, id, "update"], [("version", String(stored.Version.Index))], spec)
            if let index = objects[kind].firstIndex(where: { $0.ID == id }) { objects[kind][index].Spec = spec }
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            engine.output.warning(
                "\(kind.singular) \(id) was not labelled, so pruning may keep it: \(failure.message)")
        }
    }

    /// The objects for which nothing shows that a deployment has made them.
    private func unproven(_ payloads: [Docker.Payload], _ kind: StackObjects.PayloadKind) async throws
        -> [Docker.Payload]
    {
        let unlabelled = payloads.filter { $0.Spec.Labels?[StackLabels.content] == nil }
        guard unlabelled.contains(where: { VersionedName($0.Spec.Name ?? "") != nil }) else { return unlabelled }
        let query = try EngineClient.filters([EngineClient.stackFilter(plan.name), ("named-by-content", "true")])
        let proven = Set(try await engine.get([kind.rawValue], query, as: [Docker.Payload].self).map(\.ID))
        return unlabelled.filter { !proven.contains($0.ID) }
    }
}

extension Docker.Payload {
    /// Whether it has the planned labels, besides the one that only records its origin.
    func hasLabels(_ planned: [String: String]) -> Bool {
        var stored = Spec.Labels ?? [:]
        if planned[StackLabels.content] == nil { stored[StackLabels.content] = nil }
        return stored == planned
    }
}

package import ClusterModel
import Compose
package import DockerSchema
import Primitives
import SwarmClient

/// Creates a plan's networks, secrets and configs. It continues with those that a concurrent deployment of the stack has
/// created, which it meets if one of the two takes no turn, or has released it for a wait.
struct ObjectWriter {
    typealias Created = [StackObjects.Unused]

    let plan: StackPlan
    let engine: EngineClient
    let reporter: DeploymentReporter

    func write(_ objects: inout StackObjects, _ made: inout Created) async throws {
        for case .created(let spec) in plan.networks { try await write(spec, &objects, &made) }
        for secret in plan.secrets { try await write(secret, .secrets, &objects, &made) }
        for config in plan.configs { try await write(config, .configs, &objects, &made) }
    }

    private func write(_ spec: NetworkSpec, _ objects: inout StackObjects, _ made: inout Created) async throws {
        if objects.networks.contains(where: { $0.Name == spec.name }) { return try await keep(spec, &objects) }
        let id = try await create("networks", spec.name, as: .network, &objects, &made) {
            do {
                let request = Docker.NetworkCreate(stack: spec)
                let created: Docker.NetworkCreated = try await engine.post(["networks", "create"], [], request)
                if !created.Warning.isEmpty { engine.output.warning(created.Warning) }
                return created.Id
            } catch var failure as CommandFailure where failure.httpStatus != nil {
                if !failure.message.contains(spec.name) { failure.message = "network \(spec.name): \(failure.message)" }
                throw failure
            }
        }
        guard let id else { return try await keep(spec, &objects) }
        objects.networks.append(try await engine.get(["networks", id]))
    }

    /// Makes an existing network attachable if the files ask for that. Warns about other differences, which stay.
    private func keep(_ spec: NetworkSpec, _ objects: inout StackObjects) async throws {
        guard let index = objects.networks.firstIndex(where: { $0.Name == spec.name }) else { return }
        if StackObjects.opens(objects.networks[index], spec, of: plan) {
            do {
                try await engine.send("POST", ["networks", objects.networks[index].Id, "attachable"])
                objects.networks[index].Attachable = true
                reporter.say("Updating network \(spec.name): it is attachable now")
            } catch let failure as CommandFailure where failure.isForbidden {
                // The warning below names the difference.
            }
        }
        guard let difference = StackObjects.difference(objects.networks[index], spec, of: plan) else { return }
        engine.output.warning(
            "network \(spec.name) exists with another \(difference) and is not changed; to replace it, "
                + "give it another name in the file")
    }

    private func write(
        _ payload: PayloadPlan, _ kind: StackObjects.PayloadKind, _ objects: inout StackObjects, _ made: inout Created
    ) async throws {
        guard case .created(let labels, _, let isVersioned) = payload.source,
            let spec = Docker.PayloadSpec(stack: payload)
        else { return }
        guard let existing = objects[kind].first(where: { $0.Spec.Name == payload.name }) else {
            let id = try await create(
                kind.rawValue, payload.name, as: kind == .secrets ? .secret : .config, &objects, &made
            ) {
                try await engine.post([kind.rawValue, "create"], [], spec, as: Docker.Created.self).ID
            }
            guard let id else { return try await write(payload, kind, &objects, &made) }
            return objects[kind].append(try await engine.get([kind.rawValue, id]))
        }
        if existing.hasLabels(labels) { return }
        do {
            try await engine.send(
                "POST", [kind.rawValue, existing.ID, "update"], [("version", String(existing.Version.Index))], spec)
        } catch let failure as CommandFailure where failure.status == .refused && !isVersioned {
            throw CommandFailure(
                "\(payload.place): \(kind.singular) \(payload.name): \(failure.message); remove name: from the file, so that each "
                    + "content gets its own name")
        }
        if let index = objects[kind].firstIndex(where: { $0.ID == existing.ID }) {
            objects[kind][index].Spec.Labels = labels
        }
        reporter.say("Updating \(kind.singular) \(payload.name)")
    }

    /// - Parameter kind: see ``StackObjects/Unused/kind``.
    /// - Returns: the ID that the request returns; nil if another deployment has been faster, and `objects` has its own.
    private func create(
        _ kind: String, _ name: String, as step: DeploymentRecorder.Step.Kind, _ objects: inout StackObjects,
        _ made: inout Created, request: () async throws -> String
    ) async throws -> String? {
        let title = "\(kind.dropLast()) \(name)"
        reporter.notes.begin(title)
        reporter.recorder.mark(step, name, .running)
        do {
            let id = try await request()
            reporter.recorder.mark(step, name, .done)
            made.append(StackObjects.Unused(kind: kind, id: id, name: name))
            reporter.notes.finish(title)
            reporter.say("Creating \(title)")
            return id
        } catch let failure as CommandFailure where failure.httpStatus == 409 {
            try await objects.look(engine)
            let names: [String?] =
                StackObjects.PayloadKind(rawValue: kind).map { objects[$0].map(\.Spec.Name) }
                ?? objects.networks.map(\.Name)
            guard names.contains(name) else { throw failure }
            reporter.sayCreatedConcurrently(title, inStack: plan.name)
            reporter.recorder.mark(step, name, .unchanged)
            return nil
        }
    }
}

extension Docker.PayloadSpec {
    /// nil for an external secret or config.
    init?(stack payload: PayloadPlan) {
        guard case .created(let labels, let data, _) = payload.source else { return nil }
        self.init(
            Name: payload.name, Labels: labels, Data: DockerJSON.base64(data), isTemplate: payload.isTemplate)
    }
}

extension Docker.NetworkCreate {
    package init(stack spec: NetworkSpec) {
        self.init(Name: spec.name)
        Driver = "overlay"
        Labels = spec.labels
        Internal = spec.isInternal
        Attachable = spec.isAttachable
        Options = spec.driverOptions.filter { $0.key != NetworkSpec.ipv6Option }
        EnableIPv6 = spec.hasIPv6 ? true : nil
        var configs: [Docker.IPAMConfig] = []
        if let subnet = spec.subnet {
            configs.append(
                Docker.IPAMConfig(
                    Subnet: subnet.description, IPRange: spec.range?.description, Gateway: spec.gateway?.description,
                    AuxiliaryAddresses: spec.reserved.isEmpty ? nil : spec.reserved.mapValues(\.description)))
        }
        if let subnet = spec.ipv6Subnet { configs.append(Docker.IPAMConfig(Subnet: subnet.description)) }
        if !configs.isEmpty { IPAM = Docker.IPAM(Driver: "default", Config: configs) }
    }
}

package import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
package import StackClient
import SwarmClient

/// The output of `stack export`. Both formats find their omissions by comparing specs, not from a list of settings.
package struct ExportedStack {
    package var text: String
    package var notes: [String]

    package init(composeFileOf stack: String, _ objects: StackObjects, _ procedures: [ServiceProcedure] = []) throws {
        var plan: StackPlan?
        let source = try StackText(stack, objects, procedures: procedures) { plan = $0 }
        (text, notes) = (source.compose, source.notes)
        do {
            let file = ComposeFile(name: "compose.yml", bytes: Array(text.utf8))
            notes += try Self.omissions(of: try plan ?? ComposeLoader.load(standalone: file, stack: stack), objects)
        } catch {
            notes.append("The file cannot be deployed as it is: \(CommandFailure.text(of: error))")
        }
    }

    package init(
        manifestsOf stack: String, _ specs: [ServiceSpec], _ objects: StackObjects, exposedPorts: [String: UInt16]
    ) {
        let export = KubernetesExport(
            stack: stack, services: specs,
            in: KubernetesExport.Surroundings(
                networks: objects.networks, secrets: objects.secrets, configs: objects.configs,
                exposedPorts: exposedPorts))
        (text, notes) = (export.text, export.notes)
        for (service, rest) in export.remainders {
            notes += Self.differences(Docker.ServiceSpec(rest), from: KubernetesExport.converted, objects).map {
                "service \(service): no equivalent for \($0)"
            }
        }
    }

    private static func omissions(of plan: StackPlan, _ objects: StackObjects) throws -> [String] {
        var (plan, notes) = (plan, [String]())
        plan.labelDependencies()
        for service in plan.services {
            guard let existing = objects.service(named: service.spec.name) else { continue }
            let written = try objects.wanted(service, resolution: .always).spec(
                continuing: objects.present(existing).spec)
            notes += differences(existing.Spec, from: written, objects).map {
                "service \(service.spec.name): deploying the file changes \($0)"
            }
        }
        for case .created(let spec) in plan.networks where spec.subnet == nil {
            let subnets = objects.networks.first { $0.Name == spec.name }?.IPAM.Config?.compactMap(\.Subnet) ?? []
            if subnets.isEmpty { continue }
            notes.append("network \(spec.name): the file lacks its ipam (\(subnets.joined(separator: ", ")))")
        }
        for (kind, payloads) in [("secret", plan.secrets), ("config", plan.configs)] {
            notes += payloads.map { "\(kind) \($0.name): it is external, so the file lacks its content" }
        }
        return notes
    }

    /// The fields whose values the notes show. Others, such as labels and logging options, may contain passwords.
    private static let shownFields = [
        "configs.", "deploy.placement.", "deploy.restart_policy.", "deploy.update_config.", "networks.", "ports.",
        "secrets.", "user",
    ]

    private static func differences(
        _ spec: Docker.ServiceSpec, from other: ServiceSpec, _ objects: StackObjects
    ) -> [String] {
        let fields = SpecFields(spec, network: objects.networkName)
        return SpecFields(Docker.ServiceSpec(other), network: objects.networkName).changes(to: fields).map { change in
            if change.field.hasPrefix("volumes.") { return "the options of \(change.field)" }
            guard let value = change.new, shownFields.contains(where: { change.field.hasPrefix($0) }) else {
                return change.field
            }
            return "\(change.field) (\(value))"
        }
    }
}

import ArgumentParser
package import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
package import StackClient
import SwarmClient

struct StackExport: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Write a running stack as a compose file or as Kubernetes manifests",
        discussion: """
            Standard error names all that the output lacks. The output has the services' variables, but neither the \
            content of secrets nor the data of volumes.

            EXAMPLES
              swarmctl stack export shop > compose.yml
              swarmctl stack export --format kubernetes shop > shop.yaml
            """)

    enum Format: String, CaseIterable, ExpressibleByArgument {
        case compose
        case kubernetes
    }

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var stack: StackArgument
    @Option(help: "Format of the output") var format = Format.compose

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        let objects = try await engine.stackObjects()
        let services = objects.services(of: name).filter { !$0.isPreDeploy }
        guard !services.isEmpty else { throw CommandFailure("stack \(name) has no services") }
        let specs = try services.map { try ServiceSpec($0.Spec, resolving: objects.references) }
        let exported: ExportedStack
        switch format {
        case .compose:
            exported = try ExportedStack(composeFileOf: name, objects, try await engine.procedures(ofStack: name))
        case .kubernetes:
            let ports = try await Self.exposedPorts(of: specs, engine)
            exported = ExportedStack(manifestsOf: name, specs, objects, exposedPorts: ports)
        }
        Console.write(bytes: exported.text.utf8)
        for note in exported.notes + Self.unused(of: name, by: specs, objects) { Console.error("NOTE: " + note) }
    }

    /// Notes on the stack's networks, secrets and configs to which no task refers.
    private static func unused(of stack: String, by specs: [ServiceSpec], _ objects: StackObjects) -> [String] {
        var used: Set<String> = []
        for spec in specs {
            used.formUnion(spec.task.networks.map(\.network.description))
            used.formUnion(spec.task.container.secrets.map(\.id.description))
            used.formUnion(spec.task.container.configs.map(\.id.description))
        }
        var all = objects.networks.map { (id: $0.Id, subject: "network \($0.Name)", labels: $0.Labels) }
        for kind in [StackObjects.PayloadKind.secrets, .configs] {
            for payload in objects[kind] {
                all.append((payload.ID, "\(kind.singular) \(payload.Spec.Name ?? "")", payload.Spec.Labels ?? [:]))
            }
        }
        return all.filter { $0.labels[StackLabels.namespace] == stack && !used.contains($0.id) }
            .map { "\($0.subject): it is not exported, because no task uses it" }.sorted()
    }

    /// The ports of routes that name none, by service, as far as this node has the images.
    private static func exposedPorts(of specs: [ServiceSpec], _ engine: EngineClient) async throws -> [String: UInt16] {
        var found: [String: UInt16] = [:]
        for spec in specs where spec.task.httpPorts.contains(HTTPRoute.exposedPort) {
            do {
                let image = try await engine.get(["images", spec.task.container.image, "json"], as: Docker.Image.self)
                let ports = (image.Config.ExposedPorts ?? [:]).keys.compactMap {
                    UInt16($0.replacing("/tcp", with: ""))
                }
                if ports.count == 1 { found[spec.name] = ports[0] }
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                continue
            }
        }
        return found
    }
}

/// The output of `stack export`. Both formats find their omissions by comparing specs, not from a list of settings.
package struct ExportedStack {
    package var text: String
    package var notes: [String]

    package init(composeFileOf stack: String, _ objects: StackObjects, _ procedures: [ServiceProcedure] = []) throws {
        let source = try StackText(stack, objects, procedures: procedures)
        (text, notes) = (source.compose, source.notes)
        do {
            let file = ComposeFile(name: "compose.yml", bytes: Array(text.utf8))
            notes += try Self.omissions(of: try ComposeLoader.load(standalone: file, stack: stack), objects)
        } catch {
            notes.append("The file cannot be deployed as it is: \(CommandFailure.text(of: error))")
        }
    }

    init(manifestsOf stack: String, _ specs: [ServiceSpec], _ objects: StackObjects, exposedPorts: [String: UInt16]) {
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
            guard let existing = objects.services.first(where: { $0.Spec.Name == service.spec.name }) else { continue }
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

import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import Deploying
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct StackExport: ClusterCommand {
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

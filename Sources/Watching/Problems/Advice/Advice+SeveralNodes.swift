package import ClusterModel
package import ClusterState
import DockerSchema
import Primitives
import SettingParsers

/// Names the settings that work differently than on one machine with Docker.
extension Advice {
    /// SMTP and mail submission, whose servers may relay for their own subnets.
    private static let mailPorts: Set<UInt16> = [25, 465, 587]

    static func severalNodes(in tables: ClusterTables) -> [Advice] {
        tables.services.sorted.flatMap { severalNodes(for: $0.spec, in: tables) }
    }

    /// The warnings for a client that gives a service such a setting for the first time.
    package static func warnings(aboutNewSettingsOf spec: ServiceSpec, in tables: ClusterTables) -> [String] {
        func all(_ spec: ServiceSpec) -> [String] {
            let advice = severalNodes(for: spec, in: tables).filter {
                tables.cluster?.dismissedAdvice.contains($0.id) != true
            }
            var texts = advice.map { "\($0.summary): \($0.details.joined(separator: "; "))" }
            for path in spec.task.container.mounts.compactMap(\.boundPath) where DockerFolder.isOne(path) {
                texts.append(
                    "\(spec.name) finds none of the cluster's containers in \(path), which is empty on a node without "
                        + "Docker: let it read logs and statistics through the API")
            }
            return texts + (spec.task.logDriver?.ignoredOptions ?? []).map(\.text)
        }
        let known = tables.service(named: spec.name).map { all($0.spec) } ?? []
        return all(spec).filter { !known.contains($0) }
    }

    private static func severalNodes(for spec: ServiceSpec, in tables: ClusterTables) -> [Advice] {
        guard tables.nodes.count > 1, !spec.mode.isJob, spec.mode != .replicated(0) else { return [] }
        return [localSocket(of: spec), hiddenMailClients(of: spec)].compactMap { $0 }
    }

    private static func localSocket(of spec: ServiceSpec) -> Advice? {
        let names = spec.task.container.mounts.compactMap { $0.boundPath?.pathNames.last }
        // A service that asks for a manager is written for Swarm, and lists services instead of containers.
        let needsManager = spec.task.placement.constraints.contains {
            $0.key == .role && ($0.condition == .equal("manager") || $0.condition == .notEqual("worker"))
        }
        guard names.contains("docker.sock"), spec.mode != .global, !needsManager else { return nil }
        return Advice(
            kind: .localSocket, subject: spec.name,
            summary: "Service \(spec.name) sees only the containers of one node through docker.sock",
            details: [
                "run it on each node with `mode: global`, or keep it on one node with the services that it watches"
            ],
            stack: spec.stack)
    }

    private static func hiddenMailClients(of spec: ServiceSpec) -> Advice? {
        let port = spec.ports.first {
            $0.mode == .ingress && $0.protocol == .tcp
                && !mailPorts.isDisjoint(with: [$0.targetPort, $0.publishedPort])
                && $0.hostAddress?.hasPrefix("127.") != true && $0.hostAddress != "::1"
        }
        guard let port, !spec.keepsClientAddress else { return nil }
        return Advice(
            kind: .mailClients, subject: spec.name,
            summary: "Service \(spec.name) sees clients of its mail port \(port.targetPort) as neighbours if they come "
                + "through another node",
            details: [
                "a mail server that trusts its own subnets relays for them",
                "add `\(ClientAddress.label): \(ClientAddress.keep)` to deploy.labels, or publish the port with `mode: host`",
            ], stack: spec.stack)
    }
}

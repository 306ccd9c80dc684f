import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import HostCheck
import Operations
import Primitives
import SettingParsers
import SwarmClient

struct SecurityFinding: CheckFinding {
    enum Topic: String, CaseIterable { case ports, privileges, sockets, credentials, protections }

    var subject: Topic
    var severity = Finding.Severity.warning
    var message: String
    var remedy: String
}

/// A manager's answers, from which `check --security` derives its findings without further requests.
struct SecurityFacts {
    private static let viewingSocket = "/run/swarm/view/swarm.sock"

    var cluster: Docker.SwarmSpec
    var services: [Docker.Service]
    var users: [AccessJSON.User]
    var advice: [Docker.ClusterAdvice]
    var networks: [Docker.Network] = []
    /// The policies of the stacks that have deployers.
    var policies: [PolicyView] = []

    /// Returns the warnings, and then the notes.
    func findings() throws -> [SecurityFinding] {
        var all = advice.filter { $0.Kind == "open-port" }.map { item in
            SecurityFinding(
                subject: .ports, severity: item.Dismissed ? .note : .warning, message: item.Summary,
                remedy: item.Remedies.map { "\($0.Purpose): \($0.Command)" }.joined(separator: " ; "))
        }
        var specs: [ServiceSpec] = []
        for service in services.sorted(by: { $0.Spec.Name ?? "" < $1.Spec.Name ?? "" }) {
            let spec = try Self.spec(of: service)
            specs.append(spec)
            all += Self.ports(of: service, spec) + Self.privileges(of: spec) + Self.sockets(of: spec)
        }
        all += credentials + protections + containment(of: specs)
        return all.filter { $0.severity == .warning } + all.filter { $0.severity != .warning }
    }

    private static func spec(of service: Docker.Service) throws -> ServiceSpec {
        var spec = service.Spec
        spec.TaskTemplate?.ContainerSpec?.Secrets = nil
        spec.TaskTemplate?.ContainerSpec?.Configs = nil
        let references = References(
            network: { NetworkID($0) ?? NetworkID(value: 0) },
            secret: { Secret(id: SecretID(value: 0), name: $0, data: []) },
            config: { Config(id: ConfigID(value: 0), name: $0, data: []) })
        do { return try ServiceSpec(spec, resolving: references) } catch {
            throw CommandFailure(
                "cannot check the service \(spec.Name ?? service.ID): \(error.message). Use the manager's own swarmctl")
        }
    }

    /// A stack's service is changed in its file, because the next deployment would undo `service update`.
    static func remedy(for spec: ServiceSpec, _ change: String, options: [String]) -> String {
        if let stack = spec.stack { return "\(change): edit the compose file of \(stack), and deploy it" }
        if options.isEmpty { return "\(change): create the service again with that change" }
        return "\(change): " + (Remedy.updateService.words() + options + [spec.name]).shellLine
    }

    private static func ports(of service: Docker.Service, _ spec: ServiceSpec) -> [SecurityFinding] {
        let ports = (service.Endpoint.Ports ?? service.Spec.EndpointSpec?.Ports ?? []).filter { port in
            let address = HostBinding(port.HostIP)?.text ?? ""
            let isRestricted = spec.ports.contains {
                Int($0.targetPort) == Int(port.TargetPort ?? 0) && "\($0.protocol)" == port.portProtocol ?? "tcp"
                    && AllowedClients.of($0, in: spec.task.container.labels) != nil
            }
            return !isRestricted && address != "::1" && !address.hasPrefix("127.")
        }
        guard let first = ports.first else { return [] }
        let numbers = [first.PublishedPort, first.TargetPort].compactMap { $0 }.filter { $0 != 0 }.map { String($0) }
        let port = numbers.joined(separator: ":") + "/" + (first.portProtocol ?? "tcp")
        return [
            SecurityFinding(
                subject: .ports, severity: .note,
                message: "service \(spec.name) publishes \(PortText.texts(ports).joined(separator: ", "))",
                remedy: remedy(
                    for: spec, "Limit its clients with x-allow, or remove each port that only other services use",
                    options: ["--publish-rm", port]))
        ]
    }

    /// Finds the settings for which a deployer would need an exception that amounts to root.
    private static func privileges(of spec: ServiceSpec) -> [SecurityFinding] {
        Confinement(of: spec.stack ?? "", in: ClusterTables()).refusals(of: spec).compactMap { refusal in
            guard var lift = refusal.lift else { return nil }
            if lift.kind == .volumeDriver, lift.value.hasPrefix("bind:") {
                lift = Allowance(.bind, String(lift.value.dropFirst("bind:".count)))
            }
            guard let risk = lift.wayToRoot else { return nil }
            var (change, options) = ("Remove \(lift.value)", [String]())
            switch (lift.kind, HostSetting(rawValue: lift.value)) {
            // These give power to the spec's author, and none to its containers.
            case (.logDriver, _), (.volumeDriver, _), (.volume, _): return nil
            case (.bind, _):
                if lift.value.hasSuffix(".sock") || lift.value.hasSuffix(".sock:ro") { return nil }
                change = "Copy the files that it needs to a volume or below /srv, and mount those instead"
            case (.capability, _) where lift.value != "ALL": options = ["--cap-drop", lift.value]
            case (.network, _): (change, options) = ("Remove the network host", ["--network-rm", "host"])
            case (.setting, .privileged) where spec.task.container.host.isPrivileged: options = ["--no-privileged"]
            case (.setting, .pid), (.setting, .ipc): options = ["--\(lift.value)", "private"]
            default: break
            }
            return SecurityFinding(
                subject: .privileges, message: "\(refusal.subject): \(refusal.reason) (\(risk))",
                remedy: remedy(for: spec, change, options: options))
        }
    }

    private static func sockets(of spec: ServiceSpec) -> [SecurityFinding] {
        spec.task.container.mounts.compactMap { mount in
            guard case .bind(let path, _, _) = mount.source, path.hasSuffix(".sock"), !path.hasSuffix(viewingSocket)
            else { return nil }
            var finding = SecurityFinding(
                subject: .sockets, message: "service \(spec.name) mounts the socket \(path)",
                remedy: remedy(for: spec, "Remove the mount", options: ["--mount-rm", mount.target]))
            if path.hasSuffix("/docker.sock") || path.hasSuffix("/swarm.sock") {
                finding.message += ", which makes an unconfined task root on its node, even with :ro"
                finding.remedy = remedy(
                    for: spec, "If it only lists services, mount \(viewingSocket) instead",
                    options: ["--mount-add", "type=bind,source=\(viewingSocket),target=\(mount.target)"])
            }
            return finding
        }
    }

    private var credentials: [SecurityFinding] {
        let tokens = SecurityFinding(
            subject: .credentials, severity: .note,
            message: "join tokens that were printed without --expires stay valid until they are rotated",
            remedy: "Once your nodes have joined: swarmctl token worker --rotate && swarmctl token manager --rotate")
        return users.filter { $0.ExpiresAt == nil && (!$0.Keys.isEmpty || $0.InvitedUntil != nil) }.map { user in
            SecurityFinding(
                subject: .credentials, message: "the keys of the user \(user.Name) never expire",
                remedy: "Set an end, and extend it in time: swarmctl user update \(user.Name) --expires 90d")
        } + [tokens]
    }

    private var protections: [SecurityFinding] {
        var found: [SecurityFinding] = []
        func add(_ severity: Finding.Severity, _ message: String, _ purpose: String, _ option: String) {
            let remedy = "\(purpose): swarmctl update \(option) true"
            found.append(SecurityFinding(subject: .protections, severity: severity, message: message, remedy: remedy))
        }
        if !cluster.shownProtections.isolatesIngress {
            add(
                .warning, "tasks reach each other's unpublished ports in the network ingress", "Isolate them",
                "--isolate-ingress")
        }
        if !cluster.shownProtections.usesAppArmor {
            add(.warning, "containers start without the default AppArmor profile", "Give it to new ones", "--apparmor")
        }
        if cluster.EncryptionConfig?.AutoLockManagers != true {
            add(
                .note, "the managers are not locked, so a copy of their disks reveals all secrets",
                "If you can enter a key after each restart of a manager", "--autolock")
        }
        return found
    }
}

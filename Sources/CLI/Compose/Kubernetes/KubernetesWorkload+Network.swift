import ClusterModel
import DockerSchema
import Primitives

extension KubernetesWorkload {
    private mutating func addService(_ name: String, _ members: ManifestValue.Members) {
        let body = ManifestValue([("selector", podLabels)] + members)
        objects.add("Service", "v1", name: name, [("spec", body)])
    }

    /// Adds Services for the name and the aliases. They are headless, because a cluster IP forwards only the ports that
    /// it lists, and a spec does not say on which ports its tasks listen.
    mutating func takeNames() {
        var names = spec.mode.isJob ? [] : [name]
        for use in exchange(&rest.task.networks, with: []) {
            var left = use
            left.aliases = use.aliases.filter { alias in
                if alias == objects.short(spec.name) || names.contains(alias) { return false }
                guard objects.services.claim(alias) else { return true }
                names.append(alias)
                return false
            }
            if left != NetworkAttachmentSpec(network: use.network) { rest.task.networks.append(left) }
            if let predefined = PredefinedNetwork(use.network) {
                let mode = spec.task.networkOwner.map { "service:\($0): put both into one pod" } ?? predefined.rawValue
                if predefined != .host { note("no equivalent for network_mode \(mode)") }
            } else {
                let network = objects.surroundings.networks.first { $0.Id == use.network.description }
                objects.note(
                    "network \(network?.Name ?? use.network.description): no equivalent for it and its settings: all "
                        + "pods reach each other" + (network?.Internal == true ? " and the outside" : ""))
            }
        }
        for name in names { addService(name, [("clusterIP", "None")]) }
    }

    private static func isWritten(_ port: PortConfig) -> Bool {
        var plain = PortConfig(targetPort: port.targetPort)
        (plain.protocol, plain.publishedPort) = (port.protocol, port.publishedPort)
        (plain.mode, plain.hostAddress) = (port.mode, port.hostAddress)
        return port == plain && port.publishedPort != 0
    }

    mutating func takeHostPorts() -> ManifestValue? {
        let sharesPorts = usesHostNetwork
        let ports = rest.ports.filter {
            $0.mode == .host && $0.publishedPort != 0 && (!sharesPorts || $0.publishedPort == $0.targetPort)
        }
        rest.ports.removeAll { ports.contains($0) && Self.isWritten($0) }
        return .list(
            ports.map { port -> ManifestValue in
                [
                    "containerPort": .number(port.targetPort), "hostPort": .number(port.publishedPort),
                    "hostIP": port.hostAddress.map { .text($0) }, "protocol": .text("\(port.protocol)".uppercased()),
                ]
            })
    }

    /// A port that is bound to one address stays in the remainder, because a load balancer would open it to all.
    mutating func takePublishedPorts() {
        let ports = rest.ports.filter { $0.mode == .ingress && $0.hostAddress == nil }
        rest.ports.removeAll { ports.contains($0) && Self.isWritten($0) }
        var names: Set<String> = []
        let items = ports.compactMap { port -> ManifestValue? in
            let number = port.publishedPort == 0 ? port.targetPort : port.publishedPort
            let name = "\(port.protocol)-\(number)"
            guard names.insert(name).inserted else {
                if !rest.ports.contains(port) { rest.ports.append(port) }
                return nil
            }
            return .map([
                ("name", .text(name)), ("port", .number(number)), ("targetPort", .number(port.targetPort)),
                ("protocol", .text("\(port.protocol)".uppercased())),
            ])
        }
        guard !items.isEmpty else { return }
        let service = objects.services.unused(like: name + "-published")
        addService(service, [("type", "LoadBalancer"), ("ports", .items(items))])
    }

    // MARK: Routes

    mutating func take(_ route: HTTPRoute) {
        let hosts = route.hosts.map(\.description)
        let missing = "no Ingress for \(hosts.map { $0 + route.path }.joined(separator: ", "))"
        guard objects.protectedHosts.isDisjoint(with: route.hosts) else {
            return note("\(missing): it would serve the host without its login")
        }
        guard hosts.allSatisfy({ $0.contains(where: \.isLetter) }) else {
            return note("\(missing): a host must be a name")
        }
        guard let port = route.port == HTTPRoute.exposedPort ? objects.surroundings.exposedPorts[spec.name] : route.port
        else { return note("\(missing): this node cannot tell the image's port, so add port to x-http") }
        for key in [nil, HTTPRoute.Key.path, .port, .certificate, .compress] {
            rest.labels[HTTPRoute.label(key, ofRoute: route.number)] = nil
        }
        let service = objects.services.unused(like: name + "-http")
        addService(service, [("ports", .items([["name": "http", "port": .number(port)]]))])
        let backend: ManifestValue = ["service": ["name": .text(service), "port": ["number": .number(port)]]]
        let path: ManifestValue = [
            "path": .text(route.path.isEmpty ? "/" : route.path), "pathType": "Prefix", "backend": backend,
        ]
        let rules = hosts.map { host -> ManifestValue in ["host": .text(host), "http": ["paths": .items([path])]] }
        var tls: [ManifestValue] = []
        for host in route.certificate == .none ? [] : hosts {
            let secret = objects.secrets.name(for: "tls " + host)
            objects.note("certificate of \(host): kubectl create secret tls \(secret) --cert=FILE --key=FILE")
            tls.append(["hosts": .texts([host]), "secretName": .text(secret)])
        }
        objects.add(
            "Ingress", "networking.k8s.io/v1", name: service, [("spec", ["tls": .list(tls), "rules": .items(rules)])])
    }
}

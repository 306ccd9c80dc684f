import ClusterModel

extension ServiceReader {
    /// The TCP ports of `expose`. As in Docker's stacks, no value of this key is an error.
    mutating func exposedPorts() -> Set<UInt16> {
        guard let field = service.written("expose") else { return [] }
        let items = (try? field.itemsOrSelf()) ?? [field]
        for item in items {
            let text = (item.element.text ?? "").lowercased().replacing("/udp", with: "").replacing("/sctp", with: "")
            guard ExposedPorts.tcp(among: [text]).isEmpty else { continue }
            stack.diagnostics.warn(
                "\(item.path) is ignored: write a port of the container, such as 80, 53/udp or 8000-8010",
                at: item.place, cause: .hint)
        }
        return ExposedPorts.tcp(among: items.compactMap(\.element.text))
    }

    /// Gives the mode `host` to a port that is published at several addresses, which the ingress network cannot do.
    private mutating func separated(_ ports: [PortConfig], in list: Field) -> [PortConfig] {
        let groups = Dictionary(grouping: ports) { "\($0.publishedPort)/\($0.protocol)" }
        return ports.map { port in
            let count = groups["\(port.publishedPort)/\(port.protocol)"]?.count ?? 0
            guard port.mode == .ingress, port.publishedPort != 0, count > 1 else { return port }
            stack.diagnostics.warn(
                "\(list.path): a port with several addresses gets mode: host, so only nodes with a task answer there",
                at: list.keyPlace, cause: .hint)
            var local = port
            local.mode = .host
            return local
        }
    }

    /// The published ports, ordered by target.
    mutating func ports(_ list: Field) throws(ComposeError) -> [PortConfig] {
        var found = PortSet()
        for item in try list.items() {
            if item.element.isMap {
                for field in try item.members() where !field.element.isNull && !PortNotation.keys.contains(field.key) {
                    stack.diagnostics.unsupported(field)
                }
            }
            for port in try PortNotation.ports(item) where !found.contains(port) {
                guard !found.collides(with: port) else {
                    throw item.error("publishes \(port.publishedPort)/\(port.protocol) a second time")
                }
                found.insert(port)
                guard found.ports.count <= ComposeLimits.servicePorts else {
                    throw item.error(
                        "exceeds the limit of \(ComposeLimits.servicePorts) ports per service: for so many, use network_mode: host"
                    )
                }
            }
        }
        return separated(found.ports, in: list).sorted { first, second in
            (first.targetPort, first.publishedPort, first.protocol.rawValue, first.hostAddress ?? "")
                < (second.targetPort, second.publishedPort, second.protocol.rawValue, second.hostAddress ?? "")
        }
    }
}

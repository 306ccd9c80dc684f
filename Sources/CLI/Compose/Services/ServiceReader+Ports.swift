import ClusterModel

extension ServiceReader {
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
                    throw item.error("exceeds the limit of \(ComposeLimits.servicePorts) ports per service")
                }
            }
        }
        return found.ports.sorted { first, second in
            (first.targetPort, first.publishedPort, first.protocol.rawValue, first.hostAddress ?? "")
                < (second.targetPort, second.publishedPort, second.protocol.rawValue, second.hostAddress ?? "")
        }
    }
}

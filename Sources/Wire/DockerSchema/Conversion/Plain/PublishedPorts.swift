public import ClusterModel
public import Primitives

/// A plain container's port that is published on the node.
public struct PublishedPort: Hashable, Sendable {
    public var kind: PortProtocol
    /// The port in the container.
    public var target: UInt16
    /// The host address to bind.
    public var binding: HostBinding
    /// The host ports to choose from; nil means any free port.
    public var choice: ClosedRange<UInt16>?

    /// As Docker writes it: `80/tcp`.
    public var name: String { "\(target)/\(kind.dockerName)" }
}

extension Docker.ContainerCreate {
    /// The ports that `-p` and `-P` request, sorted by container port.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, quoting what is wrong.
    public func publishedPorts() throws(Failure) -> [PublishedPort] {
        var ports: [PublishedPort] = []
        let bindings = HostConfig?.PortBindings ?? [:]
        for (name, wishes) in bindings {
            let (target, kind) = try Docker.port(name)
            let wishes = wishes ?? []
            for wish in wishes.isEmpty ? [Docker.PortBinding()] : wishes {
                ports.append(
                    PublishedPort(
                        kind: kind, target: target, binding: try Docker.hostBinding(wish.HostIp ?? "", name),
                        choice: try Docker.hostPorts(wish.HostPort ?? "", name)))
            }
        }
        if HostConfig?.PublishAllPorts == true {
            let known = Set(ports.map(\.name))
            for name in (config.ExposedPorts ?? [:]).keys {
                let (target, kind) = try Docker.port(name)
                let port = PublishedPort(kind: kind, target: target, binding: .everywhere, choice: nil)
                if !known.contains(port.name) { ports.append(port) }
            }
        }
        func rank(_ port: PublishedPort) -> (UInt16, UInt8, HostBinding, UInt16) {
            (port.target, port.kind.rawValue, port.binding, port.choice?.lowerBound ?? 0)
        }
        return ports.sorted { rank($0) < rank($1) }
    }
}

extension PublishedPort {
    /// For a node without IPv6: a binding to all IPv6 addresses becomes one to all IPv4 addresses.
    public var withoutIPv6: PublishedPort {
        var port = self
        if port.binding == .allIPv6 { port.binding = .allIPv4 }
        return port
    }
}

extension Docker {
    fileprivate static func port(_ text: String) throws(Failure) -> (UInt16, PortProtocol) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard (1...2).contains(parts.count), let port = UInt16(parts[0]), port > 0 else {
            throw Failure(.invalidArgument, "invalid port specification: \"\(text)\": use one such as 80/tcp")
        }
        let kind = parts.count == 2 ? parts[1].lowercased() : nil
        return (port, try PortProtocol(dockerName: kind, default: .tcp, field: "the protocol of port \(text)"))
    }

    fileprivate static func hostBinding(_ text: String, _ port: String) throws(Failure) -> HostBinding {
        guard let binding = HostBinding(text) else {
            throw Failure(.invalidArgument, "port \(port): \"\(text)\" is not an IP address of this node")
        }
        return binding
    }

    fileprivate static func hostPorts(_ text: String, _ port: String) throws(Failure) -> ClosedRange<UInt16>? {
        if ["", "0"].contains(text) { return nil }
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { UInt16($0) }
        guard (1...2).contains(ends.count), let first = ends[0], let last = ends[ends.count - 1], 0 < first,
            first <= last
        else { throw Failure(.invalidArgument, "port \(port): invalid host port \"\(text)\"") }
        return first...last
    }
}

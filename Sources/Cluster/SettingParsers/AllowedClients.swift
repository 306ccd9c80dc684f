public import ClusterModel
public import Primitives

/// The clients that reach a published port, in container labels such as `swarm.allow.5432` and `swarm.allow.53/udp`.
///
/// The labels name the container's port, so they also hold for a published number that the cluster chooses.
public enum AllowedClients {
    public static let labelPrefix = OwnLabel.allow.keyPrefix
    /// The value that ends a restriction with every client.
    public static let everyone = EgressRule.Reach.everything.rawValue

    public static func label(of port: PortConfig) -> String {
        "\(labelPrefix)\(port.targetPort)" + (port.protocol == .tcp ? "" : "/\(port.protocol)")
    }

    /// Nil if the port is open to all. A label that cannot be read admits no client.
    public static func of(_ port: PortConfig, in labels: [String: String]) -> [AddressBlock]? {
        guard !labels.isEmpty, let text = labels[label(of: port)], text != everyone else { return nil }
        return (try? AddressBlock.list(text)) ?? []
    }
}

extension ContainerSpec {
    /// Whether the label is an ``EgressRule`` or a list of ``AllowedClients`` that restricts anything.
    public static func isGuard(_ label: (key: String, value: String)) -> Bool {
        (label.key == EgressRule.label || label.key.hasPrefix(AllowedClients.labelPrefix))
            && label.value != AllowedClients.everyone
    }

    public var hasGuards: Bool { labels.contains(where: Self.isGuard) }

    /// Refuses guards that cannot be read, or that would have no effect.
    ///
    /// - Parameters:
    ///   - ports: the published ports. A list may outlive its port, and hooks and previews have no ports at all.
    ///   - former: the labels before an update.
    ///   - bypass: a network of the container whose traffic does not pass its rules, such as `the network host`.
    public func checkGuards(ports: [PortConfig], former: [String: String] = [:], bypass: String?) throws(Failure) {
        for (name, text) in labels.filter(Self.isGuard).sorted(by: { $0.key < $1.key }) {
            let isEgress = name == EgressRule.label
            let subject = "\(isEgress ? "x-egress" : "x-allow") (the container label \(name))"
            do throws(Failure) {
                if isEgress { _ = try EgressRule(parsing: text) } else { _ = try AddressBlock.list(text) }
            } catch { throw Failure(.invalidArgument, "\(subject): \(error.message)") }
            if let bypass {
                throw Failure(
                    .invalidArgument,
                    "\(subject) cannot be enforced in \(bypass): use an overlay or bridge network, or the value any")
            }
            if isEgress || former[name] != nil { continue }
            let known = ports.map(AllowedClients.label)
            guard let example = known.first, !known.contains(name) else { continue }
            throw Failure(.invalidArgument, "\(subject) is not for the target of a published port, as \(example) is")
        }
    }
}

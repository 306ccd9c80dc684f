/// The TCP ports of an image's `EXPOSE` or a file's `expose`.
public enum ExposedPorts {
    /// The service's label with the file's ports. Only services that a hook or set-up service depends on have it.
    public static let label = OwnLabel.exposedPorts.name

    /// - Parameter entries: such as `80`, `80/tcp` or `8000-8010`. Others are skipped.
    public static func tcp(among entries: [String]) -> Set<UInt16> {
        var ports: Set<UInt16> = []
        for entry in entries {
            let text = entry.hasSuffix("/tcp") ? entry.dropLast(4) : entry[...]
            let ends: [UInt16?] = text.split(separator: "-").map { UInt16($0) }
            guard let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last else { continue }
            ports.formUnion((first...last).prefix(ModelLimits.listeningPorts))
        }
        return ports
    }

    /// The lowest ports, as the label and ``TaskCause/portUnopened`` list them.
    public static func text(of ports: Set<UInt16>) -> String {
        ports.sorted().prefix(ModelLimits.listeningPorts).map(\.description).joined(separator: ",")
    }

    public static func ports(in text: String?) -> Set<UInt16> {
        Set((text ?? "").split(separator: ",").compactMap { UInt16($0) })
    }
}

extension ClusterTask {
    /// The ports at which its program listens, or did before its end; nil if that is unknown, as in the host's network.
    public var measuredPorts: [UInt16]? {
        guard let ports = status.container?.listeningPorts else { return nil }
        let isMeasured = !isOfJob && !networks.isEmpty && (status.state == .starting || status.state == .running)
        return isMeasured || !ports.isEmpty ? ports : nil
    }
}

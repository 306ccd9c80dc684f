package import DockerSchema
import SwarmClient

/// A container's `--publish` and `--expose`.
package enum PublishFlag {
    package struct Port: Hashable {
        /// `80/tcp`.
        package var port: String
        package var binding: Docker.PortBinding
    }

    /// `[ADDRESS:][HOST]:TARGET[/PROTOCOL]`, `TARGET`, with ranges, or `target=80,published=8080,…` as services take it.
    ///
    /// A range of host ports for a single target means any free port in the range.
    package static func parse(_ text: String) throws -> [Port] {
        if text.contains("=") {
            let port = try PortFlag.long(text)
            let published = port.PublishedPort.map { String($0) } ?? ""
            return [
                Port(
                    port: "\(port.TargetPort ?? 0)/\(try named(port.portProtocol, text))",
                    binding: Docker.PortBinding(HostIp: port.HostIP ?? "", HostPort: published))
            ]
        }
        let (ports, networkProtocol) = try halves(text, of: "publish")
        var parts = ports.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let targets = try PortFlag.range(parts.popLast() ?? "", text)
        let host = parts.popLast() ?? ""
        let address = try address(parts.joined(separator: ":"), text)
        let published = host.isEmpty ? [] : try PortFlag.range(host, text)
        guard published.isEmpty || targets.count == 1 || published.count == targets.count else {
            throw CommandFailure("publish \"\(text)\": the port ranges must have the same length")
        }
        return targets.enumerated().map { index, target in
            let hostPort = published.isEmpty ? "" : targets.count == 1 ? host : String(published[index])
            return Port(
                port: "\(target)/\(networkProtocol)", binding: Docker.PortBinding(HostIp: address, HostPort: hostPort))
        }
    }

    /// `80`, `80-82` or `53/udp`.
    package static func exposed(_ text: String) throws -> [String] {
        let (ports, networkProtocol) = try halves(text, of: "expose")
        guard !ports.contains(":") else {
            throw CommandFailure(
                "expose \"\(text)\" is not PORT[-PORT][/PROTOCOL]; use --publish for ports of the host")
        }
        return try PortFlag.range(ports, text, of: "expose").map { "\($0)/\(networkProtocol)" }
    }

    private static func halves(_ text: String, of option: String) throws -> (ports: String, protocol: String) {
        let halves = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return (halves[0], try named(halves.count > 1 ? halves[1] : nil, text, of: option))
    }

    private static func named(_ text: String?, _ whole: String, of option: String = "publish") throws -> String {
        let name = (text ?? "").isEmpty ? "tcp" : (text ?? "").lowercased()
        guard ["tcp", "udp", "sctp"].contains(name) else {
            throw CommandFailure("\(option) \"\(whole)\": \"\(name)\" is not tcp, udp or sctp")
        }
        return name
    }

    /// `127.0.0.1`, `[::1]` or nothing.
    static func address(_ text: String, _ whole: String) throws -> String {
        let bare = text.hasPrefix("[") && text.hasSuffix("]") ? String(text.dropFirst().dropLast()) : text
        guard bare.isEmpty || AddressText.isValid(bare) else {
            throw CommandFailure("publish \"\(whole)\": \"\(text)\" is not an address")
        }
        return bare
    }
}

import ClusterModel
package import DockerSchema
import Operations
import SwarmClient

/// `--publish`: `8080:80`, `8080:80/udp`, `80`, `8000-8002:80-82`, `127.0.0.1:8080:80`, or
/// `published=8080,target=80,protocol=tcp,mode=host`.
package enum PortFlag {
    package static func parse(_ text: String) throws -> [Docker.PortConfig] {
        text.contains("=") ? [try long(text)] : try short(text)
    }

    package static func long(_ text: String) throws -> Docker.PortConfig {
        var port = Docker.PortConfig(portProtocol: "tcp", PublishMode: "ingress")
        for (key, value) in try FlagValue.fields(text) {
            switch key {
            case "target": port.TargetPort = try number(value, text)
            case "published": port.PublishedPort = try number(value, text)
            case "protocol": port.portProtocol = value
            case "mode": port.PublishMode = value
            case "name": port.Name = value
            case "host_ip", "host-ip": port.HostIP = value
            default: throw CommandFailure("publish \"\(text)\": \"\(key)\" is not known")
            }
        }
        guard port.TargetPort != nil else { throw CommandFailure("publish \"\(text)\": target is missing") }
        return port
    }

    /// Returns the indexes of the ports that `--publish-rm` selects. `8080:80` is one port. `80` is all ports with
    /// target 80 or, if there are none, the one published as 80.
    ///
    /// - Parameter ports: the service's ports, including the allocated numbers.
    /// - Throws: ``CommandFailure`` for a port that the service does not publish.
    package static func places(of text: String, in ports: [Docker.PortConfig]) throws -> [Int] {
        try parse(text).flatMap { removed in
            func places(_ isMeant: (Docker.PortConfig) -> Bool) -> [Int] {
                ports.indices.filter { index in
                    let port = ports[index]
                    return port.portProtocol == removed.portProtocol && isMeant(port)
                        && (removed.HostIP == nil || port.HostIP == removed.HostIP)
                }
            }
            var found = places {
                $0.TargetPort == removed.TargetPort
                    && (removed.PublishedPort == nil || $0.PublishedPort == removed.PublishedPort)
            }
            if found.isEmpty, removed.PublishedPort == nil { found = places { $0.PublishedPort == removed.TargetPort } }
            guard found.isEmpty else { return found }
            let known = ports.isEmpty ? "none" : PortText.texts(ports).joined(separator: ", ")
            throw CommandFailure("--publish-rm \(text): the service does not publish this port; its ports: \(known)")
        }
    }

    private static func short(_ text: String) throws -> [Docker.PortConfig] {
        let halves = text.split(separator: "/", maxSplits: 1).map(String.init)
        var parts = (halves.first ?? "").split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let targets = try range(parts.popLast() ?? "", text)
        let host = parts.popLast() ?? ""
        let published = host.isEmpty ? [] : try range(host, text)
        // An IPv6 address contains colons itself.
        let address = parts.isEmpty ? nil : try PublishFlag.address(parts.joined(separator: ":"), text)
        guard published.isEmpty || published.count == targets.count else {
            throw CommandFailure("publish \"\(text)\": the ranges differ in length")
        }
        return targets.enumerated().map { index, target in
            var port = Docker.PortConfig(
                TargetPort: target, PublishedPort: published.isEmpty ? nil : published[index],
                portProtocol: halves.count > 1 ? halves[1] : "tcp", PublishMode: "ingress")
            if let address {
                // A specific address can only be bound on the machine that has it.
                port.HostIP = address
                port.PublishMode = "host"
            }
            return port
        }
    }

    /// - Parameter option: the option's name, for messages.
    static func range(_ text: String, _ whole: String, of option: String = "publish") throws -> [UInt16] {
        let ends = try text.split(separator: "-", maxSplits: 1).map { try number(String($0), whole, of: option) }
        guard let first = ends.first, let last = ends.last, first <= last else {
            throw CommandFailure("\(option) \"\(whole)\": \"\(text)\" is not a port")
        }
        return Array(first...last)
    }

    private static func number(_ text: String, _ whole: String, of option: String = "publish") throws -> UInt16 {
        guard let port = UInt16(text), port > 0 else {
            throw CommandFailure("\(option) \"\(whole)\": \"\(text)\" is not a port")
        }
        return port
    }
}

extension Docker.PortConfig {
    /// Whether adding this port replaces the other: same published number and protocol, on overlapping addresses.
    package func replaces(_ other: Docker.PortConfig) -> Bool {
        guard let number = PublishedPort, number == other.PublishedPort, portProtocol == other.portProtocol else {
            return false
        }
        func binding(_ port: Docker.PortConfig) -> HostBinding {
            port.HostIP.flatMap { HostBinding($0) } ?? .everywhere
        }
        return binding(self).overlaps(binding(other))
    }
}

package import DockerSchema
import SwarmClient

/// Formats a container's ports: `0.0.0.0:8080->80/tcp, 90-92/udp`.
package enum PublishedPortText {
    package static func text(_ ports: [Docker.Port]) -> String {
        let sorted = ports.sorted { a, b in
            (a.PrivatePort, a.IP ?? "", a.PublicPort ?? 0, a.portType)
                < (b.PrivatePort, b.IP ?? "", b.PublicPort ?? 0, b.portType)
        }
        var ranges: [(address: String, kind: String, ports: ClosedRange<UInt16>)] = []
        var others: [String] = []
        for port in sorted {
            let (address, kind) = (port.IP ?? "", port.portType)
            if !address.isEmpty, let published = port.PublicPort, published != port.PrivatePort {
                others.append("\(host(address)):\(published)->\(port.PrivatePort)/\(kind)")
                continue
            }
            let last = ranges.lastIndex { $0.address == address && $0.kind == kind }
            if let last, ranges[last].ports.upperBound < port.PrivatePort,
                ranges[last].ports.upperBound + 1 == port.PrivatePort
            {
                ranges[last].ports = ranges[last].ports.lowerBound...port.PrivatePort
            } else {
                ranges.append((address, kind, port.PrivatePort...port.PrivatePort))
            }
        }
        let texts = ranges.map { range in
            let (first, last) = (range.ports.lowerBound, range.ports.upperBound)
            let ports = first == last ? "\(first)" : "\(first)-\(last)"
            return (range.address.isEmpty ? "" : "\(host(range.address)):\(ports)->") + "\(ports)/\(range.kind)"
        }
        return (texts + others).joined(separator: ", ")
    }

    package static func host(_ address: String) -> String { address.contains(":") ? "[\(address)]" : address }
}

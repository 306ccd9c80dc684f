import ClusterModel
import Primitives

/// Parses and writes the syntax of published ports.
enum PortNotation {
    /// The keys of the long syntax. `app_protocol` is only informational.
    static let keys: Set<String> = ["target", "published", "protocol", "mode", "host_ip", "name", "app_protocol"]

    /// Parses an item of `ports`, expanding a range.
    static func ports(_ item: Field) throws(ComposeError) -> [PortConfig] {
        item.element.isMap ? try long(item) : try short(item)
    }

    /// Writes a port in the long syntax.
    static func element(_ port: PortConfig, at place: Place) -> Element {
        var values = [("target", String(port.targetPort)), ("published", String(port.publishedPort))]
        values.append(("protocol", String(describing: port.protocol)))
        values.append(("mode", String(describing: port.mode)))
        if let address = port.hostAddress { values.append(("host_ip", address)) }
        if !port.name.isEmpty { values.append(("name", port.name)) }
        let entries = values.map { key, text in
            let value = Element(content: .scalar(Element.Scalar(text: text, isPlain: true)), place: place)
            return Element.Entry(key: key, keyPlace: place, value: value)
        }
        return Element(content: .map(entries), place: place)
    }

    /// `[[ADDRESS:]PUBLISHED[-END]:]TARGET[-END][/PROTOCOL]`.
    private static func short(_ item: Field) throws(ComposeError) -> [PortConfig] {
        var text = try item.text()[...]
        func malformed() -> ComposeError {
            item.error("must be [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL], not \"\(item.element.text ?? "")\"")
        }
        var portProtocol = PortProtocol.tcp
        if let slash = text.lastIndex(of: "/") {
            let name = text[text.index(after: slash)...].lowercased()
            guard let found = name.isEmpty ? .tcp : PortProtocol.allCases.first(where: { "\($0)" == name }) else {
                throw item.error("has the protocol \"\(name)\", not one of tcp, udp, sctp")
            }
            portProtocol = found
            text = text[..<slash]
        }
        var address: String?
        if text.hasPrefix("["), let end = text.firstIndex(of: "]") {
            address = String(text[text.index(after: text.startIndex)..<end])
            text = text[text.index(after: end)...]
            guard text.first == ":" else { throw malformed() }
            text.removeFirst()
        }
        var parts = text.split(separator: ":", omittingEmptySubsequences: false)
        if parts.count >= 3, address == nil {
            let host = parts.dropLast(2).joined(separator: ":")
            guard parts.count == 3 || IPv6Address(host) != nil else { throw malformed() }
            (address, parts) = (host, Array(parts.suffix(2)))
        }
        guard let last = parts.popLast(), parts.count <= 1, address == nil || parts.count == 1 else {
            throw malformed()
        }
        guard let targets = range(last), targets.lowerBound > 0 else { throw malformed() }
        let isChosen = parts.first?.isEmpty ?? true
        guard let published = isChosen ? targets : range(parts[0]) else { throw malformed() }
        // As in Docker, a published range may map to a single target port.
        guard published.count == targets.count || targets.count == 1 else {
            throw item.error("has ranges of \(published.count) published and \(targets.count) target ports")
        }
        let hostAddress = try address.map { text throws(ComposeError) in try checkedAddress(text, item) } ?? nil
        return published.enumerated().map { index, outside in
            PortConfig(
                protocol: portProtocol,
                targetPort: targets.lowerBound + (targets.count == 1 ? 0 : UInt16(index)),
                publishedPort: isChosen ? 0 : outside, hostAddress: hostAddress)
        }
    }

    private static func range(_ text: Substring) -> ClosedRange<UInt16>? {
        let ends = text.split(separator: "-", omittingEmptySubsequences: false)
        guard ends.count <= 2, let first = ends.first.flatMap(port), let last = ends.last.flatMap(port), first <= last
        else { return nil }
        return first...last
    }

    private static func port(_ text: Substring) -> UInt16? {
        text.utf8.allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) } ? UInt16(text) : nil
    }

    /// Returns nil for a wildcard address.
    private static func checkedAddress(_ text: String, _ field: Field) throws(ComposeError) -> String? {
        if text.isEmpty || text == "0.0.0.0" || text == "::" { return nil }
        guard IPv4Address(text) != nil || text.contains(":") else {
            throw field.error("has the address \"\(text)\", which is not an IP address")
        }
        return text
    }

    private static func long(_ item: Field) throws(ComposeError) -> [PortConfig] {
        guard let target = item["target"] else { throw item.error("has no target") }
        var port = PortConfig(targetPort: try target.integer(in: 1...UInt16.max))
        var published: ClosedRange<UInt16> = 0...0
        for field in try item.members() where !field.isNullOrEmpty {
            switch field.key {
            case "published": published = try publishedPorts(field)
            case "protocol":
                port.protocol = try field.choice(
                    ["tcp": PortProtocol.tcp, "udp": .udp, "sctp": .sctp], inAnyCase: true)
            case "mode": port.mode = try field.choice(["ingress": PublishMode.ingress, "host": .host], inAnyCase: true)
            case "host_ip": port.hostAddress = try checkedAddress(try field.text(), field)
            case "name": port.name = try field.text()
            default: break
            }
        }
        return published.map { number in
            port.publishedPort = number
            return port
        }
    }

    /// `8080` or `8080-8090`; an empty value lets the cluster choose a port.
    private static func publishedPorts(_ field: Field) throws(ComposeError) -> ClosedRange<UInt16> {
        let text = try field.text()
        // An unset variable leaves the value empty.
        if text.isEmpty { return 0...0 }
        if let range = range(text[...]) { return range }
        let port: UInt16 = try field.integer()
        return port...port
    }
}

/// Ports in the order of their insertion, with lookups in constant time.
struct PortSet {
    private struct Claim: Hashable {
        var port: UInt16
        var `protocol`: PortProtocol
    }

    private(set) var ports: [PortConfig] = []
    private var known: Set<PortConfig> = []
    /// The nodes' addresses at which each port is published; nil stands for all.
    private var addresses: [Claim: Set<String?>] = [:]

    mutating func insert(_ port: PortConfig) {
        guard known.insert(port).inserted else { return }
        ports.append(port)
        addresses[Claim(port: port.publishedPort, protocol: port.protocol), default: []].insert(port.hostAddress)
    }

    func contains(_ port: PortConfig) -> Bool { known.contains(port) }

    /// Whether a member claims the same port on the nodes.
    func collides(with port: PortConfig) -> Bool {
        guard port.publishedPort != 0, let taken = addresses[Claim(port: port.publishedPort, protocol: port.protocol)]
        else { return false }
        return port.hostAddress == nil || taken.contains(nil) || taken.contains(port.hostAddress)
    }
}

import ClusterModel
import Primitives

/// The host's rules for published ports. They use a few maps instead of one rule per port, because every new connection
/// of the host passes them, even an outbound one.
struct PortRules: Hashable, Sendable {
    /// The forwarded ports, with their inner ports in the node's namespace.
    private(set) var led: [BoundPort: UInt16] = [:]
    /// The ports left to host programs.
    private(set) var left: Set<BoundPort> = []

    init(_ table: PortTable) {
        let ports = table.ports.filter(\.isLed)
        // Ports bound to a single host address come first, because they are the more specific match.
        for port in ports.filter({ $0.hostAddress != nil }) + ports.filter({ $0.hostAddress == nil }) {
            guard let key = port.hostPort.led else { continue }
            for address in port.foreignAddresses { add(key.at(.ipv4(address)), nil) }
            add(key, port.isForeign ? nil : port.innerPort)
        }
    }

    /// - Parameter rules: as nft(8) lists them, or as ``texts`` writes them.
    init(_ rules: String) {
        for line in rules.split(separator: "\n") {
            let words = line.split(whereSeparator: \.isWhitespace).map(String.init)
            guard let index = words.firstIndex(of: "dport"), index > 0, index + 1 < words.count,
                let kind = PortProtocol.allCases.first(where: { $0.word == words[index - 1] })
            else { continue }
            let isLed = words.contains("dnat")
            guard isLed || words.last == "accept" else { continue }
            // Older versions wrote one rule per port, with the address and the target outside of a map.
            let address = words.firstIndex(of: "daddr").flatMap { IPv4Address(words[$0 + 1]) }
            let single = "\(words[index + 1]) : \(words[words.count - 1].split(separator: ":").last ?? "")"
            let elements = line.split(separator: "{").dropFirst().first?.split(separator: "}").first
            for element in (elements ?? single[...]).split(separator: ",") {
                let sides = element.split(separator: ":").map { $0.split(separator: " ").filter { $0 != "." } }
                guard let key = sides.first, let number = key.last.flatMap({ UInt16($0) }) else { continue }
                let place = key.count > 1 ? key.first.flatMap { IPv4Address(String($0)) } : address
                let port = BoundPort(protocol: kind, number: number, binding: place.map(HostBinding.ipv4) ?? .allIPv4)
                if !isLed {
                    add(port, nil)
                } else if let inner = sides.last?.last.flatMap({ UInt16($0) }) {
                    add(port, inner)
                }
            }
        }
    }

    /// Adds a port unless it already has an entry. A nil `inner` leaves it to host programs.
    private mutating func add(_ port: BoundPort, _ inner: UInt16?) {
        if led[port] != nil || left.contains(port) { return }
        if let inner { led[port] = inner } else { left.insert(port) }
    }

    /// The rules for a chain of the host.
    var texts: [String] {
        PortProtocol.allCases.flatMap { kind -> [String] in
            let led = led.filter { $0.key.protocol == kind }.map { port, inner in
                (port, "\(port.key) : \(NetworkLimits.nodeAddress) . \(inner)")
            }
            let left = left.filter { $0.protocol == kind }.map { ($0, $0.key) }
            func rule(_ ports: [(BoundPort, String)], isWide: Bool, _ text: (String) -> String) -> String? {
                let chosen = ports.filter { $0.0.binding.isWide == isWide }.sorted { $0.0.order < $1.0.order }
                return chosen.isEmpty ? nil : text("{ \(chosen.map { $0.1 }.joined(separator: ", ")) }")
            }
            let (port, local) = ("\(kind.word) dport", "fib daddr type local")
            return [
                rule(left, isWide: false) { "ip daddr . \(port) \($0) accept" },
                rule(led, isWide: false) { "dnat ip addr . port to ip daddr . \(port) map \($0)" },
                // This rule tells the daemon's next run that these ports belong to programs.
                rule(left, isWide: true) { "\(local) \(port) \($0) accept" },
                rule(led, isWide: true) { "\(local) dnat ip addr . port to \(port) map \($0)" },
            ].compactMap { $0 }
        }
    }
}

extension BoundPort {
    func at(_ binding: HostBinding) -> BoundPort { BoundPort(protocol: `protocol`, number: number, binding: binding) }

    /// The port as a key of an nft(8) map.
    fileprivate var key: String { binding.ipv4Address.map { "\($0) . \(number)" } ?? "\(number)" }
    fileprivate var order: (HostBinding, UInt16) { (binding, number) }
}

extension PortTable {
    /// The rules for the node's chain, from inner ports to containers, choosing randomly among several. Ports with the
    /// same number of targets share a map.
    var targetTexts: [String] {
        PortProtocol.allCases.flatMap { kind in
            Dictionary(grouping: ports.filter { $0.protocol == kind }, by: \.targets.count).sorted { $0.key < $1.key }
                .map { count, ports -> String in
                    let elements = ports.flatMap { port in
                        port.targets.enumerated().map { index, target in
                            "\(port.innerPort)\(count > 1 ? " . \(index)" : "") : \(target.address) . \(target.port)"
                        }
                    }
                    // nft cannot list a map with a random number in its key, so put the number into the packet mark.
                    // The kernel clears the mark when the packet leaves this namespace.
                    let (choice, key) =
                        count == 1 ? ("", "") : ("meta mark set numgen random mod \(count) ", " . meta mark")
                    let map = "map { \(elements.joined(separator: ", ")) }"
                    return "\(choice)dnat ip addr . port to \(kind.word) dport\(key) \(map)"
                }
        }
    }
}

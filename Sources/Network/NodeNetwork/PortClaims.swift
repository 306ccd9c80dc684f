import ClusterModel
import LinuxSystem
import Primitives

/// Decides which ingress ports this node forwards to services. A host program that had a port first keeps it as long as
/// it listens there. A service that had it first keeps it too.
struct PortClaims: Sendable {
    /// Whether a host program still listens on its port. It may just be restarting, so it loses the port only if it is
    /// missing in two consecutive checks.
    enum Presence: Hashable, Sendable {
        case there
        case missing
    }

    enum Holder: Hashable, Sendable {
        /// Services hold the port, except at these host addresses, where programs listen.
        case services(besides: [IPv4Address: Presence])
        case program(Presence)

        /// Whether a program holds an address that it may release.
        fileprivate var isWatched: Bool { self != .services(besides: [:]) }
    }

    /// The holder of each ingress port. A port without an entry is unassigned, because its listeners are not known.
    private(set) var holders: [BoundPort: Holder] = [:]
    /// Since when each port in `holders` has been unpublished. Published ports have no entry.
    private var released: [BoundPort: Instant] = [:]
    private var nextLook = Instant(nanoseconds: 0)

    init() {}

    /// Recovers the decisions of an earlier daemon run from the host's rules, as nft(8) lists them.
    init(rules: String) { self.init(PortRules(rules)) }

    init(_ rules: PortRules) {
        for port in rules.led.keys {
            let besides = rules.left.filter(port.covers).compactMap(\.binding.ipv4Address)
            holders[port] = .services(besides: Dictionary(uniqueKeysWithValues: besides.map { ($0, .there) }))
        }
        for port in rules.left where !rules.led.keys.contains(where: { $0.covers(port) }) {
            holders[port] = .program(.there)
        }
    }

    /// Claims the free ports for services, and leaves the others to host programs.
    ///
    /// - Parameter listeners: returns the host's listeners, and is called only if needed. If it returns nil, nothing
    ///   changes.
    mutating func claim(
        _ table: PortTable, now: Instant, _ listeners: (PortProtocol) -> Set<BoundPort>?
    ) -> PortTable {
        let wanted = Set(table.ports.filter(\.isShared).compactMap(\.hostPort.led))
        forget(besides: table.servicePorts, now: now)
        let isDue = now >= nextLook
        if isDue { nextLook = now + .seconds(NetworkLimits.listenerPollSeconds) }
        let open = wanted.filter { port in holders[port].map { isDue && $0.isWatched } ?? true }
        for (kind, ports) in Dictionary(grouping: open, by: \.protocol) {
            guard let found = listeners(kind) else { continue }
            for port in ports { holders[port] = PortClaims.holder(of: port, after: holders[port], found) }
        }
        return table.settled(holders)
    }

    /// Forgets unpublished ports after a delay, because a crashed task's port is unpublished until the managers have
    /// replaced the task.
    private mutating func forget(besides published: Set<BoundPort>, now: Instant) {
        let unpublished = holders.keys.filter { !published.contains($0) }
        released = Dictionary(uniqueKeysWithValues: unpublished.map { ($0, released[$0] ?? now) })
        for (port, since) in released where now >= since + .seconds(NetworkLimits.releasedPortSeconds) {
            holders[port] = nil
        }
    }

    private static func holder(of port: BoundPort, after former: Holder?, _ found: Set<BoundPort>) -> Holder {
        if case .services(let besides) = former {
            return .services(
                besides: besides.reduce(into: [:]) { kept, entry in
                    let own = BoundPort(protocol: port.protocol, number: port.number, binding: .ipv4(entry.key))
                    if found.contains(where: { $0.covers(own) }) {
                        kept[entry.key] = .there
                    } else if entry.value == .there {
                        kept[entry.key] = .missing
                    }
                })
        }
        if found.contains(where: { $0.covers(port) }) { return .program(.there) }
        if former == .program(.there) { return .program(.missing) }
        let addresses = found.filter(port.covers).compactMap(\.binding.ipv4Address)
        return .services(besides: Dictionary(uniqueKeysWithValues: addresses.map { ($0, .there) }))
    }
}

extension PortTranslation {
    var hostPort: BoundPort { BoundPort(protocol: `protocol`, number: port, binding: binding) }

    /// The bindings that the host's rules leave to programs: the whole port, or single addresses.
    var portsOfPrograms: [BoundPort] {
        guard let led = hostPort.led else { return [] }
        return isForeign ? [led] : foreignAddresses.map { led.at(.ipv4($0)) }
    }

    /// Whether the rules take all traffic away from a program that listens at `listener`.
    func hides(_ listener: BoundPort) -> Bool {
        guard !isForeign, let led = hostPort.led, led.overlaps(listener) else { return false }
        return !foreignAddresses.contains { .ipv4($0) == listener.binding }
    }
}

extension PortTable {
    fileprivate func settled(_ holders: [BoundPort: PortClaims.Holder]) -> PortTable {
        var table = self
        table.ports = ports.compactMap { port in
            guard port.isShared, let led = port.hostPort.led else { return port }
            var port = port
            switch holders[led] {
            case .services(let besides): port.foreignAddresses = besides.keys.sorted()
            case .program: port.isForeign = true
            case nil: return nil
            }
            return port
        }
        return table
    }
}

extension PortClaims {
    private static func title(_ port: BoundPort) -> String { "port \(port.title) of this node" }

    /// The message for a port that a service does not get on this node.
    static func text(_ port: BoundPort, isOf owner: String) -> String {
        "\(title(port)) is in use by \(owner): the service cannot publish it here until it is free"
    }

    /// Messages about published ports that host programs also use or listen on.
    ///
    /// - Parameter sockets: the host's current server sockets.
    func conflicts(
        _ table: PortTable, _ sockets: [PortProtocol: Result<[BoundSocket], Errno>],
        owner: ([BoundSocket]) -> String?
    ) -> [String] {
        let published = table.settled(holders).ports.compactMap { port in port.hostPort.led.map { ($0, port) } }
        let settled = Dictionary(published) { first, _ in first }
        return table.ports.compactMap(\.hostPort.led).flatMap { port -> [String] in
            switch (sockets[port.protocol], settled[port]) {
            case (.success(let all), let published?):
                let left = published.portsOfPrograms.map { own in
                    PortClaims.text(own, isLeftTo: owner(all.filter { $0.port.covers(own) }))
                }
                let program = owner(all.filter { published.hides($0.port) })
                return left + (program.map { [PortClaims.text(port, isHiddenFrom: $0)] } ?? [])
            case (.failure(let error), nil):
                let title = PortClaims.title(port)
                return ["\(title) is not published yet: cannot check whether another program uses it: \(error)"]
            case (nil, _), (.success, nil), (.failure, _): return []
            }
        }
    }

    /// - Parameter program: nil if the program has exited.
    private static func text(_ port: BoundPort, isLeftTo program: String?) -> String {
        if let program { return text(port, isOf: program) }
        return
            "\(title(port)) was just released by another program: "
            + "the service that publishes it takes it over in a few seconds"
    }

    private static func text(_ port: BoundPort, isHiddenFrom program: String) -> String {
        "\(title(port)) is forwarded to the containers that publish it, but \(program) also listens on it: "
            + "clients cannot reach that program"
    }
}

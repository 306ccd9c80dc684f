import Primitives

/// Finds the places where a firewall does something else to containers than its rules suggest.
extension HostFirewall {
    /// An address from Docker's pool, by which rules such as ufw-docker's recognize containers.
    private static let dockerAddress = IPv4Address(172, 18, 0, 2)
    /// Ranges of ports that are examined, from the lowest.
    private static let maximumRanges = 1024

    /// The rules that would block traffic of containers, if swarmd's accept rules did not come before them.
    public var overriddenRules: [String] {
        bases("forward").flatMap { base -> [String] in
            let defaults = defaultPath(from: base).map(\.name)
            var (found, seen, isOverridden) = ([String](), Set<String>(), false)
            func visit(_ chain: Chain) {
                guard seen.insert(chain.name).inserted, !chain.isDockers else { return }
                let end = defaults.contains(chain.name) ? defaultIndex(of: chain) : .max
                let first = chain.own.first { Self.accepts.contains($0.rule.text) }?.rule.index
                for (index, line) in chain.lines.enumerated() {
                    if index == first { isOverridden = true }
                    for rule in line.rules where rule.mayMatchContainers {
                        if !blocks(rule, in: chain) {
                            if let next = target(of: rule.verdict, in: chain) { visit(next) }
                        } else if isOverridden, index < end, chain.table != Self.firewalld || chain.isFirewalldPolicy {
                            found.append("\(chain.name): \(line.text)")
                        }
                    }
                    if let verdict = line.finalVerdict, verdict.target == nil { break }
                }
                if first != nil { isOverridden = true }
            }
            visit(base)
            return found
        }
    }

    /// The rules that block all link-local addresses, and with them the one behind which the tasks are.
    public var rulesAgainstNodeAddress: [String] {
        let forward = reached(from: bases("forward")).flatMap { chain -> [String] in
            let lines = chain.lines.filter { line in
                line.rules.contains { blocks($0, in: chain) && $0.selectsLinkLocalAddresses }
            }
            return lines.map { "\(chain.name): \($0.text)" }
        }
        return forward + outputRulesAgainstNodeAddress.filter { !forward.contains($0) }
    }

    /// Whether the rule drops, or leads to a chain that only logs and drops.
    private func blocks(_ rule: FirewallRule, in chain: Chain) -> Bool {
        guard let next = target(of: rule.verdict, in: chain) else { return rule.verdict == .drop }
        return !next.isExplicit && next.lines.first { !$0.rules.isEmpty }?.finalVerdict == .drop
    }

    public var hasUfw: Bool { reached(from: bases("forward")).contains { $0.name == Self.ufwRoutes } }
    public var hasFirewalld: Bool { bases("forward").contains { $0.table == Self.firewalld } }

    /// The ports that the firewall seems to deny to an arbitrary client, but that are open to it once they are published.
    ///
    /// - Parameters:
    ///   - interface: where the client's packets arrive.
    ///   - innerPorts: the numbers that the forward hook sees, for the published ports that have another one. Each of
    ///     these ports gets a range of its own.
    ///   - targets: the containers' numbers of published ports, which rules for Docker name.
    public func unguardedPorts(
        _ transport: Transport, interface: String, innerPorts: [UInt16: UInt16] = [:], targets: [UInt16: UInt16] = [:]
    ) -> [ClosedRange<UInt16>] {
        func view(to address: IPv4Address?) -> ClientView {
            ClientView(self, transport, FirewallRule.Client(interface: interface, forwardedTo: address))
        }
        let (host, docker, real) = (view(to: nil), view(to: Self.dockerAddress), view(to: Self.nodeAddress))
        // The verdict can change only at a number that a rule names.
        var named: [UInt16] = host.numbers + docker.numbers + real.numbers + Array(innerPorts.keys)
        named += targets.keys
        let starts = Set(named.flatMap { [Int($0), Int($0) + 1] } + [1, 1 << 16]).subtracting([0]).sorted()
        var ranges: [ClosedRange<UInt16>] = []
        for (start, next) in zip(starts, starts.dropFirst()).prefix(Self.maximumRanges) {
            let (port, last) = (UInt16(start), UInt16(next - 1))
            guard host.fate(of: port) == .dropped || docker.fate(of: port, seenAs: targets[port]) == .dropped,
                real.fate(of: port, seenAs: innerPorts[port]) == .passed
            else { continue }
            if let former = ranges.last, former.upperBound == port - 1, innerPorts[port] ?? innerPorts[port - 1] == nil
            {
                ranges[ranges.count - 1] = former.lowerBound...last
            } else {
                ranges.append(port...last)
            }
        }
        return ranges
    }
}

/// The rules of one hook that can apply to a client. Dropping the others first makes long lists of banned addresses cheap.
private struct ClientView {
    enum Fate: Comparable {
        case dropped
        /// Accepted by a rule that names the port.
        case allowed
        case passed
    }

    private let transport: HostFirewall.Transport
    private let client: FirewallRule.Client
    private let bases: [HostFirewall.Chain]
    private var rules: [String: [FirewallRule]] = [:]

    init(_ firewall: HostFirewall, _ transport: HostFirewall.Transport, _ client: FirewallRule.Client) {
        (self.transport, self.client) = (transport, client)
        bases = firewall.bases(client.forwardedTo == nil ? "input" : "forward")
        for chain in firewall.reached(from: bases) {
            let end = chain.own.first { $0.rule.text == HostFirewall.accepts[1] }?.rule.index
            let kept = chain.lines.prefix(end ?? .max).flatMap(\.rules).filter {
                Self.applies($0, $0.match(transport, nil, from: client))
            }
            rules[chain.name] = kept + (end == nil ? [] : [FirewallRule(conditions: [], verdict: .accept)])
        }
    }

    /// A rule that accepts the port by its number counts even if it has an unknown condition, such as a rate limit.
    private static func applies(_ rule: FirewallRule, _ match: FirewallRule.Match) -> Bool {
        match.scope == .all || match.scope == .unknown && match.namesPort && rule.verdict == .accept
    }

    var numbers: [UInt16] {
        let words = rules.values.joined().flatMap(\.conditions)
        return words.flatMap { $0.split { " {},-".contains($0) }.compactMap { UInt16($0) } }
    }

    func fate(of port: UInt16, seenAs inner: UInt16? = nil) -> Fate {
        var client = client
        client.publishedPort = port
        /// Returns nil if the packet returns from the chain.
        func run(_ chain: String, of table: String, isNamed: Bool) -> Fate? {
            for rule in rules[chain] ?? [] {
                let match = rule.match(transport, inner ?? port, from: client)
                guard Self.applies(rule, match) else { continue }
                switch rule.verdict {
                case .accept: return isNamed || match.namesPort ? .allowed : .passed
                case .drop: return .dropped
                case .return: return nil
                case .jump(let name), .goto(let name):
                    let fate = run("\(table) \(name)", of: table, isNamed: isNamed || match.namesPort)
                    if fate != nil || rule.verdict == .goto(name) { return fate }
                }
            }
            return nil
        }
        let fates = bases.map { run($0.name, of: $0.table, isNamed: false) ?? ($0.dropsByPolicy ? .dropped : .passed) }
        return fates.min() ?? .passed
    }
}

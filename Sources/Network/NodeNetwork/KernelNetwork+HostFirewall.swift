import ClusterModel
import FirewallRules
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Keeps swarmd's rules in other programs' chains, and measures which ports those leave open. All in the host's namespace.
extension KernelNetwork {
    private static let order = (try? askedFirewallOrder()) ?? .last

    static func askedFirewallOrder() throws(Failure) -> HostFirewall.Order {
        let name = HostFirewall.Order.variable
        guard let text = getenv(name).map({ String(cString: $0) }), !text.isEmpty else { return .last }
        guard let order = HostFirewall.Order(rawValue: text) else {
            throw Failure(.invalidArgument, "\(name)=\(text) is neither first nor last")
        }
        return order
    }

    private func readHostFirewall() throws -> HostFirewall {
        let generation = try Firewall.generation()
        if let known = hostRuleset.withLock({ $0 }), known.generation == generation { return HostFirewall(known.text) }
        let text = try Firewall.ruleset()
        let firewall = HostFirewall(text)
        hostRuleset.withLock { $0 = firewall.isVolatile ? nil : (generation, text) }
        return firewall
    }

    func followHostFirewall() throws {
        var firewall = try readHostFirewall()
        let changes = firewall.repairs(Self.order)
        for change in changes {
            // Ignore a rejected change here. ``hostFirewallDifferences()`` keeps reporting it.
            do { try Firewall.apply(change.commands.joined(separator: "\n") + "\n") } catch { continue }
            noteRepairs(of: [Self.difference(change)])
        }
        if !changes.isEmpty {
            let overridden = firewall.overriddenRules
            firewall = HostFirewall(try Firewall.ruleset())
            if !overridden.isEmpty, firewall.overriddenRules.isEmpty {
                process.tell("these firewall rules now apply to containers: \(HostFirewall.list(overridden))")
            }
        }
        let found = try measureUnguardedPorts(firewall)
        unguardedPorts.withLock { $0 = found }
    }

    func hostFirewallDifferences() throws -> [String] {
        let firewall = HostFirewall(try Firewall.ruleset())
        let closed = firewall.closedTables(owned: true).map { table in
            "the firewall's table \(table) may drop what containers send, and only its own program can change it; "
                + "with firewalld: firewall-cmd --permanent --zone=trusted --add-interface=\(NetworkLimits.hostLink), "
                + "then firewall-cmd --reload"
        }
        return firewall.repairs(Self.order).map(Self.difference) + closed
    }

    private static func difference(_ repair: HostFirewall.Repair) -> String {
        "the rules for \(NetworkLimits.hostLink) in a foreign chain of table \(repair.table) are missing or misplaced"
    }

    private func measureUnguardedPorts(_ firewall: HostFirewall) throws -> [UnguardedPorts] {
        guard !firewall.isEmpty, let interface = try Self.outerInterface() else { return [] }
        let numbers = hostPorts.withLock { $0?.numbers.numbers } ?? [:]
        let targetPorts = hostPorts.withLock { $0?.targetPorts } ?? [:]
        let kinds: [(PortProtocol, HostFirewall.Transport)] = [(.tcp, .tcp), (.udp, .udp)]
        let otherTool: UnguardedPorts.Tool = firewall.hasFirewalld && Self.order == .last ? .firewalld : .nftables
        let usesUfw = firewall.hasUfw && Self.order == .last
        var found: [UnguardedPorts] = []
        for (kind, transport) in kinds {
            var inner: [UInt16: UInt16] = [:]
            var targets: [UInt16: UInt16] = [:]
            for (port, number) in numbers where port.protocol == kind && port.binding.isForwarded {
                if let target = targetPorts[port] { targets[port.number] = min(target, targets[port.number] ?? target) }
                if number != port.number { inner[port.number] = min(number, inner[port.number] ?? number) }
            }
            for range in firewall.unguardedPorts(transport, interface: interface, innerPorts: inner, targets: targets) {
                // ufw cannot match the port that a connection had before its translation.
                let tool = usesUfw && inner[range.lowerBound] == nil ? .ufw : otherTool
                found.append(UnguardedPorts(kind, first: range.lowerBound, last: range.upperBound, tool: tool))
            }
        }
        return found
    }

    /// The interface of the widest route, which is usually the default route.
    private static func outerInterface() throws -> String? {
        var netlink = try NetlinkSocket()
        let links = try netlink.links().filter { $0.name != NetworkLimits.hostLink && $0.name != "lo" }
        let names = Dictionary(links.map { ($0.index, $0.name) }) { first, _ in first }
        let routes = try netlink.routes().filter { names[$0.link] != nil }
        return routes.min { $0.destination.prefixLength < $1.destination.prefixLength }.flatMap { names[$0.link] }
    }
}

/// Finds the end of a change to a ruleset, from polls of its generation. A firewall's reload takes several transactions,
/// and listing a large ruleset after each of them would be expensive.
struct RulesetWatch {
    private var latest: UInt32?
    private var settled: UInt32?

    /// Returns true once for each generation that two polls in a row have seen, or one urgent poll.
    mutating func hasSettled(at generation: UInt32, isUrgent: Bool = false) -> Bool {
        defer { latest = generation }
        guard generation == latest || isUrgent, generation != settled else { return false }
        settled = generation
        return true
    }
}

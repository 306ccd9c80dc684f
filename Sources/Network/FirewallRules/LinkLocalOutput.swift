import Primitives

/// Exempts the node's link from rules that refuse the machine's own packets to all link-local addresses, as the images
/// of Oracle Cloud do. Such rules guard the provider's services, and would also cut the machine off from its containers.
extension HostFirewall {
    /// The output hook still shows a translated packet with its former interface, so this matches addresses. The source
    /// tells it from an administrator's rule once iptables-restore has hidden the comment.
    static let toNode = "ip saddr != \(nodeAddress) ip daddr 169.254.57.0/30"

    /// `return` lets the calling chain's later rules decide.
    var outputExemptions: [String: [OwnRule]] {
        var wanted: [String: [OwnRule]] = [:]
        for (chain, index) in linkLocalRefusals where isOnlyForOutput(chain) {
            wanted[chain.name] = [
                OwnRule(index: index, text: Self.toNode + (chain.hook == nil ? " return" : " accept"))
            ]
        }
        return wanted
    }

    /// The refusals in chains that swarmd does not write into.
    var outputRulesAgainstNodeAddress: [String] {
        linkLocalRefusals.filter { !isOnlyForOutput($0.chain) || $0.chain.isOwned }
            .map { "\($0.chain.name): \($0.chain.lines[$0.index].text)" }
    }

    private func isOnlyForOutput(_ chain: Chain) -> Bool {
        !reached(from: bases("input") + bases("forward")).contains { $0.name == chain.name }
    }

    /// The first such line of each chain. One that names a port or a user is the administrator's choice, and counts.
    private var linkLocalRefusals: [(chain: Chain, index: Int)] {
        reached(from: bases("output")).compactMap { chain -> (chain: Chain, index: Int)? in
            func refuses(_ rule: FirewallRule) -> Bool {
                guard rule.selection.count == 2, rule.selection[0] == "daddr",
                    FirewallRule.elements(of: rule.selection[1]).contains("169.254.0.0/16")
                else { return false }
                let next = target(of: rule.verdict, in: chain)?.lines.flatMap(\.rules) ?? []
                return rule.verdict == .drop || next.contains { $0.verdict == .drop && $0.selection.isEmpty }
            }
            return chain.lines.firstIndex { $0.rules.contains(where: refuses) }.map { (chain, $0) }
        }
    }
}

extension FirewallRule {
    private static let generalWords: Set = [
        "ip", "meta", "l4proto", "protocol", "tcp", "udp", "xt-tcp", "xt-udp", "ct", "state", "new",
    ]

    /// The conditions other than the protocol and the state `new`.
    fileprivate var selection: [String] {
        conditions.filter { !Self.generalWords.isSuperset(of: Self.elements(of: $0)) }
    }
}

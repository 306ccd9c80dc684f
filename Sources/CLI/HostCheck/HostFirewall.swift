/// The IPv4 chains of a ruleset, except swarmd's own.
struct HostFirewall {
    struct Chain {
        /// The family and the table's name: `inet filter`.
        var table: String
        /// The name including the table: `inet filter input`.
        var name: String
        /// Nil unless this is a base chain of the type `filter`.
        var hook: String?
        var dropsByPolicy = false
        var rules: [FirewallRule] = []
    }

    struct Port {
        var kind: HostReadings.Listener.Kind
        var number: UInt16
        /// Whether visitors need it, so that a rule which trusts only certain networks does not open it.
        var isPublic = false

        var name: String { "\(number)/\(kind.rawValue)" }
    }

    /// The best that can happen to a new connection in a chain.
    private enum Outcome: Comparable {
        case dropped, returned, accepted
    }

    /// The kernel's limit of nested chains.
    private static let maximumJumps = 16

    private var chains: [String: Chain] = [:]

    /// - Parameter ruleset: the output of `nft list ruleset`.
    init(_ ruleset: String) {
        var (table, name) = ("", "")
        for line in ruleset.split(whereSeparator: \.isNewline) {
            let words = line.split(whereSeparator: \.isWhitespace)
            switch words.first {
            case "table" where words.count > 2: table = "\(words[1]) \(words[2])"
            case "chain" where words.count > 1:
                name = "\(table) \(words[1])"
                let isForeign = table.hasPrefix("inet ") || table.hasPrefix("ip ") && !table.hasPrefix("ip swarm")
                if isForeign { chains[name] = Chain(table: table, name: name) }
            case "}": name = ""
            case "type":
                if words.count > 3, words[1] == "filter" { chains[name]?.hook = String(words[3]) }
                chains[name]?.dropsByPolicy = words.contains("drop;") || words.contains("drop")
            default: chains[name]?.rules += FirewallRule.parse(line)
            }
        }
    }

    var filtersForwarding: Bool {
        chains.values.contains { $0.hook == "forward" && ($0.dropsByPolicy || !$0.rules.isEmpty) }
    }

    /// Returns a base chain that drops new connections to the port. A rule that accepts the port by its number opens
    /// it, whatever sources it names: the administrator has chosen them.
    func chain(blocking port: Port) -> Chain? {
        let inputs = chains.values.filter { $0.hook == "input" }.sorted { $0.name < $1.name }
        return inputs.first { chain in
            let end = outcome(of: chain, for: port, within: FirewallRule.Match(), jumps: 0)
            return end == .dropped || end == .returned && chain.dropsByPolicy
        }
    }

    private func outcome(of chain: Chain, for port: Port, within outer: FirewallRule.Match, jumps: Int) -> Outcome {
        var best = Outcome.dropped
        for rule in chain.rules {
            let own = rule.match(port.kind, port.number)
            if own.scope == .nothing { continue }
            let match = FirewallRule.Match(
                scope: min(own.scope, outer.scope), namesPort: own.namesPort || outer.namesPort)
            switch rule.verdict {
            case .accept:
                if match.namesPort || match.scope >= (port.isPublic ? .all : .someSources) { return .accepted }
            case .drop: break
            case .return: best = .returned
            case .jump(let name), .goto(let name):
                guard jumps < HostFirewall.maximumJumps, let next = chains["\(chain.table) \(name)"] else { continue }
                let inner = outcome(of: next, for: port, within: match, jumps: jumps + 1)
                if inner == .accepted { return inner }
                if inner == .returned, rule.verdict == .jump(name) { continue }
                best = max(best, inner)
            }
            if own.scope == .all { return best }
        }
        return .returned
    }

    /// Returns the command that opens the port, for the tool that manages the chain.
    func command(opening port: Port, in chain: Chain) -> String {
        if chain.table == "inet firewalld" { return FirewallCommand.firewalld(port.name) }
        if let own = chains["\(chain.table) ufw-user-input"] {
            // ufw appends a new rule, so an earlier denial would still win.
            let isDenied = outcome(of: own, for: port, within: FirewallRule.Match(), jumps: 0) == .dropped
            let removal = "delete the rule that denies it (ufw status numbered, ufw delete NUMBER), then: "
            return (isDenied ? removal : "") + FirewallCommand.ufw(port.name)
        }
        return "nft insert rule \(chain.name) \(port.kind.rawValue) dport \(port.number) accept, and make it permanent"
    }
}

/// The commands that open a port, such as `80/tcp`.
public enum FirewallCommand {
    static func ufw(_ port: String) -> String { "ufw allow \(port)" }
    static func firewalld(_ port: String) -> String {
        "firewall-cmd --permanent --add-port=\(port) && firewall-cmd --reload"
    }

    /// Names both commands, for a machine whose firewall is unknown.
    public static func either(_ port: String) -> String { "\(ufw(port)), or \(firewalld(port))" }
}

public import Primitives

/// The chains of a ruleset that see one family's packets, except for swarmd's own tables.
public struct HostFirewall {
    /// The host's link to the node's namespace, which all traffic of containers passes.
    public static let link = "swarm0"
    /// The address that tasks and published ports have for the host's firewall.
    public static let nodeAddress = IPv4Address(169, 254, 57, 2)
    static let ufwRoutes = "ip filter ufw-user-forward"
    static let firewalld = "inet firewalld"

    /// A rule of swarmd in another program's chain.
    struct OwnRule: Equatable {
        /// The number of other lines before it.
        var index: Int
        var text: String
    }

    public struct Chain {
        /// The family and the table's name: `inet filter`.
        var table: String
        /// The name including the table: `inet filter input`.
        public var name: String
        /// Whether only the table's owner may change it (`flags owner`), which firewalld 2.2 and later request.
        var isOwned: Bool
        /// Nil unless this is a base chain of the type `filter`.
        var hook: String?
        var dropsByPolicy = false
        /// All lines except for swarmd's.
        var lines: [FirewallLine] = []
        var own: [(rule: OwnRule, handle: String)] = []

        var isUserChain: Bool { name == "\(table) \(HostFirewall.userChain)" }
        /// Whether the chain holds only the administrator's rules, so that even one without a condition is no default.
        var isExplicit: Bool { isUserChain || isFirewalldPolicy || name == HostFirewall.ufwRoutes }
        var isDockers: Bool { name.hasPrefix("\(table) DOCKER") && !isUserChain }
        var isFirewalldPolicy: Bool { name.hasPrefix("\(HostFirewall.firewalld) filter_FWD_pol") }
    }

    public enum Transport: String, Hashable, Sendable {
        case tcp, udp
    }

    public struct Port {
        public var kind: Transport
        public var number: UInt16
        /// Whether visitors need it, so that a rule which trusts only certain networks does not open it.
        var isPublic: Bool

        public init(kind: Transport, number: UInt16, isPublic: Bool = false) {
            (self.kind, self.number, self.isPublic) = (kind, number, isPublic)
        }

        public var name: String { "\(number)/\(kind.rawValue)" }
    }

    /// The best that can happen to a new connection in a chain.
    private enum Outcome: Comparable {
        case dropped, returned, accepted
    }

    /// The kernel's limit of nested chains.
    private static let maximumJumps = 16
    private static let namedRules = 12

    private(set) var chains: [String: Chain] = [:]
    /// Whether it can change without a transaction: ports enter and leave sets, and a table ends with its owner.
    public private(set) var isVolatile = false

    /// - Parameter ruleset: the output of `nft list ruleset`. Changes need it with handles.
    public init(_ ruleset: String, families: [String] = ["ip", "inet"]) {
        var (table, isForeign, isOwned) = ("", false, false)
        var sets: [String: String] = [:]
        var rest = ruleset.utf8.split(separator: UInt8(ascii: "\n")).map { Substring($0).drop(while: \.isWhitespace) }[
            ...]
        while let line = rest.popFirst() {
            let words = line.split(separator: " ")
            switch words.first {
            case "table" where words.count > 2:
                (table, isOwned, sets) = ("\(words[1]) \(words[2])", false, [:])
                isForeign =
                    families.contains(String(words[1]))
                    && !["swarm", "swarm_forward", "swarm_guard"].contains(words[2])
            case "flags": isOwned = isOwned || words.dropFirst().joined().split(separator: ",").contains("owner")
            case "set" where words.count > 1:
                let body = Self.takeBlock(&rest)
                guard let type = body.first, type == "type inet_service" || type.hasSuffix(" dport") else { continue }
                let elements = body.drop { !$0.hasPrefix("elements") }.joined(separator: " ")
                sets["@\(words[1])"] = String(elements.drop { $0 != "{" })
            case "chain" where words.count > 1:
                var chain = Chain(table: table, name: "\(table) \(words[1])", isOwned: isOwned)
                let body = Self.takeBlock(&rest)
                guard isForeign else { continue }
                chain.read(body, sets: sets)
                chains[chain.name] = chain
                isVolatile = isVolatile || isOwned || !sets.isEmpty
            default: break
            }
        }
    }

    /// Takes the lines up to the closing brace. A rule with an anonymous chain becomes one line, without that chain.
    private static func takeBlock(_ rest: inout ArraySlice<Substring>) -> [Substring] {
        var (lines, depth) = ([Substring](), 0)
        while let line = rest.popFirst() {
            if line.hasPrefix("}") {
                if depth == 0 { break }
                depth -= 1
                if depth == 0 { lines[lines.count - 1] += line }
                continue
            }
            if depth == 0 { lines.append(line) }
            if line.hasSuffix("jump {") || line.hasSuffix("goto {") { depth += 1 }
        }
        return lines
    }

    /// Shortens a list of rules for a message.
    public static func list(_ rules: [String]) -> String {
        let rest = rules.count > namedRules ? "; and \(rules.count - namedRules) more" : ""
        return rules.prefix(namedRules).joined(separator: "; ") + rest
    }

    public var isEmpty: Bool { chains.isEmpty }

    /// Whether another program filters forwarded packets.
    public var filtersForwarding: Bool { bases("forward").contains { $0.dropsByPolicy || !$0.lines.isEmpty } }

    func bases(_ hook: String) -> [Chain] { chains.values.filter { $0.hook == hook }.sorted { $0.name < $1.name } }

    func target(of verdict: FirewallRule.Verdict?, in chain: Chain) -> Chain? {
        verdict?.target.flatMap { chains["\(chain.table) \($0)"] }
    }

    /// The chains, and all that they lead to.
    func reached(from starts: [Chain]) -> [Chain] {
        var (found, seen, index) = (starts, Set(starts.map(\.name)), 0)
        while index < found.count {
            let chain = found[index]
            let targets = chain.lines.flatMap(\.rules).compactMap { target(of: $0.verdict, in: chain) }
            found += targets.filter { seen.insert($0.name).inserted }
            index += 1
        }
        return found
    }

    /// Returns a base chain that drops new connections to the port. A rule that accepts the port by its number opens
    /// it, whatever sources it names: the administrator has chosen them.
    public func chain(blocking port: Port) -> Chain? {
        bases("input").first { chain in
            let end = outcome(of: chain, for: port, within: FirewallRule.Match(), jumps: 0)
            return end == .dropped || end == .returned && chain.dropsByPolicy
        }
    }

    private func outcome(of chain: Chain, for port: Port, within outer: FirewallRule.Match, jumps: Int) -> Outcome {
        var best = Outcome.dropped
        for rule in chain.lines.flatMap(\.rules) {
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
    public func command(opening port: Port, in chain: Chain) -> String {
        if chain.table == Self.firewalld { return FirewallCommand.firewalld(port.name) }
        if let own = chains["\(chain.table) ufw-user-input"] {
            // ufw appends a new rule, so an earlier denial would still win.
            let isDenied = outcome(of: own, for: port, within: FirewallRule.Match(), jumps: 0) == .dropped
            let removal = "delete the rule that denies it (ufw status numbered, ufw delete NUMBER), then: "
            return (isDenied ? removal : "") + FirewallCommand.ufw(port.name)
        }
        return "nft insert rule \(chain.name) \(port.kind.rawValue) dport \(port.number) accept, and make it permanent"
    }
}

extension HostFirewall.Chain {
    fileprivate mutating func read(_ body: [Substring], sets: [String: String]) {
        var all: [FirewallLine] = []
        for text in body where !text.isEmpty && !text.hasPrefix("comment ") {
            guard text.hasPrefix("type ") else {
                all.append(FirewallLine(text, sets: sets))
                continue
            }
            let words = text.split(separator: " ")
            if words.count > 3, words[1] == "filter" { hook = String(words[3]) }
            dropsByPolicy = words.contains("drop;") || words.contains("drop")
        }
        // Saved and restored with iptables, swarmd's rules are recognized only by their form.
        let hidden = isUserChain || hook == "forward" ? all.filter { $0.author == .hidden }.map(\.text) : []
        let pair = HostFirewall.accepts.allSatisfy { hidden.contains($0) } ? HostFirewall.accepts : []
        let exemptions = ["accept", "return"].flatMap {
            ["\(HostFirewall.taskSource) \($0)", "\(HostFirewall.toNode) \($0)"]
        }
        for line in all {
            let isRestored = line.author == .hidden && (pair + exemptions).contains(line.text)
            if isRestored || line.author == .swarmd && (HostFirewall.accepts + exemptions).contains(line.text) {
                own.append((HostFirewall.OwnRule(index: lines.count, text: line.text), line.handle))
            } else {
                lines.append(line)
            }
        }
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

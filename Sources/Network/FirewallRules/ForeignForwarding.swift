/// Places swarmd's rules in other programs' forward chains, which would otherwise drop all traffic of containers.
///
/// The accept rules override only a chain's default: its policy or its catch-all. All other rules decide first.
extension HostFirewall {
    public enum Order: String, Sendable {
        case last
        /// Before the administrator's rules, which then do not apply to containers.
        case first

        /// The environment variable of swarmd. Unlike an option, it does not stop an older version from starting.
        public static let variable = "SWARM_FIREWALL_ORDER"
    }

    /// The changes to one table. They are one transaction, so that no packet is lost while a rule moves.
    public struct Repair: Hashable, Sendable {
        public var table: String
        public var commands: [String]
    }

    static let userChain = "DOCKER-USER"
    static let accepts = ["iifname", "oifname"].map { "\($0) \"\(link)\" accept" }
    static let taskSource = "iifname \"\(link)\" ip saddr \(nodeAddress)"

    public func repairs(_ order: Order) -> [Repair] { repairs(toward: wantedRules(order)) }

    /// Commands that remove swarmd's rules.
    public var removals: [String] { repairs(toward: [:]).flatMap(\.commands) }

    /// The tables that drop forwarded traffic by default, and have no rule for the node's link.
    public func closedTables(owned: Bool) -> [String] {
        let prepared = chains.values.filter { chain in
            chain.own.contains { !$0.rule.text.hasPrefix(Self.toNode) }
                || chain.lines.contains { $0.rules.contains(where: \.namesLink) }
        }
        let dropping = bases("forward").filter { $0.isOwned == owned && dropsByDefault($0) }
        return Set(dropping.map(\.table)).subtracting(prepared.map(\.table)).sorted()
    }

    private func repairs(toward wanted: [String: [OwnRule]]) -> [Repair] {
        var commands: [String: [String]] = [:]
        for chain in chains.values.sorted(by: { $0.name < $1.name }) where !chain.isOwned {
            let rules = (wanted[chain.name] ?? []).sorted { $0.index < $1.index }
            if rules == chain.own.map(\.rule) { continue }
            commands[chain.table, default: []] += chain.own.map { "delete rule \(chain.name) handle \($0.handle)" }
            commands[chain.table, default: []] += rules.map { rule in
                let text = "\(rule.text) comment \"\(FirewallLine.comment)\""
                guard rule.index < chain.lines.count else { return "add rule \(chain.name) \(text)" }
                return "insert rule \(chain.name) position \(chain.lines[rule.index].handle) \(text)"
            }
        }
        return commands.sorted { $0.key < $1.key }.map { Repair(table: $0.key, commands: $0.value) }
    }

    private func wantedRules(_ order: Order) -> [String: [OwnRule]] {
        var wanted = outputExemptions
        for base in bases("forward") {
            let user = reached(from: [base]).first { $0.isUserChain }
            if order == .last, let user { wanted[user.name] = exemptions(in: user) }
            // A reload may lift the policy for a moment. The rules stay, so that no gap follows it.
            let isKept = !base.own.isEmpty && !dropsTheRest(base)
            guard isKept || (order == .first ? dropsPlainly(base) : dropsByDefault(base)) else { continue }
            if order == .first {
                wanted[(user ?? base).name] = leadingRules(in: user ?? base)
            } else {
                let chain = lastChain(from: base)
                wanted[chain.name] = Self.accepts.map { OwnRule(index: defaultIndex(of: chain), text: $0) }
            }
        }
        return wanted
    }

    /// The rules of ``Order/first``, which their reversed order identifies. Rules inserted above them stay there.
    private func leadingRules(in chain: Chain) -> [OwnRule] {
        let (texts, present) = (Array(Self.accepts.reversed()), chain.own.map(\.rule))
        let end = chain.lines.firstIndex { $0.finalVerdict != nil && $0.finalVerdict?.target == nil } ?? .max
        let isInPlace = present.map(\.text) == texts && present.allSatisfy { $0.index <= end }
        return isInPlace ? present : texts.map { OwnRule(index: 0, text: $0) }
    }

    /// Repeats for tasks the rules that exempt all of Docker's containers by their addresses, as ufw-docker's do.
    private func exemptions(in chain: Chain) -> [OwnRule] {
        chain.lines.enumerated().compactMap { index, line in
            guard let rule = line.rules.first, rule.conditions == ["ip", "saddr", "172.16.0.0/12"],
                rule.verdict == .return || rule.verdict == .accept
            else { return nil }
            return OwnRule(index: index, text: Self.taskSource + (rule.verdict == .accept ? " accept" : " return"))
        }
    }

    // MARK: A chain's default

    private func dropsPlainly(_ base: Chain) -> Bool {
        base.dropsByPolicy || base.lines.contains { $0.isPlainRefusal }
    }

    /// Any other catch-all that follows accept rules ends an allow list, which may be all that guards published ports.
    private func dropsByDefault(_ base: Chain) -> Bool {
        if dropsPlainly(base) { return true }
        // A packet that returns from a base chain gets its policy, which accepts it.
        if base.lines.flatMap(\.rules).contains(where: { $0.verdict == .return }) { return false }
        let lines = reached(from: [base]).filter { !$0.isDockers }.flatMap(\.lines)
        return dropsTheRest(base) && !lines.contains { $0.rules.contains(where: \.admitsContainers) }
    }

    /// Whether the chain ends in a catch-all, and no packet returns from it.
    private func dropsTheRest(_ chain: Chain) -> Bool {
        guard !chain.isExplicit, let end = endIndex(of: chain) else { return false }
        let returns = chain.lines[..<end].contains { $0.rules.contains { $0.verdict == .return } }
        if returns, chain.hook == nil { return false }
        switch chain.lines[end].finalVerdict {
        case .drop?, .jump?: return true
        case let verdict: return target(of: verdict, in: chain).map(dropsTheRest) ?? false
        }
    }

    /// The first line that no new connection passes. The kernel refuses loops of chains, so the recursion ends.
    private func endIndex(of chain: Chain) -> Int? {
        chain.lines.firstIndex { line in
            guard case .jump? = line.finalVerdict else { return line.finalVerdict != nil }
            return target(of: line.finalVerdict, in: chain).map(dropsTheRest) ?? false
        }
    }

    /// The line at which the chain's default begins, including the rules that log it or choose the form of a refusal.
    func defaultIndex(of chain: Chain) -> Int {
        let end = endIndex(of: chain)
        var start = end ?? chain.lines.count
        for (index, line) in chain.lines[..<start].enumerated().reversed() {
            if line.isPartOfDefault(beforeCatchAll: end != nil) {
                start = index
                continue
            }
            guard let rule = line.rules.first, rule.isGeneral || rule.isOnlyLimited,
                let next = target(of: rule.verdict, in: chain), !next.isExplicit,
                next.lines.allSatisfy(\.rules.isEmpty)
            else { break }
            // An empty chain may get rules at any time, so it is passed over only for a log above it.
            if !next.lines.isEmpty { start = index }
        }
        return start
    }

    /// The chain, and those to which it leaves all remaining packets.
    func defaultPath(from chain: Chain) -> [Chain] {
        guard let end = endIndex(of: chain), let next = target(of: chain.lines[end].finalVerdict, in: chain),
            !next.isExplicit
        else { return [chain] }
        return [chain] + defaultPath(from: next)
    }

    /// The chain that has the last rules before the default.
    private func lastChain(from base: Chain) -> Chain {
        // In a chain that INPUT uses too, an accept rule would open the host's own ports to containers.
        let shared = Set(reached(from: chains.values.filter { $0.hook != nil && $0.hook != "forward" }).map(\.name))
        let path = defaultPath(from: base).prefix { !shared.contains($0.name) }
        let chain = path.last { defaultIndex(of: $0) > 0 } ?? base
        guard chain.name == "\(Self.firewalld) filter_FORWARD_POLICIES" else { return chain }
        // firewalld 2 repeats its default here for each pair of interfaces, each time after the zone's chain.
        let called = chain.lines.compactMap { target(of: $0.finalVerdict, in: chain) }
        return called.last { !$0.isFirewalldPolicy } ?? chain
    }
}

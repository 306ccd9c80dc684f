import FirewallRules
import Testing

@Suite struct ForwardingRuleTests {
    private static let out = #"iifname "swarm0" accept comment "swarm""#
    private static let into = #"oifname "swarm0" accept comment "swarm""#
    private static let ours = "\(out)|\(into)"
    /// The pair as 0.6.0 leaves it.
    private static let former = "\(into)|\(out)"

    /// Rules are separated by `|`. Their handles count from 1 in each chain.
    private func firewall(
        _ forward: String, policy: String = "drop", _ others: [String: String] = [:], table: String = "ip filter",
        flags: String = ""
    ) -> HostFirewall {
        let hooks = ["FORWARD": "forward priority 0; policy \(policy);", "INPUT": "input priority 0; policy accept;"]
        var lines = ["table \(table) { # handle 1", flags, "set web {\ntype inet_service\nelements = { 80,\n81 }\n}"]
        for (name, rules) in others.merging(["FORWARD": forward], uniquingKeysWith: +) {
            lines += ["\tchain \(name) { # handle 9", hooks[name].map { "type filter hook " + $0 } ?? ""]
            lines += rules.split(separator: "|").enumerated().map { "\t\t\($1) # handle \($0 + 1)" }
            lines.append("\t}")
        }
        return HostFirewall((lines + ["}"]).joined(separator: "\n"))
    }

    /// Where the accept rules go: `FORWARD position 2`, or only the chain for its end.
    private func place(_ firewall: HostFirewall, _ order: HostFirewall.Order = .last) -> String? {
        let command = firewall.repairs(order).flatMap(\.commands).first { $0.hasSuffix(Self.out) }
        return command?.dropLast(Self.out.count).split(separator: " ").dropFirst(4).joined(separator: " ")
    }

    @Test(arguments: [
        ("", false), ("set banned {\ntype ipv4_addr\n}", false), ("set web {\ntype inet_service\n}", true),
        ("flags owner", true),
    ])
    func portSetsAndOwnersChangeAFirewallWithoutATransaction(part: String, expected: Bool) {
        #expect(HostFirewall("table inet t {\n\(part)\nchain c {\n}\n}").isVolatile == expected)
    }

    @Test(arguments: [
        ("", "FORWARD"), ("jump DOCKER-USER", "FORWARD"), ("jump empty", "FORWARD"), ("jump guard", "FORWARD"),
        ("meta l4proto udp drop", "FORWARD"), ("limit rate over 9/second drop", "FORWARD"),
        ("tcp dport 25 drop|counter packets 1 bytes 2 reject", "FORWARD position 2"),
        (#"tcp dport 25 drop|log prefix "no # handle 7" flags all drop comment "x""#, "FORWARD position 2"),
        (#"limit rate 3/minute burst 10 packets log|counter xt target "REJECT""#, "FORWARD position 1"),
        ("jump empty|jump logs|jump empty", "FORWARD position 2"), ("ct state new drop", "FORWARD position 1"),
        ("tcp dport 25 jump refuse|jump refuse", "FORWARD position 2"), ("return", "FORWARD position 1"),
        ("meta l4proto tcp reject with tcp reset|reject", "FORWARD position 1"),
        ("tcp dport 25 jump {\ndrop\n}|drop", "FORWARD position 2"),
        ("jump mixed", "mixed position 2"), ("goto mixed", "mixed position 2"), ("jump shared", "FORWARD position 1"),
    ])
    func acceptRulesOverrideOnlyTheDefault(rules: String, expected: String) {
        let chains = [
            "DOCKER-USER": "drop", "empty": "", "logs": "log", "refuse": "log|reject", "INPUT": "jump shared",
            "guard": "ip saddr 192.0.2.1 return|drop", "mixed": "tcp dport 25 drop|jump refuse",
            "shared": "tcp dport 22 accept|drop",
        ]
        #expect(place(firewall(rules, chains)) == expected)
    }

    @Test func onlyChainsThatDropByDefaultAreChanged() {
        let open = firewall("ip saddr 192.0.2.0/24 drop", policy: "accept")
        #expect(place(open) == nil && open.filtersForwarding)
        #expect(place(firewall("jump a", policy: "accept", ["a": "log|drop"])) == "FORWARD position 1")
        #expect(firewall("", table: "ip swarm_forward").isEmpty)
        #expect(firewall("").filtersForwarding && !firewall(Self.ours, policy: "accept").filtersForwarding)
    }

    @Test(arguments: [
        "jump refuse", "log drop", "ct state new drop", "counter drop comment \"the rest\"",
        #"counter xt target "REJECT""#, #"xt match "comment" counter reject"#,
    ])
    func anAllowListStaysClosed(end: String) {
        func list(_ rule: String) -> HostFirewall {
            firewall("ct state established accept|\(rule)|\(end)", policy: "accept", ["refuse": "drop"])
        }
        #expect(place(list("ip saddr 192.0.2.1 accept")) == nil && place(list(""), .first) == nil)
        #expect(place(list("ip saddr 192.0.2.1 return")) == nil)
        #expect(place(list("")) == "FORWARD position 2")
    }

    @Test func rulesMoveOnlyWhenTheyAreMisplaced() {
        let placed = firewall("tcp dport 25 drop|\(Self.ours)|drop")
        #expect(placed.repairs(.last).isEmpty && placed.overriddenRules.isEmpty)
        #expect(placed.removals == [2, 3].map { "delete rule ip filter FORWARD handle \($0)" })
        #expect(place(placed, .first) == "FORWARD position 1")
        #expect(place(firewall("\(Self.ours)|tcp dport 25 drop")) == "FORWARD")
        #expect(place(firewall("drop|\(Self.ours)")) == "FORWARD position 1")
    }

    @Test(arguments: [former, #"oifname "swarm0"  counter accept|iifname "swarm0"  counter accept"#])
    func anUpgradeNamesTheRulesThatTakeEffect(pair: String) {
        let user = "tcp dport 1 drop|\(pair)|tcp dport 2 counter drop|ct state invalid drop"
        let old = firewall("jump DOCKER-USER|jump DOCKER|reject", ["DOCKER-USER": user, "DOCKER": "tcp dport 3 drop"])
        #expect(old.overriddenRules == ["ip filter DOCKER-USER: tcp dport 2 drop"])
        #expect(old.repairs(.last).map(\.commands.count) == [4] && old.repairs(.first).isEmpty)
    }

    @Test func theAdministratorsOwnAcceptRulesStay() {
        let rules = #"iifname "swarm0"  counter accept|oifname "swarm0" accept|tcp dport 1 accept comment "swarm""#
        #expect(firewall(rules).removals.isEmpty)
    }

    @Test func aRuleAgainstAllLinkLocalAddressesIsNamed() {
        let rules = #"ip daddr 169.254.0.0/16 drop|oifname "eth0" ip daddr 169.254.0.0/16 drop"#
        #expect(firewall(rules).rulesAgainstNodeAddress == ["ip filter FORWARD: ip daddr 169.254.0.0/16 drop"])
    }

    @Test func firewalld2GetsTheRulesInItsDefaultZoneUnlessItOwnsItsTable() {
        let dispatch = #"oifname "eth0" jump filter_FWD_public|oifname "eth0" reject|jump filter_FWD_public|reject"#
        let chains = ["filter_FORWARD_POLICIES": dispatch, "filter_FWD_public": ""]
        func firewalld(_ rule: String, flags: String) -> HostFirewall {
            firewall("\(rule)|reject", policy: "accept", chains, table: "inet firewalld", flags: flags)
        }
        #expect(place(firewalld("jump filter_FORWARD_POLICIES", flags: "")) == "filter_FWD_public")
        let owned = firewalld("jump filter_FORWARD_POLICIES", flags: "flags owner,persist")
        #expect(owned.repairs(.last).isEmpty && owned.closedTables(owned: true) == ["inet firewalld"])
        #expect(firewalld(#"iifname "swarm0" accept"#, flags: "flags owner").closedTables(owned: true).isEmpty)
    }

    private func gaps(_ input: String, _ forward: String, inner: [UInt16: UInt16] = [:]) -> [ClosedRange<UInt16>] {
        firewall("\(forward)|\(Self.ours)", ["INPUT": input]).unguardedPorts(.tcp, interface: "eth0", innerPorts: inner)
    }

    @Test func portsThatOnlySeemDeniedAreFound() {
        #expect(gaps("", "") == [] && gaps("udp dport 53 drop|ip saddr 192.0.2.1 drop", "") == [])
        #expect(gaps("tcp dport @web accept|drop", "") == [1...79, 82...65535])
        #expect(gaps("ip saddr != 10.0.0.0/8 tcp dport 90 drop", "ip saddr 192.0.2.1 drop") == [90...90])
        #expect(gaps("", "ip daddr 172.16.0.0/12 tcp flags syn / fin,syn,rst,ack drop") == [1...65535])
        #expect(gaps("", "tcp dport 90 drop", inner: [90: 20000]) == [90...90])
    }

    @Test(arguments: [
        "tcp dport 90 accept", #"oifname "swarm0" tcp dport 90 drop"#, #"iifname "eth*" ip saddr != @office drop"#,
        "meta l4proto tcp ct direction original ct original proto-dst 90 drop",
    ])
    func aForwardRuleThatDecidesThePortEndsTheDoubt(rule: String) { #expect(gaps("tcp dport 90 drop", rule) == []) }
}

import FirewallRules
import Primitives
import Testing

@testable import HostCheck

@Suite struct FirewallTests {
    private static func table(_ name: String, policy: String, _ rules: String, _ chains: [String: String]) -> String {
        let others = chains.map { "chain \($0.key) {\n\($0.value)\n}\n" }.joined()
        return
            "table \(name) {\n\(others)chain in {\ntype filter hook input priority 0; policy \(policy);\n\(rules)\n}\n}\n"
    }

    private func blocked(_ rules: String, policy: String = "drop") -> [UInt16] {
        let chains = ["yes": "accept", "no": "reject", "empty": "", "web": "tcp dport 80 accept"]
        let firewall = HostFirewall(FirewallTests.table("inet t", policy: policy, rules, chains))
        let ports = [
            HostFirewall.Port(kind: .tcp, number: 80, isPublic: true), HostFirewall.Port(kind: .udp, number: 4789),
        ]
        return ports.filter { firewall.chain(blocking: $0) != nil }.map(\.number)
    }

    private func remedies(_ ruleset: String) -> [String] {
        var host = HostReadings()
        host.ruleset = ruleset
        return host.firewallFindings.map(\.remedy)
    }

    @Test(arguments: [
        "tcp dport 80 accept", "tcp dport { 22, 70-90 } accept", "tcp dport != 22 accept", "tcp dport @web accept",
        "ip saddr 192.0.2.0/24 tcp dport 80 accept", "meta l4proto { tcp, udp } th dport 80 accept",
        "tcp dport 80 ct state { new, untracked } accept", "tcp dport 80 jump yes", "jump empty\ngoto web",
        "tcp dport vmap { 22 : drop, 80 : accept }", #"iifname vmap { "lo" : accept, "eth0" : jump web }"#,
        "ip saddr 192.0.2.9 drop\njump web", "ip protocol tcp accept", "tcp dport < 1024 accept",
    ])
    func rulesThatOpenPort80(rules: String) { #expect(blocked(rules) == [4789]) }

    @Test(arguments: [
        "udp dport 80 accept\ntcp dport 4789 accept", "tcp dport 22 counter packets 80 bytes 4789 accept",
        "ip6 daddr fe80::/64 udp dport 546 accept", "tcp dport 81-90 accept", "tcp sport 80 accept",
        #"iifname "lo" accept"#, "ct state vmap { invalid : drop, established : accept }", "ct status dnat accept",
        "tcp dport 80 drop\njump web", "jump no\naccept", "goto empty\naccept", "return\naccept",
        #"tcp dport 80 log prefix "do not accept ""#, "ip saddr 10.0.0.0/8 icmp type echo-request accept",
    ])
    func rulesThatOpenNothing(rules: String) { #expect(blocked(rules) == [80, 4789]) }

    @Test(arguments: ["ip saddr 10.0.0.0/8 accept", #"iifname "eth1" goto yes"#])
    func aTrustedNetworkAdmitsNodesButNoVisitors(rules: String) { #expect(blocked(rules) == [80]) }

    @Test func trustInSomeSourcesDoesNotPassTheCheck() {
        var host = HostReadings()
        let rules = "tcp dport { 80, 443 } accept\nip saddr 192.0.2.9 accept"
        host.ruleset = FirewallTests.table("ip t", policy: "drop", rules, [:])
        #expect(host.firewallFindings.map(\.severity) == [.note, .note])
        #expect(blocked("iifname \"docker0\" goto yes\nip saddr 127.0.0.0/8 accept") == [80, 4789])
    }

    @Test func anOpenFirewallBlocksOnlyWhatItDropsForEverybody() {
        #expect(blocked("udp dport 4789 counter packets 1 bytes 2 drop", policy: "accept") == [4789])
        #expect(blocked(#"iifname != "lo" tcp dport 80 reject with tcp reset"#, policy: "accept") == [80])
        #expect(blocked("ip saddr != 10.0.0.0/8 udp dport 4789 drop", policy: "accept") == [])
        #expect(blocked("tcp dport 80 limit rate over 9/second drop", policy: "accept") == [])
    }

    @Test func theRemedyIsForTheOwnerOfTheBlockingChain() {
        let allowed = "tcp dport { 443, 2377 } accept\nudp dport 4789 accept"
        let ufw = FirewallTests.table(
            "ip filter", policy: "drop", "jump ufw-not-local\njump ufw-user-input",
            ["ufw-not-local": "fib daddr type local return\ndrop", "ufw-user-input": allowed])
        #expect(remedies(ufw) == ["Open it for clients: ufw allow 80/tcp"])
        let firewalld = FirewallTests.table(
            "inet firewalld", policy: "accept", "jump zones\nreject with icmpx admin-prohibited",
            ["zones": "iifname \"swarm0\" goto trusted\ngoto public", "trusted": "accept", "public": allowed])
        let command = "firewall-cmd --permanent --add-port=80/tcp && firewall-cmd --reload"
        #expect(remedies(firewalld) == ["Open it for clients: " + command])
        let other = FirewallTests.table("ip other", policy: "accept", "udp dport 4789 drop", [:])
        #expect(remedies(ufw + other).first?.contains("nft insert rule ip other in udp dport 4789 accept") == true)
    }

    @Test func arbitraryRulesForAnotherProtocolOpenNothing() {
        let words = #"tcp dport != 80 1-9 - { } , : " vmap @a jump goto yes accept drop state iif bytes"#.split(
            separator: " ")
        var random = SeededRandom(seed: 1)
        for _ in 0..<2000 {
            let rule = (0..<8).compactMap { _ in words.randomElement(using: &random) }.joined(separator: " ")
            #expect(blocked("meta l4proto icmp " + rule) == [80, 4789], "\(rule)")
        }
    }
}

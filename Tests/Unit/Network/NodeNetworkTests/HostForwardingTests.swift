import Testing

@testable import NodeNetwork

@Suite struct HostForwardingTests {
    private typealias Record = HostForwarding.Record

    private func decide(
        isRouter: Bool, others: Bool = false, forwarding: [String] = [], _ record: Record?
    ) -> HostForwarding {
        HostForwarding.decide(
            isRouter: isRouter, isDecidedByOthers: others, forwarding: forwarding, record: record, boot: "now")
    }

    @Test func `A host with IP forwarding enabled keeps forwarding everything`() {
        #expect(decide(isRouter: true, nil) == .everything)
        #expect(decide(isRouter: true, Record(boot: "now", links: [])) == .everything)
        #expect(decide(isRouter: true, Record(boot: "before", links: [])) == .everything)
    }

    @Test func `A non-router forwards only for containers and for links that already forwarded`() {
        #expect(decide(isRouter: false, nil) == .containers(besides: []))
        #expect(decide(isRouter: false, forwarding: ["eth1"], nil) == .containers(besides: ["eth1"]))
        let record = Record(boot: "now", links: ["eth2"])
        #expect(decide(isRouter: false, forwarding: ["eth1", "eth2"], record) == .containers(besides: ["eth2"]))
        let stale = Record(boot: "before", links: ["eth2"])
        #expect(decide(isRouter: false, forwarding: ["eth1"], stale) == .containers(besides: ["eth1"]))
        #expect(Record(text: record.text) == record)
    }

    @Test func `Forwarding enabled by an earlier version is restricted, unless another firewall manages it`() {
        let former = Record(text: "0")
        #expect(decide(isRouter: true, former) == .containers(besides: []))
        #expect(decide(isRouter: true, others: true, former) == .everything)
    }

    @Test func `The forward chain accepts only containers and the listed links`() {
        #expect(
            Rulesets.forwarding(besides: ["eth1", "eth2"]) == """
                add table ip swarm_forward
                add counter ip swarm_forward refused
                add table ip swarm_forward
                add chain ip swarm_forward forward { type filter hook forward priority filter; policy accept; }
                flush table ip swarm_forward
                add rule ip swarm_forward forward iifname "swarm0" accept
                add rule ip swarm_forward forward oifname "swarm0" accept
                add rule ip swarm_forward forward iifname { "eth1", "eth2" } accept
                add rule ip swarm_forward forward counter name "refused" drop

                """)
        #expect(
            ["eth0", "br-1a.7_x", "a\"b", "eth*", "ä"].map(HostForwarding.isPlain) == [true, true, false, false, false])
    }
}

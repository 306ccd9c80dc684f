import LinuxSystem

/// Newer kernels refuse rules that change packets in an unprivileged container, except for NAT.
extension Firewall {
    static let changesHeaders = takes("ip ttl set 255")
    static let changesOptions = takes("tcp option maxseg size set rt mtu")

    private static func takes(_ statement: String) -> Bool {
        let chain = ("trial", "{ type filter hook forward priority mangle; }")
        return OuterNamespace.current == nil
            || accepts(Rulesets.table("ip swarm_trial", [chain], ["trial " + statement]))
    }

    /// Applies the rules that every container needs. Call it in a network namespace that is thrown away.
    public static func applyBasicRules() throws(Refusal) {
        try apply(Rulesets.host(PortTable()))
        try apply(Rulesets.node(PortTable(), networks: []))
        try apply(Rulesets.container(udp: 53, tcp: 53))
    }
}

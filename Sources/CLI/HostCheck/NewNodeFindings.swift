import Primitives

/// The results with which `init` and `join` end.
extension HostReadings {
    public func findings(ofNewNodeAt advertised: String) -> [Finding] {
        var found = kernelFindings + cgroupFindings + egressFindings
        found += trialFindings + deviceFindings + firewallFindings + doorFindings + backupFindings
        if !isRoot {
            found.append(
                Finding(.firewall, .note, "only root can check the firewall's rules", "Run: sudo swarmctl check"))
        }
        if let address = IPAddress(advertised), !has(address) {
            found.append(
                Finding(
                    .addresses, .note, "this node advertises \(address), which none of its interfaces has",
                    "That is right behind NAT. If it is a mistake, run `swarmctl leave` (after `init`, with --force), "
                        + "and repeat this command with another --advertise-addr."))
        }
        return found
    }

    public var passedChecks: [String] {
        if case .failed = trial { return [] }
        var passed: [String] = []
        if ruleset != nil, firewallFindings.isEmpty { passed.append("this machine's firewall") }
        if let haproxy, proxyFindings.isEmpty { passed.append("haproxy \(haproxy)") }
        if let restic, backupFindings.isEmpty { passed.append("restic \(restic)") }
        if trial == .passed { passed.append("a test container") }
        return passed
    }
}

import SwarmClient

extension CommandLimits {
    /// Lines of standard input in which `join -` looks for the token.
    static let joinTokenLines = 64
    /// Size of each of those lines.
    static let joinLineBytes = 4 << 10
    /// Timeout for a node to compare its network with the desired state. Its network process may take 5 s of this.
    static let networkCheckSeconds: Int64 = 15
    /// Size of the firewall ruleset that `check` reads.
    static let rulesetBytes = 16 << 20
}

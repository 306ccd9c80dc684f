/// Tracks which managers reject the node's certificate as outside its validity period.
///
/// A single manager's clock may be wrong while the others still accept the node. The problem is reported on the node
/// only if all reachable managers agree.
public struct CertificateRejections: Sendable {
    private var lapsed: Set<String> = []
    private var silent: Set<String> = []

    public init() {}

    /// - Parameters:
    ///   - address: the manager that rejected the certificate.
    ///   - known: all managers known to the agent.
    /// - Returns: true if every known manager has rejected the certificate or is unreachable.
    public mutating func onLapse(at address: String, known: [String]) -> Bool {
        silent.remove(address)
        lapsed.insert(address)
        return lapsed.union(silent).isSuperset(of: known)
    }

    /// The manager was unreachable: its earlier rejection, if any, still counts.
    public mutating func onSilence(at address: String) {
        if !lapsed.contains(address) { silent.insert(address) }
    }

    /// The manager accepts the node's certificate.
    public mutating func onOther(at address: String) {
        lapsed.remove(address)
        silent.remove(address)
    }
}

/// Why a run failed.
public enum Violation: Error, Hashable, Sendable, CustomStringConvertible {
    /// A safety invariant was violated.
    case safety(String)
    /// The cluster did not make the required progress after the faults ended.
    case liveness(String)

    public var description: String {
        switch self {
        case .safety(let what): "safety: \(what)"
        case .liveness(let what): "liveness: \(what)"
        }
    }
}

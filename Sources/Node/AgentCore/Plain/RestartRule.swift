public import Primitives

/// Docker's restart policy.
public enum RestartRule: Hashable, Sendable {
    case no
    /// After a non-zero exit code, at most `maximum` times since a user started the container; 0 means unlimited.
    case onFailure(maximum: Int)
    case always
    /// Like `always`, but a container stopped by a user stays stopped when the machine or daemon starts.
    case unlessStopped

    /// - Parameters:
    ///   - name: Docker's policy name; empty means `no`.
    ///   - maximum: the retry limit, valid only for `on-failure`.
    public init(name: String, maximum: Int) throws(Failure) {
        guard maximum >= 0 else {
            throw Failure(.invalidArgument, "invalid restart policy: maximum retry count cannot be negative")
        }
        switch name {
        case "", "no": self = .no
        case "on-failure":
            self = .onFailure(maximum: maximum)
            return
        case "always": self = .always
        case "unless-stopped": self = .unlessStopped
        default:
            throw Failure(
                .invalidArgument,
                "invalid restart policy: unknown policy '\(name)'; use one of no, on-failure, always, unless-stopped")
        }
        guard maximum == 0 else {
            throw Failure(
                .invalidArgument,
                "invalid restart policy: maximum retry count can only be used with 'on-failure', not with '\(name)'")
        }
    }

    public var name: String {
        switch self {
        case .no: "no"
        case .onFailure: "on-failure"
        case .always: "always"
        case .unlessStopped: "unless-stopped"
        }
    }

    public var maximum: Int { if case .onFailure(let maximum) = self { maximum } else { 0 } }

    /// Whether a container that exited by itself with this code is restarted.
    func isRestarted(exitCode: Int32, restarts: Int) -> Bool {
        switch self {
        case .no: false
        case .onFailure(let maximum): exitCode != 0 && (maximum == 0 || restarts < maximum)
        case .always, .unlessStopped: true
        }
    }
}

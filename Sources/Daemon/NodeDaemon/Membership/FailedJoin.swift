import ClusterMessages
import ClusterWire
import LinuxSystem
import Logging
import Primitives

/// Rolls back a join that failed locally after the managers had admitted the node, by asking them to remove it.
struct FailedJoin {
    let credentials: Credentials
    let managers: [String]
    let log: Logger

    /// A short timeout, because the user is waiting for the response.
    private static let patience = Duration.seconds(10)

    /// - Returns: the original error, extended by whether the managers still list the node.
    func takeBack(after error: any Error) async -> Failure {
        let failure = error as? Failure ?? Failure(.internal, "\(error)")
        let node = credentials.identity.node
        let connections = NodeConnections(credentials: CredentialStore(credentials) { Clock.wallTime })
        defer { connections.close() }
        let call = LeaveCall(
            connections: connections, request: LeaveRequest(mark: [], earlierMarks: [], takesBack: true),
            patience: FailedJoin.patience
        ) { [managers] in managers }
        let rest: String
        do {
            switch try await call.run() {
            case .gone(isTakenBack: true):
                return Failure(
                    failure.code, "\(failure); the managers had admitted this node, and have taken it off their list")
            case .gone(isTakenBack: false), .copy: rest = "their version is an earlier one"
            case .unknown(let problem): rest = problem
            }
        } catch { rest = "\(error)" }
        log.warning("node \(node) was admitted, has not joined, and is still on the managers' list: \(rest)")
        return Failure(
            failure.code,
            "\(failure); the managers had admitted this node, and still list it as \(node) (\(rest)): join again to replace "
                + "that entry, or remove it there with \(Remedy.removeNode)")
    }
}

/// Stores the key that a machine uses for join requests until it is a member. Managers recognize a retry after a failed
/// join by this key, and replace the node that never connected with the new one.
///
/// The key lasts only until a reboot, so that a clone of the disk counts as another machine.
struct JoinerKeyFile {
    /// A path on an in-memory file system, such as `/run`.
    let path: String

    /// Loads the key, generating it on first use.
    func load() throws -> JoinerCredentials {
        // A corrupt file is replaced.
        if let known = try? File.readText(path, maximumBytes: 1 << 12),
            let credentials = try? JoinerCredentials(keyPEM: known, at: Clock.wallTime)
        {
            return credentials
        }
        let credentials = try JoinerCredentials(at: Clock.wallTime)
        let text = Array(try credentials.keyPEM().utf8)
        do throws(Errno) {
            try File.replace(path, with: text, mode: 0o600, isDurable: false)
        } catch { throw Failure(.unavailable, "cannot write \(path)", cause: error) }
        return credentials
    }

    func remove() { try? File.remove(path) }
}

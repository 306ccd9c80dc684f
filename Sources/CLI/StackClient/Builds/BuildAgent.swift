import FoundationEssentials
import Glibc
package import SwarmClient

/// Finds the SSH agent for a build's `RUN --mount=type=ssh`. The daemon mounts its socket, so it must run on this machine.
package enum BuildAgent {
    private static let startMilliseconds = 5_000
    private static let pollMilliseconds = 20

    /// - Parameter source: an agent's socket, or a private key; empty for the user's agent.
    /// - Returns: the absolute path of a socket.
    package static func socket(for source: String, _ engine: EngineClient) throws -> String {
        guard case .socket = engine.endpoint else {
            throw CommandFailure("it works only with a daemon on this machine, not with \(engine.address)")
        }
        let path = source.isEmpty ? ProcessInfo.processInfo.environment["SSH_AUTH_SOCK"] ?? "" : source
        guard !path.isEmpty else { throw CommandFailure("no SSH agent is running (SSH_AUTH_SOCK is not set)") }
        let absolute = URL(fileURLWithPath: path).path
        if kind(of: path) == S_IFSOCK { return absolute }
        let fault = "\(path) is not the socket of an SSH agent, nor a private key"
        guard kind(of: path) == S_IFREG else { throw CommandFailure(fault) }
        do { return try start(withKey: absolute) } catch { throw CommandFailure("\(fault) that can be used: \(error)") }
    }

    /// The agent lasts as long as its command, which ends with this process, even if that is killed.
    private static func start(withKey key: String) throws -> String {
        let path = "/tmp/swarm-agent-\(UUID().uuidString)"
        _ = try Tool.startDetached(
            ["ssh-agent", "-a", path, "tail", "--pid=\(getpid())", "-f", "/dev/null"], log: "/dev/null")
        let add = ["env", "SSH_AUTH_SOCK=\(path)", "ssh-add"]
        for _ in 0..<(startMilliseconds / pollMilliseconds) {
            // ssh-add exits with 2 while it reaches no agent.
            if try Tool.capture(add + ["-l"]).status != 2 { break }
            usleep(UInt32(pollMilliseconds * 1_000))
        }
        try Tool.run(add + [key])
        return path
    }

    private static func kind(of path: String) -> mode_t? {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }
}

import ContainerRuntime
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// A child process on the host that runs to completion unless it is terminated.
final class RunningChild: Sendable {
    private struct State {
        var process: Int32?
        var isEnded = false
    }

    private let state = Mutex(State())

    private static let folders = ["/usr/local/bin", "/usr/bin", "/bin"]

    /// Runs the program and blocks until it exits.
    ///
    /// - Returns: the exit code, and the combined stdout and stderr.
    func run(_ name: String, _ arguments: [String], _ environment: [String]) throws(Failure) -> (Int32, String) {
        guard let path = RunningChild.folders.map({ "\($0)/\(name)" }).first(where: File.exists) else {
            throw Failure(.failedPrecondition, "\(name) is not installed on this node")
        }
        return try ContainerRuntime.attempt("run \(path)") { () throws(Errno) in
            let program = try File.open(path, File.pathOnly)
            let null = try File.open("/dev/null", O_RDWR)
            let output = try File.inMemory(named: "output", [])
            // Spawn under the lock, so that `end()` cannot run before the pid is known.
            let process = try state.withLock { state throws(Errno) -> Int32? in
                guard !state.isEnded else { return nil }
                state.process = try ChildProcess.spawn(
                    program, arguments: [name] + arguments, environment: environment,
                    descriptors: [null.number, output.number, output.number], isSessionLeader: true)
                return state.process
            }
            guard let process else { return (128 + SIGTERM, "") }
            // Wait without reaping, so that the pid is not reused while `end()` could still signal it.
            var information = siginfo_t()
            while waitid(P_PID, id_t(process), &information, Int32(WEXITED | WNOWAIT)) == -1 {
                guard Errno.current == .interrupted else { break }
            }
            state.withLock { $0.process = nil }
            let end = try ChildProcess.wait(process)
            let bytes = try output.read(upTo: ImageBuildLimits.gitOutputBytes, at: 0)
            return (end.exitCode, String(decoding: bytes, as: UTF8.self))
        }
    }

    /// Terminates the process and its process group.
    func end() {
        state.withLock { state in
            state.isEnded = true
            if let process = state.process { kill(-process, SIGTERM) }
        }
    }
}

import ClusterModel
import DockerSchema
import NIOCore
import Operations
import SwarmClient

/// The size of a terminal in characters.
struct ShellSize: Codable, Hashable, Sendable {
    var columns: UInt16
    var rows: UInt16
}

extension ShellSize {
    /// Returns nil unless both are numbers from 1 to 65535.
    init?(columns: String?, rows: String?) {
        guard let columns = UInt16(columns ?? ""), let rows = UInt16(rows ?? ""), columns > 0, rows > 0 else {
            return nil
        }
        self.init(columns: columns, rows: rows)
    }
}

/// An interactive shell in a task's container. The manager forwards its execs to the task's node.
///
/// An exec with a terminal outlives its client, and the API cannot signal it. So a second exec, the watchdog, ends the
/// shell. It has no terminal, so its input ends with the connection, even if the dashboard is killed.
struct TaskShell: Sendable {
    let engine: EngineClient
    let taskID: String
    /// The shells to try, in order.
    var programs = ["bash", "sh"]

    /// The input side of a running shell.
    struct Terminal: Sendable {
        /// The task's name, such as `web.2`.
        let name: String
        let input: EngineConnection.Sender
        fileprivate let engine: EngineClient
        fileprivate let execID: String

        func resize(to size: ShellSize) async throws {
            try await engine.send(
                "POST", ["exec", execID, "resize"], [("h", "\(size.rows)"), ("w", "\(size.columns)")])
        }
    }

    /// Reads the shell's process ID, then ends that process unless a second line follows.
    private static let watchdog = """
        read shell || exit; read exited && exit; kill -HUP $shell; n=0; \
        while [ $n -lt \(DashboardLimits.shellHangUpSeconds) ]; do sleep 1; kill -0 $shell || exit; n=$((n+1)); done; \
        kill -KILL $shell
        """
    /// Precedes the process ID that each exec prints first.
    private static let marker = "swarm-pid="
    /// Detaching cannot be turned off, and the default keys would withhold ctrl-p from the shell.
    private static let detachKeys = "ctrl-],ctrl-^,ctrl-],ctrl-^,ctrl-],ctrl-^"

    /// Runs the shell until it exits, and returns its exit code.
    ///
    /// - Parameter onStart: called once cancelling the task ends the shell.
    func run(
        _ size: ShellSize, onStart: (Terminal) -> Void, output: (ByteBuffer) async throws -> Void
    ) async throws -> Int32 {
        let task = try await engine.get(["tasks", taskID], as: Docker.Task.self)
        let name = task.place
        guard task.Status.State == "running", let container = task.Status.ContainerStatus?.ContainerID else {
            throw CommandFailure("task \(name) is not running (its state is \(task.Status.State)): choose another task")
        }
        for program in programs {
            let watching = TaskShell.request(program, TaskShell.watchdog, terminal: nil)
            let code = try await start(watching, in: container) { _, _, watchdog in
                let request = TaskShell.request(program, "exec \(program)", terminal: size)
                return try await start(request, in: container) { id, started, shell in
                    try await watchdog.sender.send(ByteBuffer(string: "\(started.pid)\n"))
                    onStart(Terminal(name: name, input: shell.sender, engine: engine, execID: id))
                    if !started.output.isEmpty { try await output(ByteBuffer(bytes: started.output)) }
                    while let bytes = try await shell.next() { try await output(bytes) }
                    guard let code = try await engine.exitCode(ofExec: id) else {
                        throw CommandFailure("the shell has ended without an exit code")
                    }
                    // The watchdog is gone already if the container has stopped.
                    try? await watchdog.sender.send(ByteBuffer(string: "\n"))
                    return code
                }
            }
            if let code { return code }
        }
        throw CommandFailure(
            "task \(name) has no shell: its image contains neither \(programs.joined(separator: " nor ")). "
                + "`swarmctl exec \(name) COMMAND` runs the programs that it has")
    }

    static func request(_ program: String, _ script: String, terminal size: ShellSize?) -> Docker.ExecCreate {
        var request = Docker.ExecCreate()
        (request.AttachStdin, request.AttachStdout, request.AttachStderr) = (true, true, true)
        request.Cmd = [program, "-c", "echo \(marker)$$; \(script)"]
        guard let size else { return request }
        request.Tty = true
        request.Env = ["TERM=xterm-256color"]
        request.ConsoleSize = [size.rows, size.columns]
        request.DetachKeys = detachKeys
        return request
    }

    /// Starts an exec, and calls `body` with its ID once it has printed its process ID.
    ///
    /// - Returns: nil if the image lacks the program.
    private func start(
        _ request: Docker.ExecCreate, in container: String,
        _ body: (String, Start, inout EngineConnection) async throws -> Int32?
    ) async throws -> Int32? {
        let path = ContainerName(container).path("exec")
        let id = try await engine.post(path, [], request, as: Docker.ContainerCreated.self).Id
        // `Tty` asks for output without frames here, also from the watchdog.
        let options = Docker.ExecStart(Detach: false, Tty: true)
        return try await engine.hijack("POST", ["exec", id, "start"], [], options) { connection in
            var bytes: [UInt8] = []
            while bytes.count < DashboardLimits.shellStartBytes, let piece = try await connection.next() {
                bytes += piece.readableBytesView
                if let start = Start(bytes) { return try await body(id, start, &connection) }
            }
            // The daemon sends its error in place of the output. 127 also stands for a missing working directory.
            let reason = String(decoding: bytes, as: UTF8.self).trimmed
            let exec = try await engine.get(["exec", id, "json"], as: Docker.Exec.self)
            let cause = exec.Cause?.model ?? LegacyText.start(reason).cause
            if exec.ExitCode == 127, cause?.kind(StartCause.self) != .directoryMissing { return nil }
            throw CommandFailure("cannot start a shell: \(reason.isEmpty ? "it ended without a message" : reason)")
        }
    }

    /// The first output of an exec.
    struct Start: Hashable {
        /// In the container's PID namespace.
        var pid: UInt32
        /// The output after the line with the process ID.
        var output: [UInt8]

        /// Returns nil until that line is complete.
        init?(_ bytes: [UInt8]) {
            guard let first = bytes.firstRange(of: Array(TaskShell.marker.utf8))?.upperBound,
                let end = bytes[first...].firstIndex(of: UInt8(ascii: "\n")),
                let pid = UInt32(
                    String(decoding: bytes[first..<end].filter { $0 != UInt8(ascii: "\r") }, as: UTF8.self))
            else { return nil }
            self.pid = pid
            output = Array(bytes[(end + 1)...])
        }
    }
}

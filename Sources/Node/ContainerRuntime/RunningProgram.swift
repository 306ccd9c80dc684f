import Glibc
public import LaunchProtocol
public import LinuxSystem
import Primitives
import Synchronization

/// An additional program to run in a running container.
public struct ProgramRequest: Hashable, Sendable {
    public var arguments: [String]
    /// `KEY=VALUE` entries, added to the container's environment.
    public var environment: [String] = []
    /// Nil means the container's user.
    public var user: String?
    public var workingDirectory: String?
    /// Grants all capabilities that the node has. The container's seccomp filter still applies, as in Docker.
    public var isPrivileged = false
    /// Gives the program its own terminal.
    public var terminal = false
    public var terminalSize: TerminalSize?
    /// The streams that the caller wants; the others are /dev/null. With none, the program outlives this process.
    public var input = false
    public var output = false
    public var error = false

    public init(arguments: [String]) {
        self.arguments = arguments
    }
}

/// A program that ``Container/run(_:)`` has started. Releasing the handle does not affect it.
public final class RunningProgram: Sendable {
    /// The caller's ends of the program's streams, initially in blocking mode.
    public enum Streams: Sendable {
        case none
        /// The terminal's master side, for reading and writing. Reads fail with EIO once the container has closed the
        /// terminal.
        case terminal(SharedDescriptor)
        case pipes(input: SharedDescriptor?, output: SharedDescriptor?, error: SharedDescriptor?)
    }

    /// In the node's pid namespace.
    public let pid: Int32
    private let end: SupervisorConnection.ProgramEnd
    private let state: Mutex<State>

    private struct State {
        var streams: Streams
        /// Weak, so that the terminal closes when its owner releases it.
        weak var terminal: SharedDescriptor?
    }

    init(pid: Int32, streams: Streams, end: SupervisorConnection.ProgramEnd) {
        self.pid = pid
        self.end = end
        var state = State(streams: streams)
        if case .terminal(let terminal) = streams { state.terminal = terminal }
        self.state = Mutex(state)
    }

    /// Hands the streams to the first caller; later calls return `.none`. No reference is kept, so releasing a stream
    /// closes it.
    public var streams: Streams {
        state.withLock { state in
            defer { state.streams = .none }
            return state.streams
        }
    }

    /// Sets the terminal's size; does nothing if no terminal is connected.
    public func resize(columns: UInt16, rows: UInt16) throws {
        guard let terminal = state.withLock({ $0.terminal }) else { return }
        try ContainerRuntime.attempt("resize the terminal of program \(pid)") { () throws(Errno) in
            try Terminal.resize(terminal.descriptor, columns: columns, rows: rows)
        }
    }

    /// Waits for the exit and returns the exit code, or 128 plus the signal number. Any number of callers may wait.
    public func wait() async throws -> Int32 {
        guard let exitCode = try await end.value() else {
            throw Failure(.dataLoss, "the supervisor of program \(pid)'s container ended before the program did")
        }
        return exitCode
    }
}

extension Container {
    /// Runs another program with the container's restrictions and its own streams.
    ///
    /// Returns once the program runs. Throws a ``LaunchFailure`` if it cannot be run, with Docker's exit code: 126 or
    /// 127 if the exec failed.
    public func run(_ program: ProgramRequest) async throws -> RunningProgram {
        let what = "run a program in container \(id)"
        guard try await !isPausedByUser() else {
            throw Failure(.failedPrecondition, "cannot \(what): it is paused; unpause it first")
        }
        let answer = try await requestIfSupported(.run(ProgramLaunch(program)), what: what)
        var descriptors = answer.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) }[...]
        guard case .running(let pid) = answer.reply, let end = answer.end,
            descriptors.count == program.descriptorCount
        else {
            throw Failure(.internal, "the supervisor of container \(id) said something unexpected")
        }
        let streams: RunningProgram.Streams
        if program.isDetached {
            streams = .none
        } else if program.terminal {
            streams = .terminal(descriptors[0])
        } else {
            streams = .pipes(
                input: program.input ? descriptors.popFirst() : nil,
                output: program.output ? descriptors.popFirst() : nil,
                error: program.error ? descriptors.popFirst() : nil)
        }
        return RunningProgram(pid: pid, streams: streams, end: end)
    }
}

extension ProgramRequest {
    fileprivate var isDetached: Bool { !input && !output && !error }

    fileprivate var descriptorCount: Int {
        if terminal { return isDetached ? 0 : 1 }
        return [input, output, error].count { $0 }
    }
}

extension ProgramLaunch {
    fileprivate init(_ request: ProgramRequest) {
        self.init(
            arguments: request.arguments,
            streams: request.terminal
                ? .terminal(request.terminalSize, isConnected: !request.isDetached)
                : .pipes(StreamSelection(input: request.input, output: request.output, error: request.error)))
        environment = request.environment
        user = request.user
        workingDirectory = request.workingDirectory
        isPrivileged = request.isPrivileged
    }
}

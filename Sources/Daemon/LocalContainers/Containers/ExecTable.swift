import ClusterModel
import ContainerRuntime
import EnginePorts
import LaunchProtocol
import LinuxSystem
import Primitives

/// Tracks execs: programs that users run in a container besides its main one. Only detached execs are independent of
/// swarmd.
package actor ExecTable {
    private struct Entry {
        var containerID: String
        var request: APIExecRequest
        var program: RunningProgram?
        var exitCode: Int32?
        var cause: StartCause?
        var isStarted = false
        /// The exec's terminal, held while the program runs so that it can be resized. Nil without a terminal.
        var terminal: SharedDescriptor?
        /// Completes when the exit code is known.
        var ending: Task<Void, Never>?
    }

    private var entries: [String: Entry] = [:]
    /// Ids of finished execs, oldest first.
    private var ended: [String] = []
    /// Ids of the most recently created execs, started or not.
    private var prepared: [String] = []

    package init() {}

    func create(in container: String, _ request: APIExecRequest) throws -> String {
        guard !request.arguments.isEmpty else { throw Failure(.invalidArgument, "No exec command specified") }
        var random = SystemRandomNumberGenerator()
        let id = Hexadecimal.text(of: (0..<32).map { _ in UInt8.random(in: .min ... .max, using: &random) })
        entries[id] = Entry(containerID: container, request: request)
        prepared.append(id)
        // Some clients create execs and never start them.
        if prepared.count > ContainerLimits.preparedExecs, case let oldest = prepared.removeFirst(),
            entries[oldest]?.isStarted == false
        {
            entries[oldest] = nil
        }
        return id
    }

    private func find(_ id: String) throws(Failure) -> Entry {
        guard let entry = entries[id] else { throw Failure(.notFound, "No such exec instance: \(id)") }
        return entry
    }

    func details(_ id: String) throws(Failure) -> ExecDetails {
        let entry = try find(id)
        var details = ExecDetails(
            id: id, containerID: entry.containerID, request: entry.request,
            isRunning: entry.isStarted && entry.exitCode == nil, exitCode: entry.exitCode, pid: entry.program?.pid ?? 0)
        details.cause = entry.cause
        return details
    }

    /// The ids of the container's execs that have not exited.
    func ids(in container: String) -> [String] {
        entries.filter { $0.value.containerID == container && $0.value.exitCode == nil }.keys.sorted()
    }

    /// - Parameter onEnd: receives the exit code, even if the program could not be started.
    /// - Returns: the program's streams, or nil if `isDetached`.
    func start(
        _ id: String, in container: Container, isDetached: Bool, onEnd: @escaping @Sendable (Int32) -> Void
    ) async throws -> ProgramStreams? {
        let entry = try find(id)
        guard !entry.isStarted else {
            throw Failure(.conflict, "exec \(id.prefix(12)) was started before: create another one")
        }
        entries[id]?.isStarted = true
        let program: RunningProgram
        do {
            program = try await container.run(ProgramRequest(entry.request, isDetached: isDetached))
        } catch {
            let code = (error as? LaunchFailure)?.execExitCode ?? LaunchFailure.notExecutable
            entries[id]?.cause = (error as? LaunchFailure)?.startCause ?? .other
            end(id, code: code)
            onEnd(code)
            throw (error as? LaunchFailure).map { Failure(.invalidArgument, "exec failed: \($0)") } ?? error
        }
        entries[id]?.program = program
        entries[id]?.ending = Task {
            // The wait fails if the supervisor has died, and the whole container with it.
            let code = (try? await program.wait()) ?? 137
            end(id, code: code)
            onEnd(code)
        }
        if isDetached { return nil }
        let streams = program.streams
        if case .terminal(let terminal) = streams { entries[id]?.terminal = terminal }
        return ProgramStreams(streams)
    }

    func awaitEnd(of id: String) async throws { try await find(id).ending?.value }

    private func end(_ id: String, code: Int32) {
        entries[id]?.exitCode = code
        entries[id]?.program = nil
        entries[id]?.terminal = nil
        ended.append(id)
        while ended.count > ContainerLimits.endedExecs { entries[ended.removeFirst()] = nil }
    }

    func resize(_ id: String, columns: UInt16, rows: UInt16) async throws {
        guard let program = try find(id).program else {
            throw Failure(.conflict, "exec \(id.prefix(12)) is not running")
        }
        try program.resize(columns: columns, rows: rows)
    }
}

extension LaunchFailure {
    /// Docker's exit code for a failed exec. Never 125, which is reserved for the container's main program.
    fileprivate var execExitCode: Int32 {
        guard exitCode == LaunchFailure.runtimeFailed else { return exitCode }
        return stage == "chdir" && errno == Errno.noSuchFile.rawValue
            ? LaunchFailure.notFound : LaunchFailure.notExecutable
    }

    fileprivate var startCause: StartCause {
        switch exitCode {
        case LaunchFailure.notFound: .programMissing
        case LaunchFailure.notExecutable: .notExecutable
        default: execExitCode == LaunchFailure.notFound ? .directoryMissing : .other
        }
    }
}

extension ProgramRequest {
    fileprivate init(_ request: APIExecRequest, isDetached: Bool) {
        self.init(arguments: request.arguments)
        environment = request.environment
        user = request.user.isEmpty ? nil : request.user
        workingDirectory = request.workingDirectory.isEmpty ? nil : request.workingDirectory
        isPrivileged = request.isPrivileged
        terminal = request.hasTerminal
        terminalSize = request.size.map { LaunchProtocol.TerminalSize(columns: $0.columns, rows: $0.rows) }
        input = request.input && !isDetached
        output = request.output && !isDetached
        error = request.error && !isDetached
    }
}

extension ProgramStreams {
    init(_ streams: RunningProgram.Streams) {
        switch streams {
        case .none: self = .pipes(input: nil, output: nil, error: nil)
        case .terminal(let descriptor): self = .terminal(descriptor)
        case .pipes(let input, let output, let error): self = .pipes(input: input, output: output, error: error)
        }
    }
}

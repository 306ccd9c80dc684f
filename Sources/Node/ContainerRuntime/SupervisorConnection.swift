import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives
import Synchronization

/// The daemon's end of one supervisor's control socket: requests, their answers, and how the container ended.
final class SupervisorConnection: Sendable {
    /// A reply, with descriptors that the caller owns.
    struct Answer: Sendable {
        var reply: ControlReply
        var descriptors: [Int32]
        /// For a started program: its future exit code.
        var end: ProgramEnd?
    }

    /// Nil if the supervisor exited before reporting the exit code.
    typealias ProgramEnd = Announcement<Int32?>

    /// The container's final outcome.
    enum Outcome: Sendable {
        case exited(ExitRecord)
        /// The supervisor ended without a record: it was killed, or the disk was full.
        case lost
    }

    private struct Pending {
        var continuation: CheckedContinuation<Answer, any Error>
        var deadline: Instant
        var what: String
    }

    private struct State {
        var nextNumber: UInt32 = 1
        var pending: [UInt32: Pending] = [:]
        /// An unsolicited message that arrived before any caller waited for it.
        var early: ControlReply?
        /// Programs that run, by the number of the request that started them.
        var programs: [UInt32: ProgramEnd] = [:]
        var wake: (@Sendable () -> Void)?
    }

    let socket: MessageSocket
    private let id: String
    private let stateFolder: String
    private let state = Mutex(State())
    private let announcedOutcome = Announcement<Outcome>()
    /// A failure reported after the container's exit; nil once the supervisor has exited without one.
    private let lastFault = Announcement<LaunchFailure?>()

    init(_ socket: consuming MessageSocket, id: String, stateFolder: String) {
        self.socket = socket
        self.id = id
        self.stateFolder = stateFolder
    }

    func whenRequesting(_ wake: @escaping @Sendable () -> Void) {
        state.withLock { $0.wake = wake }
    }

    // MARK: For callers

    /// Sends a request and waits for its answer; a refusal is thrown.
    func request(
        _ body: ControlRequest, what: String, descriptors: [Int32] = [],
        timeout: Duration = RuntimeLimits.requestTimeout
    ) async throws -> Answer {
        let answer = try await withCheckedThrowingContinuation { continuation in
            submit(body, what, descriptors, timeout, continuation)
        }
        if case .failed(let failure) = answer.reply { throw failure }
        return answer
    }

    private func submit(
        _ body: ControlRequest, _ what: String, _ descriptors: [Int32], _ timeout: Duration,
        _ continuation: CheckedContinuation<Answer, any Error>
    ) {
        let number: UInt32? = state.withLock { state in
            if announcedOutcome.isKnown { return nil }
            let number = state.nextNumber
            state.nextNumber = number == .max ? 1 : number + 1
            state.pending[number] = Pending(
                continuation: continuation, deadline: Clock.now + timeout, what: what)
            return number
        }
        guard let number else { return continuation.resume(throwing: hasEnded(what)) }
        do throws(Errno) {
            let message = ControlMessage(number: number, body: body).versionedBytes
            guard message.count <= LaunchLimits.messageBytesMax else { throw .messageTooLong }
            try socket.send(message, descriptors: descriptors, waits: false)
        } catch {
            // Only requests to run a program can reach the size limit.
            let excess =
                "the environment and the arguments are too large: the limit is \(LaunchLimits.messageBytesMax >> 10) KiB"
            let failure =
                error == .messageTooLong
                ? Failure(.invalidArgument, "cannot \(what): \(excess)")
                : Failure(.unavailable, "cannot \(what): the supervisor of container \(id) says \(error)")
            // The reactor may have noticed the supervisor's exit first and already resumed the caller.
            state.withLock { $0.pending.removeValue(forKey: number) }?.continuation.resume(throwing: failure)
        }
        state.withLock { $0.wake }?()
    }

    /// Waits for the supervisor's first message: `created`, or a failure.
    func firstMessage(timeout: Duration) async throws -> ControlReply {
        let what = "create the container"
        return try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Answer, any Error>) in
            let known: Result<Answer, any Error>? = state.withLock { state in
                if let early = state.early { return .success(Answer(reply: early, descriptors: [])) }
                if announcedOutcome.isKnown { return .failure(hasEnded(what)) }
                state.pending[0] = Pending(continuation: continuation, deadline: Clock.now + timeout, what: what)
                return nil
            }
            if let known { return continuation.resume(with: known) }
            state.withLock { $0.wake }?()
        }.reply
    }

    /// Waits for the container's exit; throws only if the waiting task is cancelled.
    func outcome() async throws -> Outcome { try await announcedOutcome.value() }

    /// Waits until the supervisor exits, or reports a failure after the container's exit.
    func faultAfterEnd() async throws -> LaunchFailure? { try await lastFault.value() }

    private func hasEnded(_ what: String) -> Failure {
        Failure(.failedPrecondition, "cannot \(what): container \(id) has ended")
    }

    // MARK: For the reactor

    var hasDeadline: Bool { state.withLock { !$0.pending.isEmpty } }

    func expire(_ now: Instant) {
        let overdue = state.withLock { state in
            let numbers = state.pending.filter { $0.value.deadline <= now }.keys.sorted()
            return numbers.compactMap { state.pending.removeValue(forKey: $0) }
        }
        for request in overdue {
            request.continuation.resume(
                throwing: Failure(
                    .deadlineExceeded, "cannot \(request.what): the supervisor of container \(id) does not answer"))
        }
    }

    /// Reads one message; returns false once the connection is closed.
    func read() -> Bool {
        let message: MessageSocket.Message?
        do throws(Errno) {
            message = try socket.receive(maximumBytes: LaunchLimits.messageBytesMax, waits: false)
        } catch {
            return error == .tryAgain
        }
        guard let message else { return false }
        guard let decoded = try? ControlMessage<ControlReply>(versionedBytes: message.bytes) else {
            for descriptor in message.descriptors { close(descriptor) }
            return true
        }
        if decoded.number == 0, announcedOutcome.isKnown, case .failed(let failure) = decoded.body {
            lastFault.announce(failure)
            return true
        }
        if case .exited(let record) = decoded.body { announcedOutcome.announce(.exited(record)) }
        if case .ended(let exitCode) = decoded.body {
            state.withLock { $0.programs.removeValue(forKey: decoded.number) }?.announce(exitCode)
            return true
        }
        var end: ProgramEnd?
        let pending = state.withLock { state in
            if decoded.number == 0, state.pending[0] == nil { state.early = state.early ?? decoded.body }
            let pending = state.pending.removeValue(forKey: decoded.number)
            if pending != nil, case .running = decoded.body {
                end = ProgramEnd()
                state.programs[decoded.number] = end
            }
            return pending
        }
        if let pending {
            pending.continuation.resume(
                returning: Answer(reply: decoded.body, descriptors: message.descriptors, end: end))
        } else {
            for descriptor in message.descriptors { close(descriptor) }
        }
        return true
    }

    /// The supervisor is gone: resolves the outcome from its exit record, if there is one, and fails pending requests.
    func ended() {
        let record = SupervisorRecords.readExit(stateFolder)
        announcedOutcome.announce(record.map(Outcome.exited) ?? .lost)
        let (pending, programs) = state.withLock { state in
            defer { (state.pending, state.programs) = ([:], [:]) }
            return (state.pending.sorted { $0.key < $1.key }.map(\.value), state.programs.values)
        }
        for request in pending { request.continuation.resume(throwing: hasEnded(request.what)) }
        for program in programs { program.announce(nil) }
        lastFault.announce(nil)
    }
}

/// The records that a supervisor writes to a container's directory.
enum SupervisorRecords {
    static func readExit(_ folder: String) -> ExitRecord? {
        read(folder + "/" + ExitRecord.fileName).flatMap { try? ExitRecord(versionedBytes: $0) }
    }

    static func readState(_ folder: String) -> StateRecord? {
        read(folder + "/" + StateRecord.fileName).flatMap { try? StateRecord(versionedBytes: $0) }
    }

    private static func read(_ path: String) -> [UInt8]? {
        try? File.read(path, maximumBytes: LaunchLimits.recordBytesMax)
    }
}

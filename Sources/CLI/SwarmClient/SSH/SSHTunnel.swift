import Dispatch
import Glibc
import Synchronization

/// A local socket that leads to a node's daemon through the system's `ssh`. It lives until the process ends.
package final class SSHTunnel: Sendable {
    /// The node's first answer to ``SharedLink/offer``.
    enum Greeting: Hashable {
        case shared
        /// The node's swarmctl only copies bytes, so each connection needs its own `ssh`.
        case plain
        /// As ``plain``, and the shell's startup files print text before each answer.
        case plainAfterText

        static let answer = Array("HTTP/1.1 ".utf8)

        /// Returns nil if more output is needed. Output of the shell's startup files is skipped.
        init?(_ output: [UInt8]) {
            if output.firstRange(of: SharedLink.acceptance) != nil {
                self = .shared
            } else if let range = output.firstRange(of: Greeting.answer) {
                self = range.lowerBound == 0 ? .plain : .plainAfterText
            } else {
                return nil
            }
        }
    }

    private let address: String
    private let destination: SSHDestination
    private let store: ContextStore
    private let login = Mutex<Task<String, any Error>?>(nil)
    private let link = Mutex<SharedLink?>(nil)

    init(_ address: String, daemon: String?, role: SSHDestination.Role, store: ContextStore) throws {
        self.store = store
        self.address = address
        var destination = try SSHDestination(address)
        destination.daemon = daemon
        destination.role = role
        destination.setsPath = store.needsPath(destination)
        self.destination = destination
    }

    /// Returns the socket's path. The first call logs in; a failed login is not repeated.
    package func socket() async throws -> String {
        let task = login.withLock { login in
            let task = login ?? Task.detached { try await BlockingIO.run { try self.open(self.destination) } }
            login = task
            return task
        }
        do {
            let path = try await task.value
            guard link.withLock({ $0 })?.hasEnded != true else { throw CommandFailure(SSHTunnel.loss) }
            return path
        } catch {
            var failure = CommandFailure("cannot reach the daemon at \(address): \(error)", status: .unreachable)
            failure.isDaemonSilent = (error as? CommandFailure)?.isDaemonSilent == true
            throw failure
        }
    }

    private static let loss = "the SSH connection was lost"

    /// Why a connection has just failed, if the tunnel knows.
    func fault(advising advice: String) -> String? {
        guard let link = link.withLock({ $0 }) else { return nil }
        if link.hasEnded { return SSHTunnel.loss }
        return link.refusal.map { "\($0). \(advice)" }
    }

    private func open(_ destination: SSHDestination) throws -> String {
        signal(SIGPIPE, SIG_IGN)
        let (listener, path) = try BlockingIO.listenPrivately()
        let (stream, other) = try SSHProcess.socketPair()
        let ssh = try SSHProcess(destination, socket: other)
        let greeting: Greeting?
        do {
            greeting = try ssh.duringLogin { try greet(stream) }
        } catch {
            ssh.terminate()
            throw error
        }
        guard let greeting else {
            let (status, errors) = ssh.waitForEnd()
            for descriptor in [listener, stream] { close(descriptor) }
            guard status == CommandFailure.Status.programMissing.rawValue, !destination.setsPath else {
                var failure = CommandFailure(destination.fault(status: status, errors: errors))
                failure.isDaemonSilent = SSHDestination.isDaemonSilent(status: status, errors: errors)
                throw failure
            }
            var searching = destination
            searching.setsPath = true
            return try open(searching)
        }
        if destination.setsPath { store.rememberNeedOfPath(destination) }
        let shared = greeting == .shared ? SharedLink(input: stream, output: stream) : nil
        link.withLock { $0 = shared }
        BlockingIO.detach {
            if let shared { shared.run() } else { while BlockingIO.read(upTo: 1024, from: stream) != nil {} }
            shutdown(stream, Int32(SHUT_RDWR))
            ssh.waitForEnd()
        }
        BlockingIO.detach { self.serve(listener, shared, to: destination, skipsText: greeting == .plainAfterText) }
        return path
    }

    /// Returns nil if ssh has ended.
    private func greet(_ stream: Int32) throws -> Greeting? {
        _ = BlockingIO.write(SharedLink.offer, to: stream)
        let deadline = ContinuousClock.now + .seconds(SSHLimits.loginSeconds)
        var output: [UInt8] = []
        while output.count < SSHLimits.greetingBytes {
            let left = Int32(max(0, (deadline - .now) / .milliseconds(1)))
            guard BlockingIO.wait(for: POLLIN, of: stream, milliseconds: left) else {
                throw CommandFailure("the SSH login was not complete within \(SSHLimits.loginSeconds) s")
            }
            guard let bytes = BlockingIO.read(upTo: SSHLimits.greetingBytes, from: stream) else { return nil }
            output += bytes
            if let greeting = Greeting(output) { return greeting }
        }
        throw CommandFailure(
            "the login printed more than the limit of \(SSHLimits.greetingBytes) bytes: make the startup files of the "
                + "user's shell on \(destination.host) silent")
    }

    private func serve(_ listener: Int32, _ shared: SharedLink?, to destination: SSHDestination, skipsText: Bool) {
        defer { close(listener) }
        while true {
            let socket = accept(listener, nil, nil)
            if socket < 0, errno == EINTR || errno == ECONNABORTED { continue }
            guard socket >= 0 else { return Console.error("swarmctl: \(address): \(Tool.errorText())") }
            _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
            if let shared {
                shared.carry(socket)
                continue
            }
            do {
                let ssh = try SSHProcess(destination, socket: skipsText ? SSHTunnel.skippingText(socket) : socket)
                BlockingIO.detach { ssh.waitForEnd() }
            } catch { Console.error("swarmctl: \(address): \(error)") }
        }
    }

    /// Takes over a client's socket, and returns one for ssh whose output reaches the client from the first answer on.
    private static func skippingText(_ client: Int32) throws -> Int32 {
        let (own, other): (Int32, Int32)
        do { (own, other) = try SSHProcess.socketPair() } catch {
            close(client)
            throw error
        }
        @Sendable func copy(from source: Int32, to target: Int32) {
            while let bytes = BlockingIO.read(upTo: SSHLimits.frameBytes, from: source),
                BlockingIO.write(bytes, to: target)
            {}
        }
        let sent = DispatchSemaphore(value: 0)
        BlockingIO.detach {
            copy(from: client, to: own)
            shutdown(own, Int32(SHUT_WR))
            sent.signal()
        }
        BlockingIO.detach {
            var text: [UInt8] = []
            while text.count < SSHLimits.greetingBytes,
                let bytes = BlockingIO.read(upTo: SSHLimits.frameBytes, from: own)
            {
                text += bytes
                guard let start = text.firstRange(of: Greeting.answer)?.lowerBound else { continue }
                if BlockingIO.write(Array(text[start...]), to: client) { copy(from: own, to: client) }
                break
            }
            for socket in [client, own] { shutdown(socket, Int32(SHUT_RDWR)) }
            sent.wait()
            for socket in [client, own] { close(socket) }
        }
        return other
    }
}

import Dispatch
import FoundationEssentials
import Glibc
import LinuxSystem
import Synchronization

/// A running `ssh` with a command at its other end, by default `swarmctl system dial-stdio`. It ends when its input does.
package final class SSHProcess: Sendable {
    private let id: pid_t
    private let errors = Mutex<[UInt8]>([])
    private let errorsEnded = DispatchSemaphore(value: 0)

    /// The process that is logging in, or 0.
    private static let loggingIn = Atomic<pid_t>(0)

    /// - Parameter socket: becomes its standard input and output, and is closed here.
    package init(_ destination: SSHDestination, socket: Int32, command: [String]? = nil) throws {
        defer { close(socket) }
        let folders = (ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin").split(separator: ":")
        let places: [String] = folders.map { "\($0)/ssh" }
        guard let program = places.first(where: { access($0, X_OK) == 0 }) else {
            throw CommandFailure("ssh is not in PATH: install OpenSSH's client (the package openssh-client)")
        }
        let (reader, writer) = try SSHProcess.socketPair()
        defer { close(writer) }
        // ssh stays in the terminal's process group for its prompts. It must outlive Ctrl-C, which `run` passes on.
        let launcher = ["/bin/sh", "-c", "trap '' HUP INT QUIT; exec \"$@\"", "sh", program]
        let arguments = command.map { destination.arguments(running: $0) } ?? destination.arguments
        do {
            id = try Tool.spawn(launcher + arguments, stdin: socket, stdout: socket, stderr: writer)
        } catch {
            close(reader)
            throw error
        }
        BlockingIO.detach { self.showErrors(from: reader, of: destination.host) }
    }

    package static func socketPair() throws -> (Int32, Int32) {
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, BlockingIO.streamType, 0, &ends) == 0 else { throw Errno.current }
        return (ends[0], ends[1])
    }

    /// Shows each line at once, because ssh may be asking the user to touch a key or to visit a page.
    private func showErrors(from descriptor: Int32, of host: String) {
        var rest: [UInt8] = []
        func show(_ line: ArraySlice<UInt8>) {
            let text = String(decoding: line.filter { $0 != 0x0d }, as: UTF8.self)
            if !text.isEmpty { Console.error("\(host): \(text)") }
        }
        while let bytes = BlockingIO.read(upTo: SSHLimits.errorBytes, from: descriptor) {
            errors.withLock { $0 = ($0 + bytes).suffix(SSHLimits.errorBytes) }
            var lines = (rest + bytes).split(separator: 0x0a, omittingEmptySubsequences: false)
            rest = lines[lines.count - 1].count < SSHLimits.errorBytes ? Array(lines.removeLast()) : []
            for line in lines { show(line) }
        }
        show(rest[...])
        close(descriptor)
        errorsEnded.signal()
    }

    package func terminate() { kill(id, SIGTERM) }

    /// Returns the exit status and the end of standard error.
    @discardableResult
    package func waitForEnd() -> (status: Int32, errors: String) {
        let status = Tool.waitForEnd(id)
        _ = errorsEnded.wait(timeout: .now() + .seconds(SSHLimits.errorSeconds))
        return (status, String(decoding: errors.withLock { $0 }, as: UTF8.self))
    }

    /// Ends ssh if swarmctl ends during `body`. Until the login is complete, ssh does not read its input, and would
    /// keep prompting on the terminal.
    package func duringLogin<Value>(_ body: () throws -> Value) rethrows -> Value {
        SSHProcess.loggingIn.store(id, ordering: .sequentiallyConsistent)
        defer { SSHProcess.loggingIn.store(0, ordering: .sequentiallyConsistent) }
        for number in [SIGHUP, SIGINT, SIGQUIT, SIGTERM] {
            var action = sigaction()
            // A command that handles the signal itself leaves by ``ProcessEnd``.
            guard sigaction(number, nil, &action) == 0, action.__sigaction_handler.sa_handler == nil else { continue }
            // After the login, this handler does what the default action does.
            signal(number) { number in
                SSHProcess.endLogin()
                signal(number, SIG_DFL)
                raise(number)
            }
        }
        return try body()
    }

    static func endLogin() {
        let id = loggingIn.load(ordering: .sequentiallyConsistent)
        if id > 0 { kill(id, SIGTERM) }
    }
}

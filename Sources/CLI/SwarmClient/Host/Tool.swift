package import Glibc
import LinuxSystem
import Primitives

/// Runs other programs, such as ssh, and the lab's iproute2, util-linux and nftables.
package enum Tool {
    /// Runs a tool to completion.
    ///
    /// - Throws: ``Failure`` with the command and what it wrote to stderr, when it cannot be run or fails.
    @discardableResult
    package static func run(_ arguments: String...) throws -> String {
        try run(arguments)
    }

    @discardableResult
    package static func run(_ arguments: [String]) throws -> String {
        let (status, output, errors) = try capture(arguments)
        guard status == 0 else {
            throw Failure(
                .internal,
                "`\(arguments.joined(separator: " "))` failed with exit code \(status): \(errors.stripped)")
        }
        return output
    }

    /// Runs a tool to completion, whatever its exit code.
    package static func capture(_ arguments: [String]) throws -> (status: Int32, output: String, errors: String) {
        var output: [Int32] = [0, 0]
        var errors: [Int32] = [0, 0]
        guard pipe(&output) == 0, pipe(&errors) == 0 else { throw Failure(.internal, "no pipe for \(arguments[0])") }
        let pid = try spawn(arguments, stdin: nil, stdout: output[1], stderr: errors[1])
        close(output[1])
        close(errors[1])
        // The lab's tools write less to stderr than a pipe holds, so reading the pipes in sequence cannot deadlock.
        let text = readAll(output[0])
        let problem = readAll(errors[0])
        close(output[0])
        close(errors[0])
        return (waitForEnd(pid), text, problem)
    }

    /// Runs a tool with this process's own terminal and signals, and returns its exit code.
    package static func passThrough(_ arguments: [String]) throws -> Int32 {
        try PassedSignals.pass(toChild: { try spawn(arguments, stdin: 0, stdout: 1, stderr: 2) }, until: waitForEnd)
    }

    /// Starts a program in a new session, with its output appended to a file.
    package static func startDetached(_ arguments: [String], log: String) throws -> pid_t {
        let file = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard file >= 0 else { throw Failure(.internal, "cannot open \(log): \(errorText())") }
        defer { close(file) }
        return try spawn(arguments, stdin: nil, stdout: file, stderr: file, newSession: true)
    }

    /// - Parameter stdin: nil is /dev/null.
    static func spawn(
        _ arguments: [String], stdin: Int32?, stdout: Int32, stderr: Int32, newSession: Bool = false
    ) throws -> pid_t {
        do throws(Errno) {
            let null = try File.open("/dev/null", O_RDONLY)
            let empty = null.number
            // This process may have been started with closed streams.
            let streams = [stdin ?? empty, stdout, stderr].map { fcntl($0, F_GETFD) < 0 ? empty : $0 }
            return try ChildProcess.spawn(command: arguments, descriptors: streams, isSessionLeader: newSession)
        } catch {
            throw Failure(
                .internal, "cannot run \(arguments[0]): \(errorText(error.rawValue)); is it installed? (make deps)")
        }
    }

    /// The exit code, or -1 if the process cannot be awaited.
    static func waitForEnd(_ pid: pid_t) -> Int32 { (try? ChildProcess.wait(pid).exitCode) ?? -1 }

    private static func readAll(_ descriptor: Int32) -> String {
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = read(descriptor, &buffer, buffer.count)
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else { break }
            bytes += buffer[..<count]
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Writes to stderr.
    package static func complain(_ text: String) {
        var text = text
        text.withUTF8 { _ = write(2, $0.baseAddress, $0.count) }
    }

    package static func errorText(_ code: Int32 = errno) -> String { String(cString: strerror(code)) }
}

import FoundationEssentials
import Glibc
import LinuxSystem
import NIOCore

/// Blocking calls for threads that serve one descriptor. The descriptor itself may be non-blocking.
package enum BlockingIO {
    static let streamType = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)

    /// Runs `body` on a thread of its own.
    package static func run<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            detach { continuation.resume(with: Result { try body() }) }
        }
    }

    /// Runs `body` on a thread of its own, without waiting for it. Ends the program if there is no thread to be had.
    package static func detach(_ body: @escaping @Sendable () -> Void) {
        do { try SystemThread.start(name: "swarmctl", body) } catch {
            Console.error("cannot start a thread: \(error). Raise the limit on processes (ulimit -u), or free memory")
            ProcessEnd.leave(1)
        }
    }

    /// - Returns: false after the timeout.
    package static func wait(for events: Int32, of descriptor: Int32, milliseconds: Int32 = -1) -> Bool {
        var polled = pollfd(fd: descriptor, events: Int16(events), revents: 0)
        while true {
            let count = poll(&polled, 1, milliseconds)
            if count >= 0 || errno != EINTR { return count != 0 }
        }
    }

    /// Returns nil at the end of the input, and after an error.
    package static func read(upTo limit: Int, from descriptor: Int32) -> [UInt8]? {
        let bytes = [UInt8](unsafeUninitializedCapacity: limit) { buffer, count in
            repeat {
                count = Glibc.read(descriptor, buffer.baseAddress, limit)
            } while count < 0 && (errno == EINTR || errno == EAGAIN && wait(for: POLLIN, of: descriptor))
            count = max(count, 0)
        }
        return bytes.isEmpty ? nil : bytes
    }

    package static func read(exactly count: Int, from descriptor: Int32) -> [UInt8]? {
        var bytes: [UInt8] = []
        while bytes.count < count {
            guard let piece = read(upTo: count - bytes.count, from: descriptor) else { return nil }
            bytes += piece
        }
        return bytes
    }

    /// - Returns: false if the reader is gone. SIGPIPE must be ignored.
    package static func write(_ bytes: [UInt8], to descriptor: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            guard count >= 0 || errno == EINTR || errno == EAGAIN && wait(for: POLLOUT, of: descriptor) else {
                return false
            }
            rest = rest.dropFirst(max(count, 0))
        }
        return true
    }

    package static func connect(to path: String) throws -> Int32 {
        try socket(at: path) { Glibc.connect($0, $1, $2) == 0 }
    }

    /// Listens at a socket whose name is removed at once, so that even a killed process leaves no file.
    ///
    /// - Returns: the listener, and a path in /proc by which this process connects to it.
    static func listenPrivately() throws -> (listener: Int32, path: String) {
        let parent = ProcessInfo.processInfo.environment["TMPDIR"].flatMap { $0.isEmpty ? nil : $0 } ?? "/tmp"
        var template = Array((parent + "/swarmctl-XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else {
            throw CommandFailure("cannot create a folder in \(parent): \(Errno.current). Set TMPDIR to a writable one")
        }
        defer { rmdir(template) }
        // O_PATH, which the Glibc module does not export.
        let flags = 0o10000000 | O_CLOEXEC
        let folder = open(template, flags)
        guard folder >= 0 else { throw Errno.current }
        defer { close(folder) }
        // TMPDIR may be longer than a socket's address.
        let name = "/proc/self/fd/\(folder)/socket"
        defer { unlink(name) }
        let listener = try socket(at: name) { bind($0, $1, $2) == 0 && listen($0, SOMAXCONN) == 0 }
        let file = open(name, flags)
        guard file >= 0 else { throw Errno.current }
        return (listener, "/proc/self/fd/\(file)")
    }

    private static func socket(
        at path: String, _ prepare: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Bool
    ) throws -> Int32 {
        try SocketAddress(unixDomainSocketPath: path).withSockAddr { address, size in
            let descriptor = Glibc.socket(AF_UNIX, streamType, 0)
            guard descriptor >= 0 else { throw Errno.current }
            guard prepare(descriptor, address, socklen_t(size)) else {
                let error = Errno.current
                close(descriptor)
                throw error
            }
            return descriptor
        }
    }
}

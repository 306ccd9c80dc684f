import Dispatch
import Glibc
import LinuxSystem
package import NIOCore

/// Reads standard input on its own thread, so that waiting for keystrokes blocks nothing else.
package final class InputReader: Sendable {
    private let queue = DispatchQueue(label: "standard input")
    private let stop: WakeUp
    private let descriptor: Int32
    private let isTerminal: Bool

    package init(_ descriptor: Int32 = STDIN_FILENO) throws {
        isTerminal = isatty(descriptor) == 1 || errno == EIO
        self.descriptor = descriptor
        do throws(Errno) { stop = try WakeUp() } catch { throw CommandFailure("cannot read standard input: \(error)") }
    }

    /// Returns the available bytes; nil at EOF or once the task is cancelled.
    package func next() async throws -> ByteBuffer? {
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                queue.async { continuation.resume(with: Result { try self.read() }) }
            }
        } onCancel: {
            stop.signal()
        }
    }

    private func read() throws -> ByteBuffer? {
        let room = ClientLimits.streamPieceBytes
        var buffer = ByteBufferAllocator().buffer(capacity: room)
        // A regular file is always ready.
        while try waitFor(descriptor, POLLIN, unless: stop.descriptor.number) {
            var error: Int32 = 0
            let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { bytes in
                let count = Glibc.read(descriptor, bytes.baseAddress, room)
                error = count < 0 ? errno : 0
                return max(count, 0)
            }
            if count > 0 { return buffer }
            // A terminal that was hung up returns EIO, an already closed descriptor EBADF. Both count as EOF.
            if error == 0 || error == EIO && isTerminal || error == EBADF { return nil }
            guard error == EAGAIN || error == EINTR else {
                throw CommandFailure("cannot read standard input: \(String(cString: strerror(error)))")
            }
        }
        return nil
    }
}

/// Writes standard output or error on its own thread, so that a slow reader blocks nothing else.
package final class OutputWriter: Sendable {
    private let queue = DispatchQueue(label: "standard output")
    private let descriptor: Int32
    private let exitsWhenUnread: Bool

    /// The reader closed the pipe.
    package struct Unread: Error {}

    /// - Parameter exitsWhenUnread: whether a closed pipe (`| head`) exits this process. Otherwise ``Unread`` is
    ///   thrown.
    package init(_ descriptor: Int32, exitsWhenUnread: Bool = true) {
        self.descriptor = descriptor
        self.exitsWhenUnread = exitsWhenUnread
    }

    /// Returns once all is written.
    package func write(_ bytes: ByteBuffer) async throws {
        try await withCheckedThrowingContinuation { continuation in
            queue.async { continuation.resume(with: Result { try bytes.withUnsafeReadableBytes(self.writeBlocking) }) }
        }
    }

    package func writeBlocking(_ bytes: UnsafeRawBufferPointer) throws {
        var rest = bytes
        while !rest.isEmpty {
            let count = Glibc.write(descriptor, rest.baseAddress, rest.count)
            if count >= 0 {
                rest = UnsafeRawBufferPointer(rebasing: rest[count...])
            } else if errno == EAGAIN {
                // Another process made the terminal or pipe non-blocking.
                _ = try waitFor(descriptor, POLLOUT)
            } else if errno == EPIPE {
                guard exitsWhenUnread else { throw Unread() }
                ProcessEnd.leave(0)
            } else if errno != EINTR {
                throw CommandFailure("cannot write the output: \(String(cString: strerror(errno)))")
            }
        }
    }
}

/// - Returns: true once `descriptor` is ready; false once `other` is readable.
private func waitFor(_ descriptor: Int32, _ events: Int32, unless other: Int32 = -1) throws -> Bool {
    var polled = [
        pollfd(fd: descriptor, events: Int16(events), revents: 0), pollfd(fd: other, events: Int16(POLLIN), revents: 0),
    ]
    while poll(&polled, 2, -1) == -1 {
        guard errno == EINTR else { throw CommandFailure("cannot wait for input: \(String(cString: strerror(errno)))") }
    }
    return polled[1].revents == 0
}

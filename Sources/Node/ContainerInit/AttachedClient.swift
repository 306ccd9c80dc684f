import Glibc
import LaunchProtocol
import LinuxSystem

/// A client attached to the standard streams of the container's program.
final class AttachedClient {
    let socket: OwnedDescriptor
    private let selection: StreamSelection
    /// Output not yet sent to the client. While it is not empty, the program's output is not read.
    private var pending: [UInt8] = []
    /// The client has closed its writing side.
    private(set) var hasEnded = false
    /// The client no longer reads.
    private(set) var isGone = false
    /// Close the connection once pending output is sent.
    var isLeaving = false
    /// The events registered with epoll; nil if not registered.
    var interest: EventQueue.Interest?

    init(_ socket: consuming OwnedDescriptor, _ selection: StreamSelection) {
        self.socket = socket
        self.selection = selection
    }

    var isBehind: Bool { !pending.isEmpty }
    var hasInput: Bool { selection.input }

    func has(_ stream: JSONFileLog.Stream) -> Bool {
        if isLeaving || isGone { return false }
        return stream == .stdout ? selection.output : selection.error
    }

    // MARK: To the client

    /// Sends as much as the socket accepts, and buffers the rest.
    func send(_ bytes: ArraySlice<UInt8>) {
        if pending.isEmpty {
            pending += bytes.dropFirst(write(bytes))
        } else {
            pending += bytes
        }
    }

    /// Sends as much buffered output as the socket accepts.
    func flush() {
        let count = write(pending[...])
        // A failed write has already cleared the buffer.
        pending.removeFirst(min(count, pending.count))
    }

    private func write(_ bytes: ArraySlice<UInt8>) -> Int {
        if bytes.isEmpty { return 0 }
        do throws(Errno) {
            return try socket.write(someOf: bytes)
        } catch {
            if error == .tryAgain { return 0 }
            leave()
            return bytes.count
        }
    }

    func leave() {
        isGone = true
        pending = []
    }

    /// Sends the remaining output and EOF. The kernel buffers it, however slowly the client reads.
    func finish() {
        // Unread bytes occupy the send buffer too, and so does the kernel's bookkeeping.
        let unread = (try? sendQueueBytes(on: socket.number)) ?? 0
        try? socket.makeRoom(forBytes: unread + 2 * pending.count + SupervisorLimits.pipeReadBytes)
        flush()
        // Drain the socket: closing it with unread data gives the peer an error instead of EOF.
        shutdown(socket.number, Int32(SHUT_RD))
        while let bytes = receive(), !bytes.isEmpty {}
        shutdown(socket.number, Int32(SHUT_WR))
    }

    // MARK: From the client

    /// Reads from the client; nil if no data is available, empty at EOF.
    func receive() -> [UInt8]? {
        do throws(Errno) {
            let bytes = try socket.read(upTo: SupervisorLimits.pipeReadBytes)
            if bytes.isEmpty { hasEnded = true }
            return bytes
        } catch {
            if error == .tryAgain { return nil }
            hasEnded = true
            return []
        }
    }
}

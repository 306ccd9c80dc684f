import CLinux
public import Primitives

/// Receives the pending datagrams of an IPv4 socket with one system call, and answers them with another. Its buffers
/// are reused.
public final class DatagramBatch {
    private let batch: OpaquePointer

    public init() {
        guard let made = clinux_datagrams_make() else { fatalError("no memory for datagrams") }
        batch = made
    }

    deinit { clinux_datagrams_free(batch) }

    /// Replaces the batch with up to 64 new datagrams and returns their count; 0 if none is pending.
    public func receive(from socket: borrowing OwnedDescriptor) -> Int {
        max(0, Int(clinux_datagrams_receive(batch, socket.number)))
    }

    /// A received datagram, truncated to 4,096 bytes and valid until the next receive.
    public subscript(index: Int) -> UnsafeRawBufferPointer {
        var count = 0
        let bytes = clinux_datagrams_question(batch, Int32(index), &count)
        return UnsafeRawBufferPointer(start: bytes, count: count)
    }

    public func sender(of index: Int) -> (address: IPv4Address, port: UInt16) {
        var address: UInt32 = 0
        var port: UInt16 = 0
        clinux_datagrams_sender(batch, Int32(index), &address, &port)
        return (IPv4Address(value: address), port)
    }

    /// The buffer for the next answer: 1,280 bytes, or empty if the batch is full.
    public var room: UnsafeMutableRawBufferPointer {
        let start = clinux_datagrams_room(batch)
        return UnsafeMutableRawBufferPointer(start: start, count: start == nil ? 0 : Int(CLINUX_ANSWER_BYTES))
    }

    /// Queues the bytes in ``room`` for the sender of a datagram, to be sent by ``send(on:)``.
    public func answer(_ index: Int, byteCount: Int) { clinux_datagrams_answer(batch, Int32(index), byteCount) }

    /// Sends the queued answers, and drops those that cannot be sent now.
    public func send(on socket: borrowing OwnedDescriptor) { clinux_datagrams_send(batch, socket.number) }
}

import CLinux
import Glibc
public import Primitives

/// Non-blocking IPv6-only UDP and TCP sockets in the calling thread's network namespace. Binding `::` leaves IPv4
/// addresses free.
public enum IPv6Socket {
    public static func listenTCP(_ address: IPv6Address, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(
            adopting: try checked(clinux_inet6_bind(address.description, port, Int32(SOCK_STREAM.rawValue))))
    }

    public static func bindUDP(_ address: IPv6Address, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(
            adopting: try checked(clinux_inet6_bind(address.description, port, Int32(SOCK_DGRAM.rawValue))))
    }

    /// A datagram's sender and its local destination address, from which the reply must come.
    public struct Caller: Hashable, Sendable {
        /// The raw form, which can be passed to another process with the same socket.
        public let bytes: [UInt8]

        /// Nil if the bytes have the wrong length.
        public init?(bytes: [UInt8]) {
            guard bytes.count == Int(CLINUX_CALLER_BYTES) else { return nil }
            self.bytes = bytes
        }

        fileprivate init(received bytes: [UInt8]) { self.bytes = bytes }
    }

    /// The next datagram of a socket from `bindUDP`; nil if none is pending.
    public static func receive(
        _ socket: borrowing OwnedDescriptor, maximumBytes: Int
    ) -> (bytes: [UInt8], caller: Caller)? {
        var caller = [UInt8](repeating: 0, count: Int(CLINUX_CALLER_BYTES))
        var count = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: maximumBytes) { buffer, initialized in
            count = clinux_inet6_receive(socket.number, buffer.baseAddress, buffer.count, &caller)
            initialized = max(0, count)
        }
        return count < 0 ? nil : (bytes, Caller(received: caller))
    }

    /// Sends one datagram, or drops it if it cannot be sent now.
    public static func answer(_ bytes: [UInt8], to caller: Caller, on socket: borrowing OwnedDescriptor) {
        _ = clinux_inet6_answer(socket.number, bytes, bytes.count, caller.bytes)
    }
}

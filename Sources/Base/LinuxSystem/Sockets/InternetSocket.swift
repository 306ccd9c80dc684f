import CLinux
import Glibc
public import Primitives

/// Non-blocking UDP and TCP sockets by numeric address, created in the calling thread's network namespace.
public enum InternetSocket {
    private static let stream: Int32 = 1
    private static let datagram: Int32 = 2

    /// `address`: IPv4 or IPv6 without brackets; `port` 0 takes a free one.
    public static func bindUDP(_ address: String, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try checked(clinux_inet_bind(address, port, datagram)))
    }

    public static func listenTCP(_ address: String, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try checked(clinux_inet_bind(address, port, stream)))
    }

    public static func connectUDP(_ address: String, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try checked(clinux_inet_connect(address, port, datagram)))
    }

    /// The connection may still be under way: the socket is writable once it is made or has failed.
    public static func connectTCP(_ address: String, port: UInt16) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try checked(clinux_inet_connect(address, port, stream)))
    }

    /// As ``connectTCP(_:port:)`` or ``connectUDP(_:port:)``, in the network namespace of another socket.
    public static func connect(
        _ address: String, port: UInt16, isStream: Bool, beside neighbour: borrowing OwnedDescriptor
    ) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(
            adopting: try checked(
                clinux_inet_connect_beside(neighbour.number, address, port, isStream ? stream : datagram)))
    }

    /// The next connection of a listener; nil if none is pending.
    public static func accept(_ listener: borrowing OwnedDescriptor) -> OwnedDescriptor? {
        let number = clinux_accept4(listener.number, 0o4000)
        return number >= 0 ? OwnedDescriptor(adopting: number) : nil
    }

    /// The port that a socket is bound to.
    public static func port(of socket: borrowing OwnedDescriptor) throws(Errno) -> UInt16 {
        UInt16(truncatingIfNeeded: try checked(clinux_inet_port(socket.number)))
    }

    /// The local address of the route to a numeric address; nil if there is no route. Sends nothing.
    public static func source(toward address: String) -> IPAddress? {
        guard let socket = try? connectUDP(address, port: 9) else { return nil }
        var (storage, length) = (sockaddr_storage(), socklen_t(MemoryLayout<sockaddr_storage>.size))
        return withUnsafeMutableBytes(of: &storage) { bytes in
            let name = bytes.bindMemory(to: sockaddr.self).baseAddress
            guard getsockname(socket.number, name, &length) == 0 else { return nil }
            // The offsets of sin_addr and sin6_addr.
            return name?.pointee.sa_family == sa_family_t(AF_INET)
                ? IPv4Address(networkOrder: Array(bytes[4..<8])).map(IPAddress.v4)
                : IPv6Address(networkOrder: Array(bytes[8..<24])).map(IPAddress.v6)
        }
    }

    /// Sends one datagram, or drops it if it cannot be sent now.
    public static func send(
        _ bytes: [UInt8], to address: IPv4Address, port: UInt16, on socket: borrowing OwnedDescriptor
    ) {
        _ = clinux_inet_send(socket.number, bytes, bytes.count, address.value, port)
    }

    /// Writes as much as the socket takes; 0 when it takes nothing now.
    public static func write(_ bytes: ArraySlice<UInt8>, to socket: borrowing OwnedDescriptor) throws(Errno) -> Int {
        let noSignal: Int32 = 0x4000
        let count = bytes.withUnsafeBytes { Glibc.send(socket.number, $0.baseAddress, $0.count, noSignal) }
        if count >= 0 { return count }
        if [.tryAgain, .interrupted].contains(Errno.current) { return 0 }
        throw Errno.current
    }
}

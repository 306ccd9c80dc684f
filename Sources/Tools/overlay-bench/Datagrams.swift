import Glibc

/// A stream of acknowledged UDP datagrams. The data in flight stays below the capacity of the queues on the path, so
/// any loss is a bug. Each datagram starts with an eight-byte sequence number, and ends with that number's lowest byte.
private enum Stream {
    static let bytes = 1_370
    /// Maximum datagrams in flight.
    static let window: UInt64 = 256
    /// The receiver acknowledges one datagram in this many, by returning its number.
    static let answered: UInt64 = 64
    static let end = UInt64.max
}

private func datagramSocket(waiting seconds: Int) -> Int32 {
    let result = socket(AF_INET, Int32(SOCK_DGRAM.rawValue), 0)
    guard result >= 0 else { fail("UDP socket") }
    var timeout = timeval(tv_sec: seconds, tv_usec: 0)
    setsockopt(result, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    var size: Int32 = 8 << 20
    // Option 33 is SO_RCVBUFFORCE, which may exceed the system's limit.
    setsockopt(result, SOL_SOCKET, 33, &size, 4)
    return result
}

/// Receives a stream to its end, and reports the amount received and the number of corrupt or reordered datagrams.
func runDatagramSink(port: UInt16) {
    let descriptor = datagramSocket(waiting: 20)
    guard withSocketAddress(socketAddress("0.0.0.0", port), { bind(descriptor, $0, $1) }) == 0 else { fail("bind") }
    say("ready")
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 65_536, alignment: 8)
    var from = sockaddr_in()
    var (count, wrong, expected) = (UInt64(0), UInt64(0), UInt64(0))
    var (first, last) = (0.0, 0.0)
    while true {
        let length = withUnsafeMutablePointer(to: &from) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                var size = socklen_t(MemoryLayout<sockaddr_in>.size)
                return recvfrom(descriptor, buffer.baseAddress, buffer.count, 0, address, &size)
            }
        }
        guard length >= 8 else { break }
        var number = buffer.load(as: UInt64.self)
        if number == Stream.end { break }
        if count == 0 { first = seconds() }
        count += 1
        let mark = UInt8(truncatingIfNeeded: number)
        if length != Stream.bytes || number < expected || buffer[length - 1] != mark { wrong += 1 }
        expected = number + 1
        if expected % Stream.answered == 0 {
            last = seconds()
            _ = withSocketAddress(from) { sendto(descriptor, &number, 8, 0, $0, $1) }
        }
    }
    let bits = Double(count) * Double(Stream.bytes) * 8
    say("received \(Int(count) * Stream.bytes) bytes \(Int(bits / max(last - first, 1e-3) / 1e6)) Mb/s wrong \(wrong)")
}

/// Sends a stream of `count` datagrams, or for `duration` if `count` is nil.
func runDatagramSource(address: String, port: UInt16, seconds duration: Int, count: UInt64?) {
    let descriptor = datagramSocket(waiting: 1)
    guard withSocketAddress(socketAddress(address, port), { connect(descriptor, $0, $1) }) == 0 else {
        fail("connect")
    }
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Stream.bytes, alignment: 8)
    buffer.initializeMemory(as: UInt8.self, repeating: 0x5a)
    let end = seconds() + Double(duration)
    var (number, answered, lost) = (UInt64(0), UInt64(0), 0)
    while count.map({ number < $0 }) ?? (number % Stream.answered != 0 || seconds() < end) {
        buffer.storeBytes(of: number, as: UInt64.self)
        buffer[Stream.bytes - 1] = UInt8(truncatingIfNeeded: number)
        if send(descriptor, buffer.baseAddress, buffer.count, 0) < 0 { fail("send") }
        number += 1
        while number - answered >= Stream.window {
            var answer = UInt64(0)
            if recv(descriptor, &answer, 8, 0) == 8 {
                answered = max(answered, answer + 1)
            } else {
                // An acknowledgment or its datagram was lost.
                lost += 1
                answered = number
            }
        }
    }
    // The last acknowledgment confirms everything before it.
    var answer = UInt64(0)
    while answered < number - number % Stream.answered, recv(descriptor, &answer, 8, 0) == 8 { answered = answer + 1 }
    var mark = Stream.end
    for _ in 0..<3 { _ = send(descriptor, &mark, 8, 0) }
    say("sent \(number) datagrams, waited in vain \(lost) times")
}

/// Sends one datagram on each of `count` flows, without a receiver.
func runFlows(address: String, port: UInt16, count: Int) {
    for _ in 0..<count {
        let descriptor = datagramSocket(waiting: 1)
        var number = UInt64(0)
        guard withSocketAddress(socketAddress(address, port), { sendto(descriptor, &number, 8, 0, $0, $1) }) == 8 else {
            fail("send")
        }
        close(descriptor)
    }
    say("sent \(count) datagrams")
}

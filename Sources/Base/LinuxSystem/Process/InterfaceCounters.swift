/// The traffic counters of a network interface, from /proc/PID/net/dev.
public struct InterfaceCounters: Hashable, Sendable {
    /// The counters of one direction.
    public struct Traffic: Hashable, Sendable {
        public var bytes: UInt64 = 0
        public var packets: UInt64 = 0
        public var errors: UInt64 = 0
        public var drops: UInt64 = 0
    }

    public var name: String
    public var received = Traffic()
    public var sent = Traffic()

    /// All interfaces in the process's network namespace, including loopback.
    public static func all(ofProcess pid: Int32) throws(Errno) -> [InterfaceCounters] {
        all(in: try File.read("/proc/\(pid)/net/dev", maximumBytes: 4 << 20))
    }

    /// The file has two header lines, then one line per interface.
    static func all(in text: [UInt8]) -> [InterfaceCounters] {
        text.split(separator: UInt8(ascii: "\n")).dropFirst(2).compactMap { InterfaceCounters(line: $0) }
    }

    /// Parses the name, a colon and sixteen numbers: eight per direction, of which the first four are used.
    private init?(line: ArraySlice<UInt8>) {
        guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { return nil }
        name = String(decoding: line[..<colon].drop { $0 == UInt8(ascii: " ") }, as: UTF8.self)
        var numbers = line[(colon + 1)...]
        guard let received = Traffic(&numbers), let sent = Traffic(&numbers) else { return nil }
        (self.received, self.sent) = (received, sent)
    }
}

extension InterfaceCounters.Traffic {
    /// Consumes eight numbers.
    fileprivate init?(_ numbers: inout ArraySlice<UInt8>) {
        func next() -> UInt64? {
            guard let start = numbers.firstIndex(where: { $0 != UInt8(ascii: " ") }) else { return nil }
            let end = numbers[start...].firstIndex(of: UInt8(ascii: " ")) ?? numbers.endIndex
            defer { numbers = numbers[end...] }
            return CgroupText.number(numbers[start..<end])
        }
        guard let bytes = next(), let packets = next(), let errors = next(), let drops = next() else { return nil }
        for _ in 0..<4 where next() == nil { return nil }
        self.init(bytes: bytes, packets: packets, errors: errors, drops: drops)
    }
}

import Glibc

/// A cgroup file that stays open and is reread from its start.
struct CgroupFile: Sendable {
    private let file: SharedDescriptor?
    private let usualBytes: Int

    /// - Parameters:
    ///   - folder: nil if the controller is missing. A missing file reads as empty.
    ///   - usualBytes: the buffer size, above the file's usual size; a longer file takes another read.
    init(_ folder: String?, _ name: String, usualBytes: Int) {
        self.usualBytes = usualBytes
        guard let folder, let opened = try? File.open(folder + "/" + name, O_RDONLY) else {
            file = nil
            return
        }
        file = SharedDescriptor(opened)
    }

    /// The current content; empty once the group has been removed.
    var text: CgroupText {
        guard let file else { return CgroupText([]) }
        var bytes: [UInt8] = []
        while true {
            let piece = (try? file.descriptor.read(upTo: usualBytes, at: bytes.count)) ?? []
            if bytes.isEmpty { bytes = piece } else { bytes += piece }
            if piece.count < usualBytes { return CgroupText(bytes) }
        }
    }

    /// The content as a single number; nil for `max`.
    var number: UInt64? { text.number }
}

/// The content of a cgroup file, parsed in place, because statistics of hundreds of groups are read every second.
struct CgroupText {
    let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// Reads a file once; a missing file reads as empty.
    init(_ folder: String, _ file: String) {
        self.init((try? File.read(folder + "/" + file, maximumBytes: 4 << 20)) ?? [])
    }

    /// The content as a single number; nil for `max`.
    var number: UInt64? { CgroupText.number(bytes[...]) }

    /// The value for a name, in a file of `name value` lines.
    subscript(_ name: StaticString) -> UInt64? {
        let length = name.utf8CodeUnitCount
        return bytes.withUnsafeBufferPointer { buffer in
            guard let start = buffer.baseAddress else { return nil }
            var line = 0
            while line + length < buffer.count {
                if buffer[line + length] == UInt8(ascii: " "), memcmp(start + line, name.utf8Start, length) == 0 {
                    return CgroupText.number(bytes[(line + length + 1)...])
                }
                guard let end = memchr(start + line, Int32(UInt8(ascii: "\n")), buffer.count - line) else { return nil }
                line = start.distance(to: end.assumingMemoryBound(to: UInt8.self)) + 1
            }
            return nil
        }
    }

    /// The words of each line.
    var lines: [[ArraySlice<UInt8>]] {
        bytes.split(separator: UInt8(ascii: "\n")).map { $0.split(separator: UInt8(ascii: " ")) }
    }

    /// Parses the leading digits; nil if there are none.
    static func number(_ text: ArraySlice<UInt8>) -> UInt64? {
        var value: UInt64?
        for byte in text {
            let digit = UInt64(byte &- UInt8(ascii: "0"))
            if digit > 9 { break }
            value = (value ?? 0) &* 10 &+ digit
        }
        return value
    }
}

import ClusterModel
import Glibc
import Primitives
import SettingParsers

/// A line on its way to a collector.
struct ForwardedLine: Hashable, Sendable {
    var isError: Bool
    var time: Timestamp
    /// Without its newline.
    var text: [UInt8]
    /// Nil for a whole line.
    var piece: LinePiece?
}

/// Encodes lines in a collector's format.
protocol LineEncoder: Sendable {
    /// Returns one message, or its datagrams; empty if the line is not sent.
    func encode(_ line: ForwardedLine) -> [[UInt8]]
}

/// The sender's identity in messages.
struct SendingMachine: Hashable, Sendable {
    var hostname: String
    var pid: Int32
}

// MARK: - Syslog

/// RFC 3164, RFC 5424 and the C library's local format.
struct SyslogEncoder: LineEncoder {
    enum Framing: Hashable, Sendable {
        /// A datagram is one message.
        case none
        case newline
        /// RFC 5425 §4.3.
        case length
    }

    let facility: Int
    let format: SyslogSettings.Format
    let framing: Framing
    let tag: String
    let machine: SendingMachine

    private static let informational = 6
    private static let error = 3

    func encode(_ line: ForwardedLine) -> [[UInt8]] {
        let priority = facility << 3 | (line.isError ? SyslogEncoder.error : SyslogEncoder.informational)
        var message = Array((head(priority, line.time) + " ").utf8) + line.text
        switch framing {
        case .none: break
        case .newline: message.append(UInt8(ascii: "\n"))
        case .length: message = Array("\(message.count) ".utf8) + message
        }
        return [message]
    }

    private func head(_ priority: Int, _ time: Timestamp) -> String {
        switch format {
        case .local: "<\(priority)>\(SyslogEncoder.stamp(time)) \(tag)[\(machine.pid)]:"
        case .rfc3164: "<\(priority)>\(SyslogEncoder.stamp(time)) \(machine.hostname) \(tag)[\(machine.pid)]:"
        case .rfc5424: structured(priority, String(time.rfc3339.prefix(19)) + "Z")
        case .rfc5424micro: structured(priority, String(time.rfc3339.prefix(26)) + "Z")
        }
    }

    private func structured(_ priority: Int, _ time: String) -> String {
        "<\(priority)>1 \(time) \(machine.hostname) \(tag) \(machine.pid) \(tag) -"
    }

    private static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]

    /// `Dec  3 09:04:05`, in the machine's time zone.
    private static func stamp(_ time: Timestamp) -> String {
        var seconds = time_t(time.nanoseconds / 1_000_000_000)
        var date = tm()
        localtime_r(&seconds, &date)
        func two(_ number: Int32, _ fill: String = "0") -> String { (number < 10 ? fill : "") + String(number) }
        return months[Int(date.tm_mon)] + " " + two(date.tm_mday, " ") + " " + two(date.tm_hour) + ":"
            + two(date.tm_min) + ":" + two(date.tm_sec)
    }
}

// MARK: - Fluentd

/// The forward protocol's message mode: `[tag, time, record]` in MessagePack.
struct FluentdEncoder: LineEncoder {
    let tag: String
    let hasSubSecondPrecision: Bool
    let source: LogSource
    let extra: [String: String]

    func encode(_ line: ForwardedLine) -> [[UInt8]] {
        var pack = MessagePack()
        pack.beginArray(3)
        pack.add(tag)
        let (seconds, nanoseconds) = line.time.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        if hasSubSecondPrecision {
            pack.addEventTime(seconds: UInt32(clamping: seconds), nanoseconds: UInt32(clamping: nanoseconds))
        } else {
            pack.add(UInt32(clamping: seconds))
        }
        var record = extra
        record["container_id"] = source.containerID
        record["container_name"] = "/" + source.containerName
        record["source"] = line.isError ? "stderr" : "stdout"
        if let piece = line.piece {
            record["partial_message"] = "true"
            record.merge(piece.fields) { $1 }
        }
        pack.beginMap(record.count + 1)
        for (name, value) in record.sorted(by: { $0.key < $1.key }) {
            pack.add(name)
            pack.add(value)
        }
        pack.add("log")
        pack.addText(line.text)
        return [pack.bytes]
    }
}

/// The subset of MessagePack that the Fluentd encoder needs.
struct MessagePack {
    private(set) var bytes: [UInt8] = []

    mutating func beginArray(_ count: Int) { head(count, short: 0x90, 0xdc, 0xdd) }
    mutating func beginMap(_ count: Int) { head(count, short: 0x80, 0xde, 0xdf) }
    mutating func add(_ text: String) { addText(Array(text.utf8)) }

    mutating func add(_ number: UInt32) {
        bytes.append(0xce)
        bytes += MessagePack.bigEndian(number)
    }

    mutating func addText(_ text: [UInt8]) {
        switch text.count {
        case ..<32: bytes.append(0xa0 | UInt8(text.count))
        case ..<256: bytes += [0xd9, UInt8(text.count)]
        case ..<65_536: bytes += [0xda, UInt8(text.count >> 8), UInt8(text.count & 0xff)]
        default: bytes += [0xdb] + MessagePack.bigEndian(UInt32(text.count))
        }
        bytes += text
    }

    /// Appends Fluentd's EventTime, extension type 0: seconds and nanoseconds.
    mutating func addEventTime(seconds: UInt32, nanoseconds: UInt32) {
        bytes += [0xd7, 0] + MessagePack.bigEndian(seconds) + MessagePack.bigEndian(nanoseconds)
    }

    private mutating func head(_ count: Int, short: UInt8, _ medium: UInt8, _ long: UInt8) {
        switch count {
        case ..<16: bytes.append(short | UInt8(count))
        case ..<65_536: bytes += [medium, UInt8(count >> 8), UInt8(count & 0xff)]
        default: bytes += [long] + MessagePack.bigEndian(UInt32(count))
        }
    }

    private static func bigEndian(_ value: UInt32) -> [UInt8] {
        [UInt8(value >> 24), UInt8(value >> 16 & 0xff), UInt8(value >> 8 & 0xff), UInt8(value & 0xff)]
    }
}

// MARK: - The journal

/// systemd's native journal protocol: one field per line, or length-prefixed if its value contains a newline.
struct JournalEncoder: LineEncoder {
    let fields: [(name: String, value: String)]

    init(tag: String, source: LogSource, extra: [String: String]) {
        fields =
            [
                ("CONTAINER_ID", source.shortID), ("CONTAINER_ID_FULL", source.containerID),
                ("CONTAINER_NAME", source.containerName), ("CONTAINER_TAG", tag), ("IMAGE_NAME", source.imageName),
                ("SYSLOG_IDENTIFIER", tag),
            ]
            + extra.sorted { $0.key < $1.key }.map { (JournalEncoder.fieldName($0.key), $0.value) }
            .filter { !$0.0.isEmpty }
    }

    func encode(_ line: ForwardedLine) -> [[UInt8]] {
        var message: [UInt8] = []
        JournalEncoder.add("MESSAGE", line.text, to: &message)
        JournalEncoder.add("PRIORITY", Array((line.isError ? "3" : "6").utf8), to: &message)
        JournalEncoder.add("SYSLOG_TIMESTAMP", Array(line.time.rfc3339.utf8), to: &message)
        if let piece = line.piece {
            // As in Docker, the last piece is not marked as partial.
            if !piece.isLast { JournalEncoder.add("CONTAINER_PARTIAL_MESSAGE", Array("true".utf8), to: &message) }
            for (name, value) in piece.fields.sorted(by: { $0.key < $1.key }) {
                JournalEncoder.add("CONTAINER_" + name.uppercased(), Array(value.utf8), to: &message)
            }
        }
        for (name, value) in fields { JournalEncoder.add(name, Array(value.utf8), to: &message) }
        return [message]
    }

    private static func add(_ name: String, _ value: [UInt8], to message: inout [UInt8]) {
        message += Array(name.utf8)
        if value.contains(UInt8(ascii: "\n")) {
            message.append(UInt8(ascii: "\n"))
            withUnsafeBytes(of: UInt64(value.count).littleEndian) { message += $0 }
        } else {
            message.append(UInt8(ascii: "="))
        }
        message += value + [UInt8(ascii: "\n")]
    }

    /// A valid journal field name: capital letters, digits and underscores, with no leading underscore.
    static func fieldName(_ name: String) -> String {
        let mapped = name.uppercased().map { character in
            character.isASCII && (character.isLetter || character.isNumber) ? character : "_"
        }
        return String(mapped.drop { $0 == "_" })
    }
}

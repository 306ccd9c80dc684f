import ClusterModel
import ContainerRuntime
import Primitives
import SettingParsers
import Testing

@testable import LogForwarding

@Suite struct EncoderTests {
    private let time = Timestamp(nanoseconds: 1_700_000_000_123_456_789)
    private let machine = SendingMachine(hostname: "n1", pid: 7)

    private var source: LogSource {
        var source = LogSource(
            containerID: String(repeating: "ab", count: 32), containerName: "web", imageID: "sha256:00",
            imageName: "nginx:1")
        source.labels = ["tier": "front", "other": "x"]
        source.environment = ["SITE=one", "PATH=/bin"]
        return source
    }

    private func line(_ text: String, isError: Bool = false) -> ForwardedLine {
        ForwardedLine(isError: isError, time: time, text: Array(text.utf8), piece: nil)
    }

    private func text(_ messages: [[UInt8]]) -> String { String(decoding: messages.joined(), as: UTF8.self) }

    @Test func syslogHasItsFormatsAndFrames() {
        func message(_ format: SyslogSettings.Format, _ framing: SyslogEncoder.Framing) -> String {
            text(
                SyslogEncoder(facility: 3, format: format, framing: framing, tag: "web", machine: machine)
                    .encode(line("hello", isError: true)))
        }
        // Facility 3 and severity 3: 3 * 8 + 3.
        #expect(message(.rfc5424, .none) == "<27>1 2023-11-14T22:13:20Z n1 web 7 web - hello")
        #expect(message(.rfc5424micro, .length) == "54 <27>1 2023-11-14T22:13:20.123456Z n1 web 7 web - hello")
        #expect(message(.rfc3164, .newline).wholeMatch(of: /<27>Nov 1[45] \d\d:\d\d:20 n1 web\[7\]: hello\n/) != nil)
        #expect(message(.local, .none).wholeMatch(of: /<27>Nov 1[45] \d\d:\d\d:20 web\[7\]: hello/) != nil)
    }

    @Test func fluentdGetsAnArrayOfTagTimeAndRecord() throws {
        let encoder = FluentdEncoder(tag: "t", hasSubSecondPrecision: true, source: source, extra: ["tier": "front"])
        let bytes = try #require(encoder.encode(line("hi")).first)
        // fixarray 3, "t", fixext8 type 0 with seconds and nanoseconds, fixmap 5 (MessagePack's specification).
        #expect(Array(bytes.prefix(5)) == [0x93, 0xa1, UInt8(ascii: "t"), 0xd7, 0])
        #expect(Array(bytes[5..<13]) == [0x65, 0x53, 0xf1, 0x00, 0x07, 0x5b, 0xcd, 0x15])
        #expect(bytes[13] == 0x85)
        #expect(bytes.suffix(7).elementsEqual([0xa3] + Array("log".utf8) + [0xa2] + Array("hi".utf8)))
    }

    /// A long line is split into pieces of 16 KiB; in the log, only the last piece ends with a newline.
    @Test func piecesOfALongLineCanBeJoined() throws {
        var pieces = LinePieces(containerID: source.containerID)
        func line(_ count: Int, _ end: String, _ stream: ContainerLogEntry.Stream, _ offset: Int64) -> ForwardedLine {
            let text = String(repeating: "x", count: count) + end
            return pieces.line(
                ContainerLogEntry(
                    stream: stream, time: Timestamp(nanoseconds: time.nanoseconds + offset), text: Array(text.utf8)))
        }
        let first = line(16384, "", .stdout, 0)
        let other = line(10, "\n", .stderr, 1)
        let second = line(16384, "", .stdout, 2)
        let last = line(5, "\n", .stdout, 3)
        let next = line(16384, "", .stdout, 4)
        #expect(other.piece == nil)
        let id = try #require(first.piece?.id)
        #expect(id.count == 64 && next.piece?.id != id)
        #expect([first, second, last].map(\.piece?.id) == [id, id, id])
        #expect([first, second, last, next].map(\.piece?.ordinal) == [1, 2, 3, 1])
        #expect([first, second, last].map(\.piece?.isLast) == [false, false, true])

        let fluentd = FluentdEncoder(tag: "t", hasSubSecondPrecision: true, source: source, extra: [:])
        let record = text(fluentd.encode(last))
        #expect(record.contains("partial_message") && record.contains(id) && record.contains("partial_last"))
        let journal = text(JournalEncoder(tag: "t", source: source, extra: [:]).encode(second))
        #expect(journal.contains("\nCONTAINER_PARTIAL_MESSAGE=true\n"))
        #expect(journal.contains("\nCONTAINER_PARTIAL_ORDINAL=2\n"))
        #expect(text(try gelf(["gelf-address": "tcp://h:1"]).encode(last)).contains(#""_partial_last":"true""#))
    }

    @Test func journalMessagesWithNewlinesAreLengthPrefixed() throws {
        let encoder = JournalEncoder(tag: "t", source: source, extra: ["_my.label": "v"])
        let bytes = try #require(encoder.encode(line("a\nb")).first)
        #expect(
            bytes.starts(with: Array("MESSAGE\n".utf8) + [3, 0, 0, 0, 0, 0, 0, 0] + Array("a\nb\nPRIORITY=6\n".utf8)))
        #expect(text([bytes]).contains("CONTAINER_NAME=web\n") && text([bytes]).contains("\nMY_LABEL=v\n"))
    }

    private func gelf(_ options: [String: String]) throws -> GELFEncoder {
        guard case .gelf(let settings) = try LogSettings(LogDriver(name: "gelf", options: options)).destination else {
            throw Failure(.internal, "not gelf")
        }
        return GELFEncoder(settings: settings, tag: "t", source: source, extra: [:], hostname: "n1")
    }

    @Test func gelfIsJSONWithAZeroByteOnAStream() throws {
        let message = text(try gelf(["gelf-address": "tcp://h:1"]).encode(line("say \"hi\"")))
        #expect(
            message.hasPrefix(#"{"timestamp":1700000000.123,"level":6,"short_message":"say \"hi\"","version":"1.1""#))
        #expect(message.hasSuffix("}\0") && message.contains(#""_container_name":"web""#))
    }

    @Test func longGELFMessagesComeInChunks() throws {
        let address = "udp://h:1"
        let packed = try gelf(["gelf-address": address]).encode(line(String(repeating: "x", count: 5000)))
        #expect(packed.count == 1 && packed[0].starts(with: [0x1f, 0x8b]))
        let plain = try gelf(["gelf-address": address, "gelf-compression-type": "none"])
        let chunks = plain.encode(line(String(repeating: "x", count: 5000)))
        #expect(chunks.count == 4 && chunks.allSatisfy { $0.count <= 1420 && $0.starts(with: [0x1e, 0x0f]) })
        #expect(chunks.map { $0[10] } == [0, 1, 2, 3] && chunks.allSatisfy { $0[11] == 4 })
        #expect(text(chunks.map { Array($0.dropFirst(12)) }).hasPrefix(#"{"timestamp":"#))
    }
}

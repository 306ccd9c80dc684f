import CArchive
import ClusterModel
import Primitives
import SettingParsers

/// The Graylog Extended Log Format 1.1: a JSON object, compressed and chunked when sent over UDP.
struct GELFEncoder: LineEncoder {
    let isDatagram: Bool
    let compressionLevel: Int?
    /// The JSON members common to all messages, each with a leading comma.
    private let common: [UInt8]

    /// The datagram size that fits any network path, and the maximum number of chunks per message.
    private static let chunkBytes = 1420
    private static let chunksMax = 128
    private static let chunkHeadBytes = 12

    init(
        settings: GELFSettings, tag: String, source: LogSource, extra: [String: String], hostname: String
    ) {
        if case .udp = settings.address { isDatagram = true } else { isDatagram = false }
        compressionLevel = settings.compressionLevel
        var fields = [
            "_container_id": source.containerID, "_container_name": source.containerName, "_image_id": source.imageID,
            "_image_name": source.imageName, "_command": source.command, "_tag": tag, "_created": source.created,
        ]
        if source.created.isEmpty { fields["_created"] = nil }
        for (name, value) in extra { fields[name.hasPrefix("_") ? name : "_" + name] = value }
        var text = Array(",\"version\":\"1.1\",\"host\":".utf8)
        GELFEncoder.append(Array(hostname.utf8), to: &text)
        for (name, value) in fields.sorted(by: { $0.key < $1.key }) {
            text.append(UInt8(ascii: ","))
            GELFEncoder.append(Array(name.utf8), to: &text)
            text.append(UInt8(ascii: ":"))
            GELFEncoder.append(Array(value.utf8), to: &text)
        }
        common = text
    }

    func encode(_ line: ForwardedLine) -> [[UInt8]] {
        // Graylog refuses an empty message.
        guard !line.text.isEmpty else { return [] }
        let milliseconds = line.time.nanoseconds / 1_000_000
        let fraction = String(milliseconds % 1000 + 1000).dropFirst()
        var message = Array(
            "{\"timestamp\":\(milliseconds / 1000).\(fraction),\"level\":\(line.isError ? 3 : 6),\"short_message\":"
                .utf8)
        GELFEncoder.append(line.text, to: &message)
        for (name, value) in (line.piece?.fields ?? [:]).sorted(by: { $0.key < $1.key }) {
            message += Array(",\"_\(name)\":\"\(value)\"".utf8)
        }
        message += common + [UInt8(ascii: "}")]
        guard isDatagram else { return [message + [0]] }
        if let compressionLevel, let compressed = GELFEncoder.compressed(message, compressionLevel) {
            message = compressed
        }
        return message.count <= GELFEncoder.chunkBytes
            ? [message] : GELFEncoder.chunks(message, id: line.time.nanoseconds)
    }

    /// - Parameter id: identifies the message that the chunks belong to. Log timestamps are unique per container.
    private static func chunks(_ message: [UInt8], id: Int64) -> [[UInt8]] {
        let room = chunkBytes - chunkHeadBytes
        let count = (message.count + room - 1) / room
        // All receivers reject longer messages.
        guard count <= chunksMax else { return [] }
        let mark = withUnsafeBytes(of: id.bigEndian) { Array($0) }
        return (0..<count).map { index in
            var chunk: [UInt8] = [0x1e, 0x0f] + mark
            chunk += [UInt8(index), UInt8(count)]
            chunk += message[(index * room)...].prefix(room)
            return chunk
        }
    }

    /// Appends a quoted JSON string; invalid UTF-8 is replaced.
    private static func append(_ bytes: [UInt8], to output: inout [UInt8]) {
        output.append(UInt8(ascii: "\""))
        for byte in String(decoding: bytes, as: UTF8.self).utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): output += [UInt8(ascii: "\\"), byte]
            case ..<0x20: output += "\\u00\(Hexadecimal.text(of: [byte]))".utf8
            default: output.append(byte)
            }
        }
        output.append(UInt8(ascii: "\""))
    }

    /// Nil if libarchive runs out of memory; the message is then sent uncompressed.
    private static func compressed(_ message: [UInt8], _ level: Int) -> [UInt8]? {
        guard let archive = archive_write_new() else { return nil }
        defer { archive_write_free(archive) }
        var output = [UInt8](repeating: 0, count: message.count + 1024)
        var used = 0
        guard archive_write_set_format_raw(archive) == ARCHIVE_OK, archive_write_add_filter_gzip(archive) == ARCHIVE_OK,
            archive_write_set_options(archive, "gzip:compression-level=\(level)") == ARCHIVE_OK,
            archive_write_set_bytes_per_block(archive, 0) == ARCHIVE_OK
        else { return nil }
        let isWhole = output.withUnsafeMutableBytes { buffer in
            guard archive_write_open_memory(archive, buffer.baseAddress, buffer.count, &used) == ARCHIVE_OK,
                let entry = archive_entry_new()
            else { return false }
            defer { archive_entry_free(entry) }
            archive_entry_set_filetype(entry, UInt32(S_IFREG))
            return archive_write_header(archive, entry) == ARCHIVE_OK
                && archive_write_data(archive, message, message.count) == message.count
                && archive_write_close(archive) == ARCHIVE_OK
        }
        return isWhole ? Array(output[..<used]) : nil
    }
}

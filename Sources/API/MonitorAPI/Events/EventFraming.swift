import EngineCore
import NIOCore

/// The content types of `GET /events`. All have one JSON object on each line.
enum EventFraming: String, Sendable {
    case json = "application/json"
    case lines = "application/jsonl"
    case newlineDelimited = "application/x-ndjson"
    /// RFC 7464: a record separator precedes each object.
    case sequence = "application/json-seq"

    private static let recordSeparator: UInt8 = 0x1e

    /// Chooses the first of the types with the highest weight (RFC 9110 section 12.5.1), or else ``json``.
    ///
    /// - Parameter headers: the values of `Accept`.
    init(accepting headers: [String], for client: RequestTarget) {
        var best = (framing: EventFraming.json, weight: 0.0)
        for item in headers.joined(separator: ",").lowercased().split(separator: ",") {
            let parts = item.split { $0 == ";" || $0.isWhitespace }
            guard let framing = parts.first.flatMap({ EventFraming(rawValue: String($0)) }),
                !client.isOlder(thanMinor: framing == .lines ? 53 : 52)
            else { continue }
            let weight = parts.first { $0.hasPrefix("q=") }.flatMap { Double($0.dropFirst(2)) } ?? 1
            if weight > best.weight { best = (framing, weight) }
        }
        self = best.framing
    }

    func frame(_ line: ByteBuffer) -> ByteBuffer {
        guard self == .sequence else { return line }
        var record = ByteBuffer(integer: Self.recordSeparator)
        record.writeImmutableBuffer(line)
        return record
    }
}

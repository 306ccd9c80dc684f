import HTTPTypes

/// Parses the byte ranges of blob downloads and uploads.
enum ByteRange {
    /// Parses a `Range` header (RFC 9110 §14.2): `bytes=0-99`, `bytes=100-`, `bytes=-100`. Returns nil for the whole
    /// blob, also if the header is missing, malformed or has several ranges.
    static func wanted(_ header: String?, ofBytes size: Int64) throws(RegistryErrorResponse) -> Range<Int64>? {
        guard let header, let match = header.wholeMatch(of: /bytes=([0-9]*)-([0-9]*)/) else { return nil }
        let (first, last) = (Int64(match.1), Int64(match.2))
        if match.1.isEmpty, match.2.isEmpty { return nil }
        let range: (start: Int64, end: Int64) =
            if match.1.isEmpty {
                (size - min(last ?? .max, size), size)
            } else {
                (first ?? .max, match.2.isEmpty ? size : min(last ?? .max, size - 1) + 1)
            }
        guard range.start < range.end else {
            var error = RegistryErrorResponse(.rangeInvalid, "the blob has \(size) bytes, and none of \(header)")
            error.headers[.contentRange] = "bytes */\(size)"
            throw error
        }
        return range.start..<range.end
    }

    /// Parses the `Content-Range` of an uploaded chunk: `0-99`, both inclusive.
    static func sent(_ header: String?) throws(RegistryErrorResponse) -> ClosedRange<Int64>? {
        guard let header else { return nil }
        // Some clients use the syntax of a response's `Content-Range`.
        guard let match = header.wholeMatch(of: /(?:bytes[ =])?([0-9]+)-([0-9]+)(?:\/.*)?/),
            let first = Int64(match.1), let last = Int64(match.2), first <= last
        else { throw RegistryErrorResponse(.rangeInvalid, "\"\(header)\" is no range of the form 0-99") }
        return first...last
    }
}

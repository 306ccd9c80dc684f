import DockerSchema
import Primitives

/// Quotes a receiver's answer without the address and the credentials of the request, which servers often repeat. Pure.
struct RefusalText {
    /// Every run of ``NotificationLimits/maskedRunBytes`` in a secret, in lower case. They also find a shortened one.
    private var runs: Set<ArraySlice<UInt8>> = []
    /// The parts of secrets that are too short for a run. They are masked as whole words.
    private var words: Set<[UInt8]> = []

    init(url: String, authorization: String) {
        let credential = String(authorization.drop { $0 != " " }.dropFirst())
        let account = authorization.hasPrefix("Basic ") ? DockerJSON.bytes(base64: credential) : nil
        let login = String(decoding: account ?? [], as: UTF8.self)
        let address: [Substring] = url.drop { $0 != "/" }.prefix { $0 != "?" }.split { "/:[]".contains($0) }
        let values: [Substring] = url.drop { $0 != "?" }.dropFirst().split(separator: "&").compactMap {
            $0.split(separator: "=", maxSplits: 1).last
        }
        let names: [Substring] = login.split(separator: ":", maxSplits: 1)
        let secrets: [String] = [url, credential, login] + (address + values + names).map { String($0) }
        for secret in secrets.flatMap({ [$0, Self.unescaped($0)] }) where !secret.isEmpty {
            let found = Self.runs(of: Array(secret.utf8))
            if found.isEmpty { words.insert(Array(secret.utf8)) } else { runs.formUnion(found) }
        }
    }

    /// - Returns: one line of limited length; empty if the answer has no text.
    func line(of answer: [UInt8]) -> String {
        var text = masked(Array(Self.unescaped(String(decoding: answer, as: UTF8.self)).utf8))
        // A proxy's error page begins with more markup than a line holds.
        if text.first(where: { !$0.isWhitespace }) == "<" { text.replace(/<[^<>]*>/, with: " ") }
        return text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            .singleLine(bytes: NotificationLimits.lineBytes)
    }

    private func masked(_ bytes: [UInt8]) -> String {
        func isInWord(_ index: Int) -> Bool { bytes.indices.contains(index) && bytes[index].isLetterOrDigit }
        var hidden = Set(Self.runs(of: bytes).filter(runs.contains).flatMap(\.indices))
        for start in bytes.indices where !isInWord(start - 1) {
            for word in words where bytes[start...].starts(with: word) && !isInWord(start + word.count) {
                hidden.formUnion(start..<start + word.count)
            }
        }
        let shown = bytes.indices.flatMap { index -> [UInt8] in
            if !hidden.contains(index) { return [bytes[index]] }
            return hidden.contains(index - 1) ? [] : Array("***".utf8)
        }
        return String(decoding: shown, as: UTF8.self)
    }

    private static func runs(of bytes: [UInt8]) -> [ArraySlice<UInt8>] {
        let (length, capitals) = (NotificationLimits.maskedRunBytes, UInt8(ascii: "A")...UInt8(ascii: "Z"))
        let lower: [UInt8] = bytes.map { capitals.contains($0) ? $0 | 0x20 : $0 }
        return lower.indices.dropLast(length - 1).map { lower[$0..<$0 + length] }
    }

    /// Decodes the escapes of JSON, HTML and URLs, in which a secret would not be found.
    private static func unescaped(_ text: String) -> String {
        func character(_ digits: Substring, radix: Int) -> String {
            UInt32(digits, radix: radix).flatMap { Unicode.Scalar($0) }.map { String($0) } ?? " "
        }
        var text = text.replacing("\\/", with: "/").replacing("&amp;", with: "&")
        text.replace(/\\u([0-9a-fA-F]{4})/) { character($0.output.1, radix: 16) }
        text.replace(/&#x([0-9a-fA-F]+);/) { character($0.output.1, radix: 16) }
        text.replace(/&#([0-9]+);/) { character($0.output.1, radix: 10) }
        text.replace(/(?:%[0-9a-fA-F]{2})+/) { PercentCoding.decode($0.output, plusIsSpace: false) ?? " " }
        return text
    }
}

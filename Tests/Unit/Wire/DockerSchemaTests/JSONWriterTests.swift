import DockerSchema
import Foundation
import Testing

/// The output is byte-identical to Foundation's, which clients, stored records and golden files rely on.
@Suite struct JSONWriterTests {
    private struct Everything: Encodable {
        struct Nothing: Encodable {}

        var texts = [
            "": "", "b": "\u{1}\u{1f}\u{7f}\u{8}\u{c}\n\r\t\"\\/é\u{2028}😀", "a10": "", "a9": "", "B": "", "é": "",
        ]
        var fractions = [1, 1.5, 0.1, 1e20, 1e-7, -0.0, 1e16, .greatestFiniteMagnitude]
        var float: Float = 0.1
        var lists: [String: [Int]?] = ["none": nil, "one": [1], "empty": []]
        var byNumber = [10: true, 9: false]
        var ends: [Int64] = [.min, 0, .max]
        var most = UInt64.max
        var left: Int?
        var nothing = Nothing()
    }

    /// Encodes several parts into one object, as a container's definition does.
    private struct Twice: Encodable {
        private enum First: CodingKey { case b, a }
        private enum Second: CodingKey { case b, c, d }

        func encode(to encoder: any Encoder) throws {
            var first = encoder.container(keyedBy: First.self)
            try first.encode(1, forKey: .b)
            try first.encode("x", forKey: .a)
            var second = encoder.container(keyedBy: Second.self)
            try second.encode(2, forKey: .b)
            var list = second.nestedUnkeyedContainer(forKey: .c)
            try list.encode(Int8(-3))
            try list.encodeNil()
            try Everything().encode(to: second.superEncoder(forKey: .d))
        }
    }

    private func check(_ value: some Encodable, sourceLocation: SourceLocation = #_sourceLocation) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let expected = String(decoding: try encoder.encode(value), as: UTF8.self)
        #expect(try DockerJSON.text(value) == expected, sourceLocation: sourceLocation)
    }

    @Test func outputMatchesFoundationsEncoder() throws {
        try check(Everything())
        try check([Everything?]([nil, Everything()]))
        try check(Twice())
        try check("x")
        try check(Int?.none)
        try check(Docker.Container.defaults)
        #expect(throws: EncodingError.self) { try DockerJSON.encode([Double.infinity]) }
    }
}

import ByteStreams
import Primitives
import Testing

/// Data compressed by other programs, in each of the three DEFLATE block types.
@Suite struct GzipTests {
    private static let text = (0..<60).map { "line \($0 * $0 % 97) of a text, and of no other\n" }.joined()

    private static let dynamic =
        Hexadecimal.bytes(
            of: "1f8b0800000000000003ad934b0ac3301043f73d850fd045fd1f1f27508716820dc58b1ebfe4027d5a646910a319e9f9"
                + "788fee1e6eee6e73ab7fd7dd6de3793ec77473bdfae7769c0a8f8a848ac62e052521a324f294c4bb143ec83895c807b1"
                + "4faa28a9818d7859bea7f0942634c4b1548149de25b351136811d8163e88b00b1b65cec5b845ae283073c646990f0adc"
                + "a209bf55f88a7cb4e729c6b81481288e2e722e5e689a99632c8d93ab5c5115a6c44b2497ac2b1c2d4457ae2851404100"
                + "4ac0f23fdc3ff8e9e4822b080000") ?? []
    /// Has a file name in its header.
    private static let fixed =
        Hexadecimal.bytes(
            of: "1f8b08080000000000036e616d65004b4cc40e9200baaa8d9b19000000") ?? []
    private static let stored =
        Hexadecimal.bytes(
            of: "1f8b0800000000000003010800f7ff6173206974206973b3244e9608000000") ?? []

    /// - Parameter count: bytes per input chunk.
    private func unpack(_ bytes: [UInt8], _ count: Int = 7) throws -> String {
        var rest = bytes[...]
        let reader = try GzipStream {
            defer { rest = rest.dropFirst(count) }
            return rest.isEmpty ? nil : Array(rest.prefix(count))
        }
        var all: [UInt8] = []
        while let piece = try reader.next() { all += piece }
        return String(decoding: all, as: UTF8.self)
    }

    @Test func allBlockTypesAndConcatenatedMembersAreRead() throws {
        #expect(try unpack(Self.dynamic) == Self.text)
        #expect(try unpack(Self.fixed, 1) == String(repeating: "a", count: 24) + "b")
        #expect(try unpack(Self.stored, 1_000) == "as it is")
        // Concatenated members form one stream; zero padding, as in tape blocks, is ignored.
        #expect(try unpack(Self.stored + Self.fixed + [0, 0]) == "as it is" + String(repeating: "a", count: 24) + "b")
        #expect(GzipStream.isGzip(Self.stored) && !GzipStream.isGzip([0x1f]))
    }

    @Test func truncatedOrNonGzipInputIsAnError() {
        for bytes in [[], [1, 2, 3, 4], Array(Self.dynamic.dropLast()), Array(Self.dynamic.prefix(90))] {
            #expect(throws: Failure.self) { try unpack(bytes) }
        }
    }

    /// Every corruption is detected, and none traps.
    @Test(arguments: 0..<40) func damageIsFound(seed: Int) {
        var random = SeededRandom(seed: UInt64(seed))
        var bytes = Self.dynamic
        // Skip the header: only its first three bytes matter.
        let place = Int.random(in: 10..<bytes.count, using: &random)
        bytes[place] ^= UInt8.random(in: 1...255, using: &random)
        #expect(throws: Failure.self) { try unpack(bytes) }
    }
}

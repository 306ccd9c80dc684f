import Primitives
import Testing

@Suite struct ByteNotationTests {
    @Test(
        arguments: [
            ("0", 0), ("512", 512), ("512b", 512), ("1.5k", 1_500), ("20GB", 20_000_000_000), ("20 GB", 20_000_000_000),
            ("1GiB", 1 << 30), ("2mib", 2 << 20),
        ] as [(String, Int64)])
    func sizesAreRead(text: String, bytes: Int64) { #expect(Int64(bytesNotation: text) == bytes) }

    @Test(arguments: ["", "GB", "1x", "1gbb", "-1", "1e3", "99999999PB", "1.2.3k"])
    func malformedSizesAreRejected(text: String) { #expect(Int64(bytesNotation: text) == nil) }

    @Test(
        arguments: [
            ("0", 0), ("10m", 10 << 20), ("1GB", 1 << 30), ("2kb", 2048), ("7b", 7), ("", nil), ("m", nil),
            ("1.5m", nil),
            ("1 m", nil), ("1mib", nil), ("-1", nil), ("99999999999g", nil),
        ] as [(String, Int64?)])
    func optionSizesAreIntegersInBinaryUnits(text: String, bytes: Int64?) { #expect(Int64(byteOption: text) == bytes) }
}

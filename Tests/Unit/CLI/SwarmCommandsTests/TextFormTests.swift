import Glibc
import LinuxSystem
import Testing

@testable import SwarmClient

@Suite struct TextFormTests {
    /// The expected labels are those of Python's codec.
    @Test(arguments: [
        ("bücher", "bcher-kva"), ("münchen-straße", "mnchen-strae-v9a90b"), ("日本語", "wgv71a119e"),
        ("пример", "e1afmkfd"), ("a-ü-1", "a--1-1ra"),
    ])
    func labelsAreEncoded(label: String, expected: String) { #expect(Punycode.encoded(label) == expected) }

    @Test func onlyTheHostOfAnAddressIsEncoded() {
        #expect(Punycode.withASCIIHost("https://ä@Bücher.example:8/ö") == "https://ä@xn--bcher-kva.example:8/ö")
        #expect(Punycode.withASCIIHost("bücher.example:2376") == "xn--bcher-kva.example:2376")
        for address in ["", "http://", "[::1]:2375", "https://Node-1.example./a?b#c"] {
            #expect(Punycode.withASCIIHost(address) == address)
        }
    }

    @Test func numbersInNamesAreOrderedByValue() {
        let names = ["", "api", "n1", "n2", "n10", "web", "web.2", "web.2.b", "web.10", "web.99999999999999999999999"]
        for (index, name) in names.enumerated() {
            #expect(names.map(name.precedesNaturally) == names.indices.map { $0 > index })
        }
    }

    @Test func decimalsAreWrittenAsByPrintf() {
        #expect([".2", "07.1", "-6.0", ""].map(12.345.decimalText) == ["12.35", "00012.3", "12    ", "12.345000"])
        #expect(1.5.decimalText("%s%n.1") == "1.5")
    }

    @Test func aChunkIsShortOnlyAtTheEnd() throws {
        let pipe = try Pipe()
        try pipe.reading.setNonBlocking()
        let writing = try pipe.writing.duplicate().release()
        let reading = SharedDescriptor(try pipe.reading.duplicate())
        _ = consume pipe
        // More than the pipe holds, so that the reader finds it empty in between.
        let bytes = (0..<300_000).map { UInt8($0 % 251) }
        BlockingIO.detach {
            _ = BlockingIO.write(bytes, to: writing)
            close(writing)
        }
        let reader = ChunkReader(borrowing: reading.descriptor.number)
        let chunks = try (0..<3).map { _ in try reader.read(upTo: 200_000) }
        withExtendedLifetime(reading) {}
        #expect(chunks.map(\.count) == [200_000, 100_000, 0])
        #expect(chunks.joined().elementsEqual(bytes))
    }
}

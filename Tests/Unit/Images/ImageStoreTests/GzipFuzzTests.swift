import CArchive
import Glibc
import NIOCore
import Primitives
import TestSupport
import Testing

@testable import ImageStore

/// Compares gzip decoding by ISA-L with that by zlib, which is called through libarchive.
@Suite struct GzipFuzzTests {
    /// `ADD` would otherwise take a damaged archive for a plain file.
    @Test func `A probe reads the start of data that is cut off later`() throws {
        var random = SeededRandom(seed: 1)
        let plain = (0..<200_000).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        let cut = try compressed(plain, level: 1).prefix(100_000)
        func start(isProbe: Bool) throws -> [UInt8]? {
            var pieces = [ByteBuffer(bytes: cut)]
            let bytes = try DecompressedBytes(isProbe: isProbe) { pieces.popLast() }
            return try withExtendedLifetime(bytes) { try bytes.next().map { Array($0) } }
        }
        #expect(try start(isProbe: true) == Array(plain.prefix(512)))
        #expect(throws: (any Error).self) { try start(isProbe: false) }
    }

    @Test func compressedDataRoundTrips() throws {
        try Fuzzing.play(rounds: 80) { random, seed in
            var (stream, expected): ([UInt8], [UInt8]) = ([], [])
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let part = content(&random)
                expected += part
                stream += try compressed(part, level: Int.random(in: 0...9, using: &random))
            }
            // Zero padding, as on a tape.
            stream += [UInt8](repeating: 0, count: Int.random(in: 0...600, using: &random))
            let decoded = try decoded(stream, &random)
            #expect(decoded == expected, "seed \(seed)")
        }
    }

    @Test func corruptInputFailsOrDecodesAsInZlib() throws {
        try Fuzzing.play(rounds: 400) { random, seed in
            let part = Array(content(&random).prefix(4_000))
            let whole = try compressed(part, level: Int.random(in: 0...9, using: &random))
            let damaged = random.damaged(whole + (Bool.random(using: &random) ? whole : []))
            guard GzipDecoder.recognizes(damaged) else { return }
            do {
                let decoded = try decoded(damaged, &random)
                let expected = try inflatedByZlib(damaged)
                #expect(decoded == expected, "seed \(seed)")
            } catch { #expect(error is ArchiveProblem, "seed \(seed): \(error)") }
        }
    }

    @Test func truncatedInputIsAnError() throws {
        var random = SeededRandom(seed: 1)
        let whole = try compressed(Array("a layer, a layer, and one more layer".utf8), level: 6)
        #expect(try decoded(whole, &random).count == 36)
        for count in 4..<whole.count {
            let problem = #expect(throws: ArchiveProblem.self) { try decoded(Array(whole.prefix(count)), &random) }
            #expect(problem?.description == "the compressed data is cut off", "\(count) bytes")
        }
    }

    @Test func checksumAndLengthAreCompared() throws {
        var random = SeededRandom(seed: 1)
        let whole = try compressed([UInt8](repeating: 7, count: 100_000), level: 6)
        for (place, expected) in [(8, "checksum"), (5, "checksum"), (4, "length"), (1, "length")] {
            var stream = whole
            stream[stream.count - place] ^= 1
            let problem = #expect(throws: ArchiveProblem.self) { try decoded(stream, &random) }
            #expect(problem?.description.contains(expected) == true)
        }
    }

    @Test func optionalHeaderFieldsAreSkipped() throws {
        var random = SeededRandom(seed: 1)
        let plain = try compressed(Array("content".utf8), level: 6)
        // Extra field, file name, comment and header checksum.
        let fields: [UInt8] = [3, 0, 1, 2, 3] + Array("name".utf8) + [0] + Array("remark".utf8) + [0, 9, 9]
        let stream = [0x1f, 0x8b, 8, 2 | 4 | 8 | 16] + plain[4..<10] + fields + plain[10...]
        #expect(try decoded(stream + plain, &random) == Array("contentcontent".utf8))
        #expect(!GzipDecoder.recognizes([0x1f, 0x8b, 8, 0x20]))
    }

    // MARK: Helpers

    /// Generates text, noise and repetitions, which each compress differently.
    private func content(_ random: inout SeededRandom) -> [UInt8] {
        var bytes: [UInt8] = []
        for _ in 0..<Int.random(in: 0...6, using: &random) {
            let count = Int.random(in: 1...300, using: &random)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: bytes += random.bytes(count)
            case 1: bytes += [UInt8](repeating: UInt8.random(in: 0...255, using: &random), count: count * 300)
            case 2:
                let words = random.bytes(count)
                for _ in 0..<Int.random(in: 1...60, using: &random) { bytes += words }
            default:
                // A back-reference that needs the whole 32 KiB window.
                bytes += bytes.suffix(32_768).prefix(count)
            }
        }
        return bytes
    }

    /// Decodes with random input and output chunk sizes.
    private func decoded(_ stream: [UInt8], _ random: inout SeededRandom) throws -> [UInt8] {
        var rest = stream[...]
        var sizes = random
        let decoder = GzipDecoder(
            ArchiveInput(pieces: {
                guard !rest.isEmpty else { return nil }
                let piece = rest.prefix(Int.random(in: 1...70_000, using: &sizes))
                rest = rest.dropFirst(piece.count)
                return ByteBuffer(bytes: piece)
            }))
        var result: [UInt8] = []
        var block = [UInt8](repeating: 0, count: Int.random(in: 100...100_000, using: &random))
        while case let count = try block.withUnsafeMutableBytes({ try decoder.read(into: $0) }), count > 0 {
            result += block[..<count]
        }
        return result
    }

    private func compressed(_ bytes: [UInt8], level: Int) throws -> [UInt8] {
        let archive = archive_write_new()
        defer { archive_write_free(archive) }
        archive_write_add_filter_gzip(archive)
        archive_write_set_filter_option(archive, "gzip", "compression-level", "\(level)")
        archive_write_set_format_raw(archive)
        archive_write_set_bytes_in_last_block(archive, 1)
        var result = [UInt8](repeating: 0, count: bytes.count + 100_000)
        var count = 0
        let entry = archive_entry_new()
        defer { archive_entry_free(entry) }
        archive_entry_set_filetype(entry, S_IFREG)
        let status = result.withUnsafeMutableBytes { buffer in
            guard archive_write_open_memory(archive, buffer.baseAddress, buffer.count, &count) == ARCHIVE_OK,
                archive_write_header(archive, entry) == ARCHIVE_OK,
                archive_write_data(archive, bytes, bytes.count) == bytes.count
            else { return ARCHIVE_FATAL }
            return archive_write_close(archive)
        }
        guard status == ARCHIVE_OK else { throw ArchiveProblem("the test cannot compress") }
        return Array(result.prefix(count))
    }

    private func inflatedByZlib(_ stream: [UInt8]) throws -> [UInt8] {
        let archive = archive_read_new()
        defer { archive_read_free(archive) }
        archive_read_support_filter_gzip(archive)
        archive_read_support_format_raw(archive)
        archive_read_support_format_empty(archive)
        return try stream.withUnsafeBytes { bytes in
            var entry: OpaquePointer?
            guard archive_read_open_memory(archive, bytes.baseAddress, bytes.count) == ARCHIVE_OK else {
                throw ArchiveProblem("zlib cannot open it")
            }
            let status = archive_read_next_header(archive, &entry)
            if status == ARCHIVE_EOF { return [] }
            guard status == ARCHIVE_OK else { throw ArchiveProblem("zlib cannot begin with it") }
            var result: [UInt8] = []
            var block = [UInt8](repeating: 0, count: 100_000)
            while true {
                let count = archive_read_data(archive, &block, block.count)
                guard count >= 0 else { throw ArchiveProblem("zlib finds damage") }
                if count == 0 { return result }
                result += block[..<count]
            }
        }
    }
}

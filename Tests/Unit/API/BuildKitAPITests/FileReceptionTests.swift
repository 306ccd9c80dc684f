import Archives
import Dockerfile
import Foundation
import NIOCore
import Primitives
import SwiftProtobuf
import TestSupport
import Testing

@testable import BuildKitAPI

/// Receiving a client's directory as a tar archive.
@Suite struct FileReceptionTests {
    private struct File: Equatable {
        var status: BuildKitFileStatus
        var content: [UInt8]
    }

    private static func folder(_ random: inout SeededRandom) -> [File] {
        (0..<Int.random(in: 0...40, using: &random)).map { number in
            var status = BuildKitFileStatus()
            status.path = "f\(number)"
            status.mode = 0o644
            var content: [UInt8] = []
            switch Int.random(in: 0...9, using: &random) {
            case 0: status.mode = FileReception.Mode.folder | 0o755
            case 1:
                status.mode = FileReception.Mode.link | 0o777
                status.link = "../somewhere"
            case 2: status.mode = FileReception.Mode.pipe | 0o600
            // Too large to be prefetched.
            case 3: content = random.bytes(Int(BuildKitLimits.smallFileBytes) + 700)
            default: content = random.bytes(Int.random(in: 0...2_000, using: &random))
            }
            status.size = Int64(content.count)
            return File(status: status, content: content)
        }
    }

    /// Sends a directory as BuildKit clients do: the listing, interleaved with the contents of the requested files,
    /// several at a time.
    private static func send(_ files: [File], _ random: inout SeededRandom) throws -> ByteBuffer {
        var reception = FileReception("a folder", prefix: "context/")
        var archive = ByteBuffer()
        var waiting = files[...]
        var isListed = false
        var open: [(id: UInt32, rest: ArraySlice<UInt8>)] = []
        while true {
            var packet = BuildKitPacket()
            if !isListed, open.isEmpty || Bool.random(using: &random) {
                if let file = waiting.popFirst() { packet.status = file.status } else { isListed = true }
            } else if let index = open.indices.randomElement(using: &random) {
                let part = open[index].rest.prefix(Int.random(in: 1...300_000, using: &random))
                open[index].rest = open[index].rest.dropFirst(part.count)
                (packet.kind, packet.id, packet.data) = (.data, open[index].id, Data(part))
                if part.isEmpty { open.remove(at: index) }
            }
            let answer = try reception.take(packet)
            archive.writeImmutableBuffer(answer.archive)
            for id in answer.requests { open.append((id, files[Int(id)].content[...])) }
            if answer.isComplete { return archive }
        }
    }

    private static func read(_ archive: ByteBuffer) throws -> [(entry: TarEntry, content: [UInt8])] {
        var reader = TarReader()
        var members: [(entry: TarEntry, content: [UInt8])] = []
        for part in try reader.add(archive) {
            switch part {
            case .entry(let entry): members.append((entry, []))
            case .content(let bytes): members[members.count - 1].content += bytes.readableBytesView
            }
        }
        return members
    }

    @Test func theArchiveHasTheFilesInTheirOrder() throws {
        for seed in 0..<60 as Range<UInt64> {
            var random = SeededRandom(seed: seed)
            let files = Self.folder(&random)
            let members = try Self.read(try Self.send(files, &random))
            #expect(members.map(\.entry.path) == files.map { "context/" + $0.status.path }, "seed \(seed)")
            #expect(members.map(\.content) == files.map(\.content), "seed \(seed)")
            for (member, file) in zip(members, files) where file.status.mode & FileReception.Mode.link != 0 {
                #expect(member.entry.kind == .link(to: "../somewhere"), "seed \(seed)")
            }
            for (member, file) in zip(members, files) where file.status.mode & FileReception.Mode.pipe != 0 {
                #expect(member.entry.kind == .pipe && member.entry.mode == 0o600, "seed \(seed)")
            }
        }
    }

    private static func packet(_ path: String, size: Int64 = 0) -> BuildKitPacket {
        .with { $0.status = .with { ($0.path, $0.size, $0.mode) = (path, size, 0o600) } }
    }

    @Test(arguments: ["../up", "/etc/passwd", "a//b", "a/../../b", "", "a\0b", "."])
    func pathsThatLeadOutAreRefused(_ path: String) {
        var reception = FileReception("a folder")
        #expect(throws: Failure.self) { try reception.take(Self.packet(path)) }
    }

    /// BuildKit drops file capabilities: after `COPY ping /bin/ping`, the program lacks the permission to ping.
    @Test func aProgramKeepsItsCapabilities() throws {
        let attributes = ["security.capability": [UInt8](128...147), "user.note": [10]]
        var reception = FileReception("a folder")
        var packet = Self.packet("ping")
        packet.status.attributes = attributes.mapValues { Data($0) }
        _ = try reception.take(packet)
        _ = try reception.take(BuildKitPacket())
        let archive = try reception.take(.with { ($0.kind, $0.id) = (.data, 0) }).archive
        #expect(try Self.read(archive).map(\.entry.attributes) == [attributes])
    }

    @Test func smallFilesAreAskedForManyAtOnce() throws {
        var reception = FileReception("a folder")
        let count = 1_000
        var requests: [[UInt32]] = []
        for number in 0..<count { requests.append(try reception.take(Self.packet("f\(number)", size: 1)).requests) }
        requests.append(try reception.take(BuildKitPacket()).requests)
        for id in 0..<UInt32(count) {
            _ = try reception.take(.with { ($0.kind, $0.id, $0.data) = (.data, id, Data([1])) })
            requests.append(try reception.take(.with { ($0.kind, $0.id) = (.data, id) }).requests)
        }
        #expect(requests.flatMap(\.self) == Array(0..<UInt32(count)))
        #expect(requests.filter { !$0.isEmpty }.count < 12)
    }

    @Test func unreadableFilesAreOmitted() throws {
        // Clients send no data for an unreadable file, as if it were empty.
        let size = BuildKitLimits.smallFileBytes + 1
        var reception = FileReception("a folder")
        var archive = ByteBuffer()
        var unread: [String] = []
        func take(_ packet: BuildKitPacket) throws -> Bool {
            let answer = try reception.take(packet)
            archive.writeImmutableBuffer(answer.archive)
            unread += answer.unread
            return answer.isComplete
        }
        _ = try take(Self.packet("empty"))
        _ = try take(Self.packet("large", size: size))
        _ = try take(Self.packet("secret", size: 7))
        _ = try take(.with { $0.status = .with { ($0.path, $0.link, $0.mode) = ("twin", "secret", 0o600) } })
        _ = try take(BuildKitPacket())
        for id in 0..<3 as Range<UInt32> {
            #expect(try take(.with { ($0.kind, $0.id) = (.data, id) }) == (id == 2))
        }
        #expect(unread == ["large", "secret", "twin"])
        #expect(try Self.read(archive).map(\.entry.path) == ["empty"])

        var dockerfile = SmallFiles(["Dockerfile"])
        _ = try dockerfile.take(Self.packet("Dockerfile", size: 7))
        #expect(try dockerfile.take(BuildKitPacket()).requests == [0])
        #expect(throws: Failure.self) { try dockerfile.take(.with { $0.kind = .data }) }
    }

    /// The receiver applies the ignore rules itself when they are too long to send to the client in a header.
    @Test func ignoredFilesAreNotRequested() throws {
        let rules = try IgnoreRules("*.log\nbig\n!big/kept")
        var reception = FileReception("a folder", ignoring: rules)
        let folder = BuildKitFileStatus.with { ($0.path, $0.mode) = ("big", FileReception.Mode.folder | 0o755) }
        _ = try reception.take(Self.packet("a.log", size: 1))
        _ = try reception.take(.with { $0.status = folder })
        for path in ["big/kept", "big/other"] { _ = try reception.take(Self.packet(path, size: 1)) }
        _ = try reception.take(.with { $0.status = .with { ($0.path, $0.link, $0.mode) = ("twin", "a.log", 0o600) } })
        #expect(try reception.take(BuildKitPacket()).requests == [2, 4])
        var archive = ByteBuffer()
        for id in [2, 4] as [UInt32] {
            _ = try reception.take(.with { ($0.kind, $0.id, $0.data) = (.data, id, Data([7])) })
            archive.writeImmutableBuffer(try reception.take(.with { ($0.kind, $0.id) = (.data, id) }).archive)
        }
        #expect(try Self.read(archive).map(\.entry.path) == ["big/kept", "twin"])
    }

    @Test func aFileMayChangeWhileItIsSent() throws {
        // A small file is stored as received.
        var reception = FileReception("a folder")
        _ = try reception.take(Self.packet("log", size: 3))
        #expect(try reception.take(BuildKitPacket()).requests == [0])
        _ = try reception.take(.with { ($0.kind, $0.data) = (.data, Data("longer".utf8)) })
        let answer = try reception.take(.with { $0.kind = .data })
        #expect(try Self.read(answer.archive).map(\.content) == [Array("longer".utf8)])

        // The tar header of a large file is already written: extra data is cut off, and missing data is an error.
        let size = BuildKitLimits.smallFileBytes + 1
        for (sent, isWhole) in [(size + 5, true), (size - 5, false)] {
            var reception = FileReception("a folder")
            _ = try reception.take(Self.packet("log", size: size))
            _ = try reception.take(BuildKitPacket())
            let content = Data(repeating: 7, count: Int(sent))
            let first = try reception.take(.with { ($0.kind, $0.data) = (.data, content) })
            let end = Result { try reception.take(.with { $0.kind = .data }) }
            switch end {
            case .success(let answer):
                var archive = first.archive
                archive.writeImmutableBuffer(answer.archive)
                #expect(isWhole && archive.readableBytes == 512 + Int(size) + TarEntry.padding(size))
            case .failure(let error): #expect(!isWhole && "\(error)".contains("changed"))
            }
        }
    }
}

/// Corrupt or random packets from a client.
@Suite struct FileReceptionFuzzTests {
    @Test func `Whatever a client sends is refused or makes an archive that can be read`() throws {
        try Fuzzing.play(rounds: 300) { random, seed in
            var reception = FileReception("a folder")
            var archive = ByteBuffer()
            do {
                for _ in 0..<Int.random(in: 1...60, using: &random) {
                    var packet = BuildKitPacket()
                    switch Int.random(in: 0...5, using: &random) {
                    case 0:
                        packet = try BuildKitPacket(
                            serializedBytes: random.bytes(Int.random(in: 0...40, using: &random)))
                    case 1: break
                    case 2, 3:
                        packet.kind = .data
                        packet.id = UInt32.random(in: 0...9, using: &random)
                        packet.data = Data(random.bytes(Int.random(in: 0...50, using: &random)))
                    default:
                        packet.status.path = ["a", "b/c", "é/\(random.next())"].randomElement(using: &random) ?? ""
                        packet.status.mode = UInt32(truncatingIfNeeded: random.next())
                        packet.status.size = Int64.random(in: -1...200, using: &random)
                    }
                    archive.writeImmutableBuffer(try reception.take(packet).archive)
                }
            } catch is Failure {
            } catch is BinaryDecodingError {}
            // The archive written before an error is valid up to that point.
            var reader = TarReader()
            _ = try reader.add(archive)
            #expect(archive.readableBytes < 1 << 20, "seed \(seed)")
        }
    }

    /// Archives are untrusted input.
    @Test(arguments: ["2 abc=d\n", "1 x", "15 mtime=1e300\n", "13 mtime=nan\n"])
    func damagedRecordsOfAnArchiveAreSkipped(records: String) throws {
        let note = TarEntry(path: "pax", kind: .other(UInt8(ascii: "x")), sizeBytes: Int64(records.utf8.count))
        let content = Array(records.utf8) + Array(repeating: 0, count: TarEntry.padding(note.sizeBytes))
        var reader = TarReader()
        let parts = try reader.add(ByteBuffer(bytes: note.header + content + TarEntry(path: "a", kind: .file).header))
        #expect(parts == [.entry(TarEntry(path: "a", kind: .file))])
    }
}

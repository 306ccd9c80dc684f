import Archives
import Dockerfile
import Foundation
import LinuxSystem
import NIOCore
import Testing

@testable import ContainerCommands
@testable import Operations
@testable import StackClient
@testable import SwarmClient

@Suite struct CopyTests {
    @Test(arguments: [
        ("/etc/hosts", false, "here", CopyPlan.Existing.nothing, ".", "here"),
        ("/etc/hosts", false, "/tmp/here", .file, "/tmp", "here"),
        ("/etc/hosts", false, "/tmp/", .folder, "/tmp/", "hosts"),
        ("/etc", true, "new/", .nothing, ".", "new"), ("/etc", true, "/tmp", .folder, "/tmp", "etc"),
        ("/etc/.", true, "/tmp", .folder, "/tmp", ""), ("/etc/.", true, "/tmp/new", .nothing, "/tmp", "new"),
        ("/", true, "/tmp", .folder, "/tmp", ""),
    ])
    func destinationsAreResolvedAsByDockerCp(
        source: String, isFolder: Bool, destination: String, existing: CopyPlan.Existing, folder: String, name: String
    ) throws {
        let plan = try CopyPlan(source: source, isFolder: isFolder, destination: destination, existing: existing)
        #expect(plan.folder == folder && plan.name == name)
    }

    @Test func impossibleDestinationsAreRejectedAndEndpointsAreParsed() {
        #expect(throws: CommandFailure.self) {
            try CopyPlan(source: "a", isFolder: false, destination: "none/", existing: .nothing)
        }
        #expect(throws: CommandFailure.self) {
            try CopyPlan(source: "a", isFolder: true, destination: "file", existing: .file)
        }
        #expect(
            CopyEndpoint("./a:b") == .here("./a:b") && CopyEndpoint("web:/a") == .container(ContainerName("web"), "/a"))
    }

    private func withFolder(_ body: (String) async throws -> Void) async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("copy-\(UUID().uuidString)").path
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await body(folder)
    }

    private func extract(_ pieces: [ByteBuffer], to folder: String, name: String) throws {
        var extraction = try TreeExtraction(folder: folder, name: name, hasRootName: true)
        for piece in pieces { try extraction.add(piece) }
        try extraction.finish()
        let isComplete = extraction.isComplete
        #expect(isComplete)
    }

    @Test func aDirectoryTreeRoundTripsThroughTar() async throws {
        try await withFolder { folder in
            let long = String(repeating: "long", count: 40)
            try FileManager.default.createDirectory(atPath: "\(folder)/in/sub", withIntermediateDirectories: true)
            let content = Data((0..<70_000).map { UInt8(truncatingIfNeeded: $0 * 7) })
            try content.write(to: URL(fileURLWithPath: "\(folder)/in/sub/\(long)"))
            try Data().write(to: URL(fileURLWithPath: "\(folder)/in/empty"))
            chmod("\(folder)/in/empty", 0o640)
            symlink("sub/\(long)", "\(folder)/in/link")
            chmod("\(folder)/in/sub", 0o555)
            var parts: [ByteBuffer] = []
            for try await piece in LocalArchive(path: "\(folder)/in", name: "in") {
                // Split the stream at positions that are not block boundaries.
                var piece = piece
                while let part = piece.readSlice(length: min(333, piece.readableBytes)), part.readableBytes > 0 {
                    parts.append(part)
                }
            }
            try extract(parts, to: folder, name: "out")
            #expect(FileManager.default.contents(atPath: "\(folder)/out/sub/\(long)") == content)
            #expect(FileManager.default.contents(atPath: "\(folder)/out/link") == content)
            var status = stat()
            stat("\(folder)/out/empty", &status)
            #expect(status.st_mode & 0o7777 == 0o640)
            stat("\(folder)/out/sub", &status)
            #expect(status.st_mode & 0o7777 == 0o555)
            chmod("\(folder)/out/sub", 0o755)
            chmod("\(folder)/in/sub", 0o755)
        }
    }

    @Test func smallFilesAreSentTogether() async throws {
        try await withFolder { folder in
            for number in 0..<300 { try Data([1]).write(to: URL(fileURLWithPath: "\(folder)/\(number)")) }
            var sizes: [Int] = []
            for try await piece in LocalArchive(path: folder, name: "") { sizes.append(piece.readableBytes) }
            #expect(sizes.count == 2 && sizes[0] == CommandLimits.uploadPieceBytes, "\(sizes)")
        }
    }

    /// `ping` in an image needs file capabilities, and their loss would be silent.
    @Test(.enabled(if: geteuid() == 0, "file capabilities are root's to give"))
    func aProgramKeepsItsCapabilities() async throws {
        // cap_net_raw=ep, as setcap writes it.
        let rights: [UInt8] = [1, 0, 0, 2, 0, 0x20, 0, 0] + [UInt8](repeating: 0, count: 12)
        let attributes = ["security.capability": rights, "user.note": [10, 255]]
        try await withFolder { folder in
            try FileManager.default.createDirectory(atPath: "\(folder)/in", withIntermediateDirectories: true)
            for name in ["ping", "plain"] {
                try Data("#!".utf8).write(to: URL(fileURLWithPath: "\(folder)/in/\(name)"))
            }
            let file = open("\(folder)/in/ping", O_RDONLY)
            PortableAttributes.setContent(attributes, ofFile: file)
            close(file)
            var context = ContextArchive()
            context.add("\(folder)/in", as: "in", IgnoreRules())
            let archives: [any AsyncSequence<ByteBuffer, any Error>] = [
                LocalArchive(path: "\(folder)/in", name: "in"), PrefacedArchive(line: [], archive: context),
            ]
            for (number, archive) in archives.enumerated() {
                var parts: [ByteBuffer] = []
                for try await piece in archive { parts.append(piece) }
                try extract(parts, to: folder, name: "out\(number)")
                #expect(try PortableAttributes.content(ofFile: "\(folder)/out\(number)/ping") == attributes)
                #expect(try PortableAttributes.content(ofFile: "\(folder)/out\(number)/plain").isEmpty)
            }
        }
    }

    @Test(arguments: [([], true), ([0], true), ([999], true), ([0, 999], false)] as [([Int], Bool)])
    func onlyARewrittenFileFailsItsCopy(changed: [Int], passes: Bool) {
        var file = [UInt8](repeating: 1, count: 2_000)
        var check = RewriteCheck()
        _ = check.accepts(file[..<1_000]) { Array(file[$1...].prefix($0)) }
        for offset in changed { file[offset] = 0 }
        let isAccepted = check.accepts(file[1_000...]) { Array(file[$1...].prefix($0)) }
        #expect(isAccepted == passes)
    }

    /// A container's files are untrusted.
    @Test func noEntryLeadsOutOfItsFolder() async throws {
        try await withFolder { folder in
            try FileManager.default.createDirectory(atPath: "\(folder)/to", withIntermediateDirectories: true)
            let entries = [
                TarEntry(path: "x/out", kind: .link(to: "../..")), TarEntry(path: "x/out/file", kind: .file),
                TarEntry(path: "x/../../up", kind: .folder), TarEntry(path: "x/abs", kind: .link(to: folder)),
                TarEntry(path: "x/abs/new", kind: .folder),
            ]
            let archive = ByteBuffer(bytes: entries.flatMap(\.header) + TarEntry.end)
            // The last link leads nowhere inside the folder.
            #expect(throws: CommandFailure.self) { try extract([archive], to: "\(folder)/to", name: "x") }
            #expect(FileManager.default.fileExists(atPath: "\(folder)/to/file"))
            #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["to"])
        }
    }
}

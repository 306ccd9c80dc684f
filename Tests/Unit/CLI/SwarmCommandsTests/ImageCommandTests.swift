import Archives
import EngineFakes
import Foundation
import ImageContents
import Primitives
import Testing

@testable import ContainerCommands
@testable import StackClient
@testable import SwarmClient

@Suite(.enabled(if: CommandLineTool.swarmctl.isInstalled, "swarmctl is not built"))
struct ImageCommandTests {
    private func swarmctl(
        _ arguments: String..., on engine: FakeEngine, input: String = ""
    ) async throws -> CommandLineTool.Output {
        try await CommandLineTool.swarmctl.run(arguments, on: engine, input: input)
    }

    @Test func anImageIsExplored() async throws {
        try await FakeEngine.serve { engine in
            let summary = try await swarmctl("image", "explore", "web:1", on: engine)
            #expect(summary.status == 0 && summary.stdout.contains("4.0 MB   ADD rootfs.tar /"), "\(summary)")
            #expect(
                summary.stdout.contains("efficiency: 80.0 %") && summary.stdout.contains("/etc/hosts"), "\(summary)")
            let json = try await swarmctl("image", "explore", "--json", "web:1", on: engine)
            #expect(json.stdout.contains(#""inefficientBytes" : 1000000"#), "\(json)")

            let failed = try await swarmctl("image", "explore", "--ci", "web:1", on: engine)
            #expect(failed.status == 2 && failed.stdout.contains("FAIL: lowestEfficiency"), "\(failed)")
            #expect(failed.stdout.contains("SKIP: highestWastedBytes"), "\(failed)")
            let kept = try await swarmctl(
                "image", "explore", "--lowest-efficiency", "0.8", "--highest-wasted-bytes", "1MB",
                "--highest-user-wasted-percent", "disabled", "web:1", on: engine)
            #expect(kept.status == 0 && kept.stdout.contains("PASS: highestWastedBytes"), "\(kept)")
            let wrong = try await swarmctl("image", "explore", "--lowest-efficiency", "90", "web:1", on: engine)
            #expect(wrong.status == 64 && wrong.stderr.contains("use 0.9 for 90 %"), "\(wrong)")
            #expect(try await swarmctl("image", "explore", "other", on: engine).status == 1)
        }
    }

    @Test func imageCommandsContinuePastMissingImagesAndCheckTheirOptions() async throws {
        try await FakeEngine.serve { engine in
            let inspected = try await swarmctl("image", "inspect", "-f", "{{.Os}}", "web:1", "lost:1", on: engine)
            #expect(inspected.status == 1 && inspected.stdout == "linux\n", "\(inspected)")
            #expect(inspected.stderr.contains("No such image: lost:1"))
            #expect(try await swarmctl("pull", "-a", "app", on: engine).status == 0)
            #expect(try await swarmctl("pull", "-a", "app:1", on: engine).stderr.contains("without tag or digest"))
            #expect(try await swarmctl("pull", "--platform", "linux/arm64", "far:1", on: engine).status == 0)
            let other = try await swarmctl("image", "inspect", "--platform", "linux/amd64", "far:1", on: engine)
            #expect(other.status == 1 && other.stderr.contains("does not provide"), "\(other)")
            #expect(try await swarmctl("manifest", "inspect", "web", on: engine).stdout.contains("schemaVersion"))
            let search = try await swarmctl("search", "web", on: engine)
            #expect(search.status == 1 && search.stderr.contains("not supported"), "\(search)")
            let removed = try await swarmctl("rmi", "--no-prune", "lost:1", "web:1", on: engine)
            #expect(removed.status == 1 && removed.stdout.contains("Untagged: web:1"), "\(removed)")
            #expect(try await swarmctl("rmi", "-f", "lost:1", on: engine).status == 0)
        }
    }

    @Test(arguments: [Result<Bool, Failure>.success(false), .failure(Failure(.resourceExhausted, "no room"))])
    func aPushFailsIfNoOtherManagerGetsACopy(copy: Result<Bool, Failure>) async throws {
        try await FakeEngine.serve { engine in
            await engine.images.answerWaitsForCopies(with: copy)
            let push = try await CommandLineTool.swarmctl("push", "web:1", on: engine)
            #expect(push.status == 1 && push.stderr.contains("web:1 is on this manager only: no "), "\(push)")
            // A deployment goes on, because its tasks can pull from this manager.
            try await EngineClient(host: "unix://\(engine.socketPath)", environment: [:]).pushToCluster("web:1")
        }
    }
}

/// Archives that are read without a daemon.
@Suite struct ArchivedImageTests {
    private func member(_ path: String, _ content: [UInt8], _ kind: TarEntry.Kind = .file) -> [UInt8] {
        var entry = TarEntry(path: path, kind: kind)
        entry.sizeBytes = Int64(content.count)
        return entry.header + content + [UInt8](repeating: 0, count: TarEntry.padding(Int64(content.count)))
    }

    /// Wraps the bytes in one uncompressed block (RFC 1951, section 3.2.4).
    private func gzip(_ bytes: [UInt8]) -> [UInt8] {
        func word(_ value: UInt32, _ count: Int) -> [UInt8] { (0..<count).map { UInt8(value >> (8 * $0) & 0xff) } }
        let sum = bytes.reduce(UInt32.max) { sum, byte in
            (0..<8).reduce(sum ^ UInt32(byte)) { value, _ in value & 1 == 0 ? value >> 1 : value >> 1 ^ 0xedb8_8320 }
        }
        let length = UInt32(bytes.count)
        return [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 1] + word(length, 2) + word(~length, 2) + bytes + word(~sum, 4)
            + word(length, 4)
    }

    private func read(_ archive: [UInt8], _ name: String? = nil, platform: String? = nil) throws -> ImageContents {
        let path = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString).path
        try Data(archive).write(to: URL(fileURLWithPath: path))
        defer { try? FileManager.default.removeItem(atPath: path) }
        return try ArchivedImage(path: path).contents(of: name, platform: platform)
    }

    private func layer(_ path: String, _ bytes: Int) -> [UInt8] {
        member("./\(path)", [UInt8](repeating: 0x78, count: bytes)) + TarEntry.end
    }

    /// Docker's format before version 25: a repeated layer is a symlink.
    @Test func anOldArchiveIsRead() throws {
        let config =
            #"{"os":"linux","architecture":"amd64","history":[{"created_by":"ADD a"},{"empty_layer":true},{"created_by":"COPY b"}]}"#
        let manifest = #"[{"Config":"c.json","RepoTags":["web:1"],"Layers":["1/layer.tar","2/layer.tar"]}]"#
        let archive =
            member("1/layer.tar", layer("etc/hosts", 600)) + member("2/layer.tar", [], .link(to: "../1/layer.tar"))
            + member("c.json", Array(config.utf8)) + member("manifest.json", Array(manifest.utf8)) + TarEntry.end
        for bytes in [archive, gzip(archive)] {
            let image = try read(bytes)
            #expect(image.names == ["web:1"])
            #expect(image.layers.map(\.command) == ["ADD a", "COPY b"])
            #expect(image.layers.map(\.sizeBytes) == [600, 600])
            #expect(ImageEfficiency(image).waste.map(\.path) == ["/etc/hosts"])
        }
        #expect(throws: CommandFailure.self) { try read(archive, "other") }
        #expect(throws: CommandFailure.self) { try read(Array(archive.prefix(700))) }
        #expect(throws: CommandFailure.self) { try read(Array("a letter".utf8)) }
    }

    /// An OCI layout of two platforms, its layers compressed.
    @Test func anOCILayoutIsRead() throws {
        var (archive, list): ([UInt8], [String]) = ([], [])
        for (number, architecture) in ["amd64", "arm64"].enumerated() {
            let names = ["c", "l", "m"].map { "\($0)\(number)" }
            let manifest = #"{"config":{"digest":"sha256:\#(names[0])"},"layers":[{"digest":"sha256:\#(names[1])"}]}"#
            archive += member("blobs/sha256/\(names[2])", Array(manifest.utf8))
            archive += member(
                "blobs/sha256/\(names[0])", Array(#"{"os":"linux","architecture":"\#(architecture)"}"#.utf8))
            archive += member("blobs/sha256/\(names[1])", gzip(layer("bin/\(architecture)", 100 * (number + 1))))
            list.append(#"{"digest":"sha256:\#(names[2])"}"#)
        }
        archive += member("blobs/sha256/i", Array(#"{"manifests":[\#(list.joined(separator: ","))]}"#.utf8))
        let index =
            #"{"manifests":[{"digest":"sha256:i","annotations":{"io.containerd.image.name":"docker.io/library/web:1"}}]}"#
        archive += member("index.json", Array(index.utf8)) + TarEntry.end
        #expect(try read(archive, platform: "linux/arm64").layers.map(\.sizeBytes) == [200])
        #expect(try read(archive, "web:1").layers.map(\.sizeBytes) == [100])
        let failure = #expect(throws: CommandFailure.self) { try read(archive) }
        #expect(failure?.message.contains("(linux/arm64)") == true)
    }

    @Test func whiteoutEntriesAreClassified() {
        func kind(_ path: String) -> LayerFile? { LayerFile(TarEntry(path: path, kind: .file)) }
        #expect(kind("./a/.wh.b")?.kind == .removal && kind("./a/.wh.b")?.path == "a/b")
        #expect(kind("a/.wh..wh..opq")?.kind == .emptying && kind("a/.wh..wh..opq")?.path == "a")
        #expect(kind(".wh..wh.plnk") == nil)
    }
}

import Archives
import CArchive
import Glibc
import Testing

@testable import ImageStore

/// The digests are those of release 0.6.0. With other headers, unchanged files would give new images and replace tasks.
struct TarDigestTests {
    private let names: [String] = [
        "a", "grüße", String(repeating: "n", count: 100), "1" + String(repeating: "n", count: 100),
        String(repeating: "folder/", count: 20) + "file", String(repeating: "folder/", count: 40) + "file",
    ]

    @Test func shippedFilesKeepTheirHeaders() {
        var bytes: [UInt8] = []
        for name in names {
            for kind in [TarEntry.Kind.file, .folder, .link(to: name)] {
                bytes += TarEntry(path: name, kind: kind, mode: 0o755, sizeBytes: 7, modified: 1 << 30).header
            }
        }
        #expect(ContentDigest(hashing: bytes).short == "470d72d7b220")
    }

    @Test(arguments: [false, true]) func theFirstLinkOfALayerKeepsItsTarget(isHard: Bool) throws {
        let folder = try TemporaryFolder()
        for name in names.map({ Array($0.utf8) }) {
            let link = LayerEntry(
                path: [0x61], kind: isHard ? .hardLink(target: name) : .symbolicLink(target: name), mode: 0o777,
                modified: image_time(tv_sec: 5, tv_nsec: 0))
            let header = TarHeader.blocks(of: link)
            let path = try folder.write(header + TarEntry.end, to: "layer")
            let reader = try LayerReader(DecompressedBytes(OpenFile(path, O_RDONLY)))
            var again: [UInt8] = []
            while let entry = try reader.next() { again += TarHeader.blocks(of: entry) }
            #expect(again == header)
        }
    }

    @Test func layersKeepTheirHeaders() {
        var bytes: [UInt8] = []
        for name in names.map({ Array($0.utf8) }) {
            let kinds: [LayerEntry.Kind] = [
                .file, .directory, .fifo, .symbolicLink(target: name), .hardLink(target: name),
                .device(S_IFBLK, major: 8, minor: 1), .device(S_IFCHR, major: 1, minor: 3),
            ]
            for kind in kinds {
                var entry = LayerEntry(
                    path: name, kind: kind, mode: 0o4755, size: 7, modified: image_time(tv_sec: 5, tv_nsec: 0))
                bytes += TarHeader.blocks(of: entry)
                (entry.owner, entry.group, entry.size) = (3_000_000, 4_000_000, 9_000_000_000)
                entry.modified = image_time(tv_sec: -1, tv_nsec: 0)
                entry.xattrs = ["user.b", "user.a", "user.a=b"].map { (name: Array($0.utf8CString), value: [0, 1]) }
                bytes += TarHeader.blocks(of: entry)
            }
        }
        #expect(ContentDigest(hashing: bytes).short == "45e77b2b79ef")
    }
}

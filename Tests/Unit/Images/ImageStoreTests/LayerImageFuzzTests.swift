import Glibc
import Primitives
import TestSupport
import Testing

@testable import ImageStore

/// Compares random layers stored as file system images and as directories.
@Suite(
    .enabled(if: layerImageWay != nil, "needs root and a kernel that has EROFS below overlays"),
    .enabled(if: LayerForms.hasChecker, "fsck.erofs is not installed: make test-deps"))
struct LayerImageFuzzTests {
    private let forms: LayerForms

    init() throws { forms = try LayerForms() }

    @Test func aLayerImageMatchesTheUnpackedLayer() throws {
        var compared = 0
        try Fuzzing.play(rounds: 30) { random, seed in
            if try compare(layer(&random), seed) { compared += 1 }
        }
        #expect(compared > 0)
    }

    @Test func damagedLayersDoNoHarm() throws {
        try Fuzzing.play(rounds: 30) { random, seed in
            let whole = layer(&random)
            _ = try compare(random.damaged(whole), seed)
        }
    }

    /// - Returns: false if the layer cannot be stored as an image.
    private func compare(_ layer: [UInt8], _ seed: UInt64) throws -> Bool {
        let image: String
        do { image = try forms.image(layer) } catch { return false }
        let diffID = ContentDigest(hashing: layer)
        let seen = try (forms.described(image), forms.described(forms.unpacked(layer)))
        #expect(seen.0 == seen.1, "seed \(seed)")
        for store in [forms.images, forms.folders] { try store.remove(diffID) }
        return true
    }

    /// Generates a layer. Most entries are in directories that it contains; some replace earlier entries.
    private func layer(_ random: inout SeededRandom) -> [UInt8] {
        var tar = TarWriter()
        tar.folder("./", mode: 0o750, uid: 3)
        var (folders, files) = ([""], ["missing"])
        for number in 0..<Int.random(in: 0...40, using: &random) {
            let parent = folders[Int.random(in: 0..<folders.count, using: &random)]
            let isNew = Int.random(in: 0..<10, using: &random) > 0
            let path = parent + (isNew ? "\(["-", "a", "Z", "ü", ".x"][number % 5])\(number)" : "a1")
            let ids = (Int.random(in: 0...2_000_000, using: &random), Int.random(in: 0...70_000, using: &random))
            switch Int.random(in: 0..<13, using: &random) {
            case 0...2:
                tar.folder(path + "/", mode: Int.random(in: 0...0o7777, using: &random), uid: ids.0, gid: ids.1)
                folders.append(path + "/")
            case 3...6:
                let sizes = [0, 1, 700, 2_048, 2_049, 4_095, 4_096, 4_097, 6_000, 70_000, 600_000]
                let size = sizes[Int.random(in: 0..<sizes.count, using: &random)]
                var bytes = random.bytes(min(size, 700))
                while bytes.count < size { bytes += bytes.prefix(size - bytes.count) }
                tar.member(
                    path, type: "0", content: bytes, mode: Int.random(in: 0...0o7777, using: &random), uid: ids.0,
                    gid: ids.1)
                files.append(path)
            case 7: tar.symbolicLink(path, to: folders[number % folders.count] + "x")
            case 8: tar.hardLink(path, to: files[Int.random(in: 0..<files.count, using: &random)])
            case 9: tar.device(path, major: number, minor: number * 300)
            case 10: tar.member(path, type: "6", mode: 0o600, uid: ids.0, gid: ids.1)
            case 11: tar.file(parent + ".wh." + (isNew ? "w\(number)" : "a1"))
            default: tar.file(parent + ".wh..wh..opq")
            }
        }
        return tar.finished()
    }
}

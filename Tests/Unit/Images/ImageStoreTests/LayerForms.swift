import CArchive
import Glibc
import Primitives
import Testing

@testable import ImageStore

/// How this kernel can mount layer images; nil if it cannot.
let layerImageWay = isRoot ? LayerMounts.bestWay(tryingAt: "/var/tmp/swarm-layer-trial-\(getpid())") : nil

/// Stores the same layers as file system images and as directories.
struct LayerForms {
    private static let checker = "/usr/bin/fsck.erofs"
    static let hasChecker = Files.exists(checker)

    let folder: TemporaryFolder
    let images: LayerStore
    let folders: LayerStore

    init() throws {
        folder = try TemporaryFolder()
        images = try LayerStore(folder: folder.path + "/images", makesImages: true)
        folders = try LayerStore(folder: folder.path + "/folders")
    }

    func file(of layer: ContentDigest) -> String { "\(folder.path)/images/layer-images/\(layer.hex)" }

    func image(_ layer: [UInt8]) throws -> String {
        let diffID = ContentDigest(hashing: layer)
        let path = folder.path + "/layer"
        try Files.write(layer, to: path)
        try images.unpackPulled(DecompressedBytes(OpenFile(path, O_RDONLY)), expecting: diffID)
        let status = try run(Self.checker, [file(of: diffID)], output: folder.path + "/fsck.log")
        let log = try contents(folder.path + "/fsck.log")
        #expect(status == 0, "\(log)")
        return images.diffPath(diffID)
    }

    func unpacked(_ layer: [UInt8]) throws -> String {
        let path = folder.path + "/layer"
        try Files.write(layer, to: path)
        let bytes = try DecompressedBytes(OpenFile(path, O_RDONLY))
        return folders.diffPath(try folders.unpack(bytes, expecting: nil, isDurable: false).diffID)
    }

    /// Describes everything that a program can see of the files, one line per entry.
    func described(_ path: String) throws -> [String] {
        var lines: [String] = []
        try describe(OpenFile(path, O_RDONLY | O_DIRECTORY), "", &lines)
        return lines
    }

    private func describe(_ folder: OpenFile, _ path: String, _ lines: inout [String]) throws {
        let known = try FolderAttributes(of: folder)
        let xattrs = known.xattrs.map { "\(text($0.key))=\($0.value)" }.sorted()
        lines.append("\(path)/ \(TreeWriter.isOpaque(folder) ? "opaque" : "") \(xattrs)")
        for name in try Files.names(in: folder, path: path).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            let status = try #require(TreeWriter.status(folder, name))
            let path = path + "/" + text(name)
            let kind = status.st_mode & S_IFMT
            if TreeWriter.isWhiteout(folder, name) {
                lines.append("\(path) is removed")
                continue
            }
            var line =
                "\(path) \(String(status.st_mode, radix: 8)) \(status.st_uid):\(status.st_gid) \(status.st_nlink)"
            line += " \(status.st_rdev) \(status.st_mtim.tv_sec).\(status.st_mtim.tv_nsec)"
            if let target = TreeWriter.linkTarget(folder, name) { line += " -> \(TreeWriter.name(target))" }
            if kind == S_IFREG {
                let file = try OpenFile(in: folder, name, O_RDONLY)
                let bytes = try file.readAll(limit: 64 << 20, path: path)
                let xattrs = try FolderAttributes(of: file).xattrs.map { "\(text($0.key))=\($0.value)" }.sorted()
                line += " \(status.st_size) \(ContentDigest(hashing: bytes).short) \(xattrs)"
            }
            lines.append(line)
            if kind == S_IFDIR { try describe(OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY), path, &lines) }
        }
    }
}

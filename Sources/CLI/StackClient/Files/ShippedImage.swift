import Archives
import ClusterModel
import Compose
import Crypto
import FoundationEssentials
import Glibc
import NodeExchange
import Primitives
import SOPS
import SourceSchema
import SwarmClient

/// A file or folder as an image of one layer. Its digest depends only on names, contents, links, which files are
/// executable, and the times of ``ShippedTimes``.
struct ShippedImage {
    /// The path of the file or folder in the image.
    static let subpath = "content"
    static let manifestType = "application/vnd.oci.image.manifest.v1+json"

    struct Blob {
        let bytes: [UInt8]
        let digest: String

        init(_ bytes: [UInt8]) {
            self.bytes = bytes
            digest = "sha256:" + Hexadecimal.text(of: SHA256.hash(data: bytes))
        }

        fileprivate func descriptor(_ type: String) -> String {
            #"{"mediaType":"application/vnd.oci.image.\#(type)","digest":"\#(digest)","size":\#(bytes.count)}"#
        }
    }

    let layer: Blob
    let config: Blob
    let manifest: Blob

    init(_ archive: ShippedArchive) { self.init(layer: archive.bytes + TarEntry.end, content: nil) }

    /// - Parameter content: the value of `ShippedFiles.contentAnnotation`.
    init(layer bytes: [UInt8], content: String?) {
        layer = Blob(bytes)
        let annotations = content.map { #","annotations":{"\#(ShippedFiles.contentAnnotation)":"\#($0)"}"# } ?? ""
        // Without an architecture, the image fits every node.
        config = Blob(Array(#"{"os":"linux","rootfs":{"type":"layers","diff_ids":["\#(layer.digest)"]}}"#.utf8))
        let parts = #""config":\#(config.descriptor("config.v1+json")),"layers":[\#(layer.descriptor("layer.v1.tar"))]"#
        manifest = Blob(
            Array(#"{"schemaVersion":2,"mediaType":"\#(Self.manifestType)",\#(parts)\#(annotations)}"#.utf8))
    }
}

/// The tar archive of a ``ShippedImage``, without its end.
struct ShippedArchive {
    private(set) var bytes: [UInt8] = []
    /// Whether it has more than folders and placeholders.
    private(set) var hasContent = false
    /// The first file that only its owner can read.
    private(set) var privateFile: String?
    /// The first file that SOPS has encrypted.
    private(set) var encryptedFile: String?
    private var kinds: [String: TarEntry.Kind] = [:]

    var isFolder: Bool { kinds[ShippedImage.subpath] == .folder }

    /// Follows a link at `path`, as a bind does. Links inside stay links, and only the container resolves them.
    init(of path: String) throws {
        var pending = [(path: path, name: ShippedImage.subpath)]
        while let (path, name) = pending.popLast() {
            var status = stat()
            guard (kinds.isEmpty ? stat(path, &status) : lstat(path, &status)) == 0 else {
                throw LocalArchive.failure("read", path)
            }
            switch status.st_mode & S_IFMT {
            case S_IFDIR:
                try add(name, .folder)
                pending += try Self.names(in: path).map { (path + "/" + $0, name + "/" + $0) }
            case S_IFLNK:
                try add(name, .link(to: try FileManager.default.destinationOfSymbolicLink(atPath: path)))
                hasContent = true
            case S_IFREG:
                let content = try content(of: path)
                try add(name, .file, content, isExecutable: status.st_mode & S_IXUSR != 0)
                if encryptedFile == nil, Self.isEncrypted(content, name: path) { encryptedFile = path }
                if privateFile == nil, status.st_mode & (S_IRGRP | S_IROTH) == 0 { privateFile = path }
                if !PathState.placeholders.contains(URL(fileURLWithPath: name).lastPathComponent) { hasContent = true }
            default: throw CommandFailure("\(path) is a socket, a pipe or a device")
            }
        }
    }

    /// Adds the place for another mount, which a node cannot create in a read-only folder.
    ///
    /// - Parameter names: the path below the shipped folder.
    mutating func addMountPoint(_ names: [Substring], isFolder: Bool) throws {
        var path = ShippedImage.subpath
        for (index, name) in names.enumerated() {
            guard kinds[path] == .folder else { return }
            path += "/" + name
            if kinds[path] == nil { try add(path, isFolder || index < names.count - 1 ? .folder : .file) }
        }
    }

    /// In descending order, for a stack.
    private static func names(in path: String) throws -> [String] {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            throw CommandFailure("cannot list the folder \(path)")
        }
        if let name = names.first(where: { $0.hasPrefix(".wh.") }) {
            throw CommandFailure("\(path)/\(name) has a name that images reserve for deleted files")
        }
        return names.filter { $0 != ".git" }.sorted { $1.utf8.lexicographicallyPrecedes($0.utf8) }
    }

    private static func isEncrypted(_ content: [UInt8], name: String) -> Bool {
        // The search spares all other files the parser.
        content.count <= ComposeLoader.fileBytes && Data(content).firstRange(of: Data("ENC[AES256_GCM,".utf8)) != nil
            && (try? SOPSFile(content, name: name)) != nil
    }

    static var tooLarge: CommandFailure {
        CommandFailure(
            "a stack ships at most \(CommandLimits.shippedBytes >> 20) MiB: put large files into an image or a volume")
    }

    private func content(of path: String) throws -> [UInt8] {
        do { return try InputFile.bytes(path, limit: max(0, CommandLimits.shippedBytes - bytes.count)) } catch {
            if case .isLarger = error { throw Self.tooLarge }
            throw CommandFailure("cannot read \(path): \(error)")
        }
    }

    /// A time that follows from the content, until ``ShippedTimes`` replaces it. Version 0.5.0 shipped these times, so
    /// its layers are recognized as unchanged.
    private static func time(of content: [UInt8]) -> Int64 {
        let number = Array(SHA256.hash(data: content)).prefix(4).reduce(Int64(0)) { $0 << 8 | Int64($1) }
        return (1 << 30) + (number >> 4)
    }

    private mutating func add(
        _ name: String, _ kind: TarEntry.Kind, _ content: [UInt8] = [], isExecutable: Bool = true
    ) throws {
        kinds[name] = kind
        let entry = TarEntry(
            path: kind == .folder ? name + "/" : name, kind: kind, mode: isExecutable ? 0o755 : 0o644,
            sizeBytes: Int64(content.count), modified: Self.time(of: content))
        bytes += entry.header
        bytes += content
        bytes += [UInt8](repeating: 0, count: TarEntry.padding(entry.sizeBytes))
        if bytes.count > CommandLimits.shippedBytes { throw Self.tooLarge }
    }
}

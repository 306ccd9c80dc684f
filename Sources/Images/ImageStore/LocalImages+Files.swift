import CArchive
import Glibc
import ImageContents
public import NIOCore
import NIOPosix
import Primitives
import Synchronization

extension LocalImages {
    /// Streams the files of each layer of an image as lines of text (``ContentLine``), generated on demand.
    public func files(
        of image: String, platform: ImagePlatform? = nil
    ) async throws -> AsyncThrowingStream<ByteBuffer, any Error> {
        let stored = try await find(image, platform: platform)
        let summary = try await summary(of: stored)
        let steps = summary.config.history.filter { !$0.isEmptyLayer }
        let layers = stored.diffIDs.enumerated().map { index, diffID in
            let step = index < steps.count ? steps[index] : nil
            let command = step.map { $0.createdBy.isEmpty ? $0.comment : $0.createdBy } ?? ""
            return FileLines.Layer(
                diffID: diffID, head: .layer(digest: .init(escaping: "\(diffID)"), command: .init(escaping: command)))
        }
        let names = (summary.tags + summary.digests).map { PrintableText(escaping: $0.familiar) }
        let lines = FileLines(
            .image(id: PrintableText(escaping: "\(summary.id)"), names: names), layers, in: self.layers)
        return AsyncThrowingStream { [pool] in try await pool.runIfActive { try lines.next() } }
    }
}

/// Walks unpacked layers, producing one chunk of lines at a time.
private final class FileLines: Sendable {
    struct Layer: Sendable {
        var diffID: ContentDigest
        var head: ContentLine
    }

    private struct Folder {
        var folder: OpenFile
        /// Ends with a slash, except for the root.
        var prefix: [UInt8]
        var names: ArraySlice<[CChar]>
    }

    private struct Rest {
        var text: String
        var layers: ArraySlice<Layer>
        var open: [Folder] = []
        var implied = ImpliedFolders(decoding: [], bytesMax: 0)
        /// The first path of each hard-linked inode.
        var paths: [UInt64: PrintableText] = [:]
        var isAtEnd = false
    }

    private let store: LayerStore
    // The lock is uncontended, because there is one reader at a time.
    private let rest: Mutex<Rest>

    init(_ first: ContentLine, _ layers: [Layer], in store: LayerStore) {
        self.store = store
        rest = Mutex(Rest(text: first.text, layers: layers[...]))
    }

    /// Blocks; nil after the last piece.
    func next() throws -> ByteBuffer? {
        try rest.withLock { rest in
            while rest.text.utf8.count < ImageStoreLimits.fileChunkBytes / 4, !rest.isAtEnd { try step(&rest) }
            defer { rest.text = "" }
            return rest.text.isEmpty ? nil : ByteBuffer(string: rest.text)
        }
    }

    private func step(_ rest: inout Rest) throws {
        if let last = rest.open.indices.last {
            guard let name = rest.open[last].names.popFirst() else {
                rest.open.removeLast()
                return
            }
            return try add(name, &rest)
        }
        guard let layer = rest.layers.popFirst() else {
            rest.text += ContentLine.end.text
            rest.isAtEnd = true
            return
        }
        rest.text += layer.head.text
        rest.implied = try store.implied(in: layer.diffID)
        rest.paths = [:]
        try enter(OpenFile(store.diffPath(layer.diffID), O_RDONLY | O_DIRECTORY), [], &rest)
    }

    private func enter(_ folder: OpenFile, _ path: [UInt8], _ rest: inout Rest) throws {
        var status = stat()
        guard fstat(folder.descriptor, &status) == 0 else { throw FileError("stat", TreeWriter.name(path)) }
        if TreeWriter.isOpaque(folder) { write(.emptying, status, path, &rest) }
        if !rest.implied.contains(joined: path) { write(.folder, status, path, &rest) }
        let names = try Files.names(in: folder, path: TreeWriter.name(path)).sorted { $0.lexicographicallyPrecedes($1) }
        let prefix = path.isEmpty ? [] : path + [UInt8(ascii: "/")]
        rest.open.append(Folder(folder: folder, prefix: prefix, names: names[...]))
    }

    private func add(_ name: [CChar], _ rest: inout Rest) throws {
        guard let parent = rest.open.last, let status = TreeWriter.status(parent.folder, name) else { return }
        let path = parent.prefix + name.dropLast().map { UInt8(bitPattern: $0) }
        switch status.st_mode & S_IFMT {
        case S_IFDIR: try enter(OpenFile(in: parent.folder, name, O_RDONLY | O_DIRECTORY), path, &rest)
        case S_IFLNK:
            let target = TreeWriter.linkTarget(parent.folder, name) ?? []
            write(.link(target: PrintableText(escaping: target)), status, path, &rest)
        case S_IFREG:
            if status.st_nlink > 1, let first = rest.paths[UInt64(status.st_ino)] {
                return write(.hardLink(target: first), status, path, &rest)
            }
            if status.st_nlink > 1 { rest.paths[UInt64(status.st_ino)] = PrintableText(escaping: path) }
            write(.file, status, path, &rest)
        case S_IFIFO: write(.pipe, status, path, &rest)
        default: write(TreeWriter.isWhiteout(parent.folder, name) ? .removal : .device, status, path, &rest)
        }
    }

    private func write(_ kind: LayerFile.Kind, _ status: stat, _ path: [UInt8], _ rest: inout Rest) {
        let size = if case .file = kind { Int64(status.st_size) } else { Int64(0) }
        let file = LayerFile(
            path: PrintableText(escaping: path), kind: kind, mode: status.st_mode & 0o7777, owner: status.st_uid,
            group: status.st_gid, sizeBytes: size)
        rest.text += ContentLine.file(file).text
    }
}

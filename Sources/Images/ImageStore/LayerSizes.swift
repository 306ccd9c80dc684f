import CArchive
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The apparent size of each layer's files, which Docker calls the layer size. Counted during unpacking.
final class LayerSizes: Sendable {
    private let known = Mutex<[ContentDigest: Int64]>([:])

    subscript(layer: ContentDigest) -> Int64? {
        get { known.withLock { $0[layer] } }
        set { known.withLock { $0[layer] = newValue } }
    }

    /// Nil unless all sizes are known.
    func all(of layers: [ContentDigest]) -> [Int64]? {
        let sizes = known.withLock { known in layers.compactMap { known[$0] } }
        return sizes.count == layers.count ? sizes : nil
    }
}

extension LocalImages {
    /// Counts, in the background, the sizes that earlier releases did not record. Until then blob sizes are shown.
    func countFilesSoon() {
        guard fileCounting == nil, index.images.values.contains(where: { $0.fileBytes == nil }) else { return }
        fileCounting = Task {
            defer { fileCounting = nil }
            await countFiles()
        }
    }

    private func countFiles() async {
        var tried: Set<ContentDigest> = []
        func next() -> ContentDigest? {
            index.sorted.filter { $0.fileBytes == nil }.flatMap(\.diffIDs).first { !tried.contains($0) }
        }
        while !Task.isCancelled, let layer = next() {
            tried.insert(layer)
            // A layer that is removed in the meantime gets no size.
            _ = try? await OwnThread.run("layer size") { [layers] in try layers.countFiles(of: layer) }
            index.noteFileBytes(layers.sizes)
        }
        if !Task.isCancelled { try? await save() }
    }

    /// The total file size of each of these layers that is in the store.
    public nonisolated func fileBytes(of wanted: Set<ContentDigest>) async -> [ContentDigest: Int64] {
        // The size of a layer that no image uses is not persisted, so it may have to be counted again.
        let unknown = wanted.filter { layers.sizes[$0] == nil }
        if !unknown.isEmpty {
            _ = try? await OwnThread.run("layer size") { [layers] in
                for layer in unknown { try? layers.countFiles(of: layer) }
            }
        }
        var sizes: [ContentDigest: Int64] = [:]
        for layer in wanted { sizes[layer] = layers.sizes[layer] }
        return sizes
    }
}

extension Files {
    /// The disk usage of a directory tree. The usage of a hard-linked file is divided among its links.
    static func bytes(below path: String) throws(FileError) -> Int64 {
        var total: Int64 = 0
        try visit(OpenFile(path, O_RDONLY | O_DIRECTORY), path: path) { status in
            let isFolder = status.st_mode & S_IFMT == S_IFDIR
            total += Int64(status.st_blocks) * 512 / Int64(isFolder ? 1 : max(1, status.st_nlink))
        }
        return total
    }

    /// The total size of the files and symlinks in a directory tree. A hard-linked file counts once.
    static func contentBytes(below path: String) throws(FileError) -> Int64 {
        var total: Int64 = 0
        var seen: Set<ino_t> = []
        try visit(OpenFile(path, O_RDONLY | O_DIRECTORY), path: path) { status in
            guard [S_IFREG, S_IFLNK].contains(status.st_mode & S_IFMT) else { return }
            if status.st_nlink > 1, !seen.insert(status.st_ino).inserted { return }
            total += Int64(status.st_size)
        }
        return total
    }

    private static func visit(_ folder: OpenFile, path: String, _ body: (stat) -> Void) throws(FileError) {
        for name in try names(in: folder, path: path) {
            guard let status = TreeWriter.status(folder, name) else { continue }
            body(status)
            guard status.st_mode & S_IFMT == S_IFDIR else { continue }
            try visit(OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY), path: text(name), body)
        }
    }
}

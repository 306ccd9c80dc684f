import CArchive
import Glibc
import Primitives

/// Each layer is unpacked in isolation and shared between images. A directory that the layer only implies, as the
/// parent of a file, then has default attributes. That directory would hide the attributes from lower layers, or, if
/// they have a symlink at that path, everything reached through the symlink.
///
/// For images where this matters, the layer gets a separate tree that depends on the layers below. Its files are hard
/// links into the first tree, so it takes almost no space.
extension LayerStore {
    /// The trees to mount for an image with these layers, lowest first. Most are the layers' own trees. Blocks.
    func place(_ diffIDs: [ContentDigest]) throws -> [ContentDigest] {
        var placed: [ContentDigest] = []
        for diffID in diffIDs {
            let implied = try self.implied(in: diffID)
            let folders = implied.sorted
            // Most layers have no implied directories, so the lower layers need not be opened.
            let below = try LowerLayers(folders.isEmpty ? [] : placed.reversed().map(diffPath))
            guard try folders.contains(where: { try Self.matters($0, below) }) else {
                placed.append(diffID)
                continue
            }
            let tree = ContentDigest(hashing: Array((placed + [diffID]).map(\.hex).joined(separator: "\n").utf8))
            if !contains(tree) { try makeTree(tree, of: diffID, implied, above: below) }
            placed.append(tree)
        }
        return placed
    }

    private static func matters(_ folder: [[UInt8]], _ below: LowerLayers) throws -> Bool {
        switch try below.find(folder) {
        case .folder(let attributes): attributes != .usual
        case .link: true
        case .other, nil: false
        }
    }

    func makeTree(
        _ tree: ContentDigest, of diffID: ContentDigest, _ implied: ImpliedFolders, above below: LowerLayers,
        replaces: Bool = false
    ) throws {
        let temporary = temporaryPath()
        do {
            try Files.makeFolder(temporary)
            try Files.makeFolder(temporary + "/diff", mode: 0o755)
            let (source, target) = try (
                OpenFile(diffPath(diffID), O_RDONLY | O_DIRECTORY),
                OpenFile(temporary + "/diff", O_RDONLY | O_DIRECTORY)
            )
            let copy = LayerCopy(root: target, implied: implied, below: below)
            try copy.describe(target, as: source, at: [])
            try copy.fill(from: source, at: [], to: [])
            try Self.markOrigin(of: temporary)
            if replaces { return try replace(tree, with: temporary) }
            try target.syncFileSystem(path: temporary)
            try Files.rename(temporary, folder + "/" + tree.hex)
            try Files.syncFolder(folder)
        } catch {
            try? Files.removeTree(temporary)
            // Another image with the same layers may have created the tree first.
            if replaces || !contains(tree) { throw error }
        }
    }
}

/// Links a layer's files into a new tree, at the paths that they resolve to on top of the lower layers.
private struct LayerCopy {
    let root: OpenFile
    let implied: ImpliedFolders
    let below: LowerLayers

    /// - Parameters:
    ///   - path: the path of `source` in its layer.
    ///   - place: the destination for its content, with symlinks resolved.
    func fill(from source: OpenFile, at path: [[UInt8]], to place: [[UInt8]]) throws {
        let target = try folder(at: place)
        for name in try Files.names(in: source, path: TreeWriter.name(path.last ?? [])) {
            let component = Array(name.dropLast().map { UInt8(bitPattern: $0) })
            guard let status = TreeWriter.status(source, name) else { continue }
            guard status.st_mode & S_IFMT == S_IFDIR else {
                // An entry that the layer has directly at this path takes precedence.
                guard linkat(source.descriptor, name, target.descriptor, name, 0) == 0 || errno == EEXIST else {
                    throw FileError("link", text(name))
                }
                continue
            }
            let inner = try OpenFile(in: source, name, O_RDONLY | O_DIRECTORY)
            let innerPath = path + [component]
            var innerPlace = place + [component]
            if implied.contains(innerPath), case .link(let link)? = try below.find(innerPlace) {
                innerPlace = try below.resolve(link, from: place)
            }
            try describe(try folder(at: innerPlace), as: inner, at: innerPath)
            try fill(from: inner, at: innerPath, to: innerPlace)
        }
        try keepTime(of: source, on: target)
    }

    /// Copies a directory's attributes from the layer. An implied directory already has those of the lower layers.
    func describe(_ target: OpenFile, as source: OpenFile, at path: [[UInt8]]) throws {
        if TreeWriter.isOpaque(source) { try TreeWriter.makeOpaque(target) }
        if !implied.contains(path) { try FolderAttributes(of: source).set(on: target) }
    }

    /// Opens the directory, creating missing components with their attributes from the lower layers.
    private func folder(at place: [[UInt8]]) throws -> OpenFile {
        var folder = root
        for (depth, component) in place.enumerated() {
            let name = nullTerminated(component)
            if mkdirat(folder.descriptor, name, 0o755) == 0 {
                let made = try OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY)
                var attributes = FolderAttributes.usual
                if case .folder(let known)? = try below.find(place[...depth]) { attributes = known }
                try attributes.set(on: made)
                folder = made
                continue
            }
            guard errno == EEXIST else { throw FileError("mkdir", text(name)) }
            folder = try OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY)
        }
        return folder
    }

    private func keepTime(of source: OpenFile, on target: OpenFile) throws {
        var status = stat()
        guard fstat(source.descriptor, &status) == 0 else { throw FileError("stat", "a folder of a layer") }
        let times = [status.st_atim, status.st_mtim]
        guard futimens(target.descriptor, times) == 0 else { throw FileError("set times of", "a folder of a layer") }
    }
}

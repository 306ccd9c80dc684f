import Glibc

/// The directory tree of a layer while its archive is read, with the inode numbers of all other entries. A value type
/// without I/O.
struct LayerTree {
    enum Node {
        case folder(Int)
        case file(UInt64, Erofs.FileType)
        case link(UInt64, target: [UInt8])
        /// Hides the name in lower layers.
        case whiteout
    }

    struct Folder {
        var parent: Int
        /// The number of ancestors.
        var depth = 0
        var nodes: [[UInt8]: Node] = [:]
        var attributes = Erofs.Attributes(mode: S_IFDIR | 0o755)
        var xattrs: [String: [UInt8]] = [:]
        /// Hides the directory's content in lower layers.
        var isOpaque = false
    }

    /// The root has index 0.
    private(set) var folders = [Folder(parent: 0)]
    /// Estimated memory use of the tree.
    private var bytes = 0
    /// Memory per node, excluding its name and payload.
    private static let nodeBytes = 100

    /// The directory at a path. Symlinks are followed with this layer as the root.
    ///
    /// - Throws: ``LayerImager/Unsuitable`` if the layer has no entry of its own for a directory on the path.
    func folder(_ path: some Sequence<[UInt8]>) throws(LayerImager.Unsuitable) -> Int {
        var hops = 0
        var place = 0
        for name in path { place = try step(place, name, &hops) }
        return place
    }

    private func step(_ folder: Int, _ name: [UInt8], _ hops: inout Int) throws(LayerImager.Unsuitable) -> Int {
        switch folders[folder].nodes[name] {
        case .folder(let inner): return inner
        case .link(_, let target):
            hops += 1
            guard hops <= ImageStoreLimits.maximumPathLinkHops else { throw LayerImager.Unsuitable() }
            var place = target.first == UInt8(ascii: "/") ? 0 : folder
            for part in target.split(separator: UInt8(ascii: "/")).map(Array.init) where part != Array(".".utf8) {
                place = part == Array("..".utf8) ? folders[place].parent : try step(place, part, &hops)
            }
            return place
        case .file, .whiteout, nil: throw LayerImager.Unsuitable()
        }
    }

    subscript(folder: Int, name: [UInt8]) -> Node? { folders[folder].nodes[name] }

    /// - Parameter more: the bytes stored in addition to the name.
    /// - Throws: ``LayerImager/Unsuitable`` if the name is too long for a file system, or the tree exceeds its memory
    ///   limit.
    private mutating func count(_ name: [UInt8], _ more: Int = 0) throws(LayerImager.Unsuitable) {
        bytes += name.count + more + Self.nodeBytes
        guard name.count <= ImageStoreLimits.maximumFileNameBytes, bytes <= ImageStoreLimits.maximumTreeBytes else {
            throw LayerImager.Unsuitable()
        }
    }

    /// Replaces any entry with the same name.
    mutating func put(_ node: Node, in folder: Int, _ name: [UInt8]) throws(LayerImager.Unsuitable) {
        if case .link(_, let target) = node { try count(name, target.count) } else { try count(name) }
        remove(folder, name)
        folders[folder].nodes[name] = node
    }

    /// An existing directory keeps its content. One that replaces a whiteout of the same layer becomes opaque.
    mutating func makeFolder(in folder: Int, _ name: [UInt8]) throws(LayerImager.Unsuitable) -> Int {
        let before = folders[folder].nodes[name]
        if case .folder(let known) = before { return known }
        try count(name, MemoryLayout<Folder>.size)
        var made = Folder(parent: folder, depth: folders[folder].depth + 1)
        // Through symlinks a path can reach a depth greater than its number of components.
        guard made.depth <= ImageStoreLimits.maximumPathDepthComponents else { throw LayerImager.Unsuitable() }
        if case .whiteout = before { made.isOpaque = true }
        folders.append(made)
        folders[folder].nodes[name] = .folder(folders.count - 1)
        return folders.count - 1
    }

    mutating func describe(
        _ folder: Int, _ attributes: Erofs.Attributes, _ xattrs: [(name: String, value: [UInt8])]
    ) throws(LayerImager.Unsuitable) {
        folders[folder].attributes = attributes
        for (name, value) in xattrs {
            try count(Array(name.utf8), value.count)
            folders[folder].xattrs[name] = value
        }
    }

    mutating func makeOpaque(_ folder: Int) { folders[folder].isOpaque = true }

    /// A whiteout affects only lower layers. This layer's own entry stays, and becomes opaque if it is a directory.
    mutating func hide(_ name: [UInt8], in folder: Int) throws(LayerImager.Unsuitable) {
        switch folders[folder].nodes[name] {
        case .folder(let inner): makeOpaque(inner)
        case nil:
            try count(name)
            folders[folder].nodes[name] = .whiteout
        default: break
        }
    }

    /// Removes recursively, so that a later hard link cannot find a removed file.
    private mutating func remove(_ folder: Int, _ name: [UInt8]) {
        guard case .folder(let inner)? = folders[folder].nodes.removeValue(forKey: name) else { return }
        for name in Array(folders[inner].nodes.keys) { remove(inner, name) }
    }
}

/// All paths in an image's layers, each with its history from layer to layer.
public struct FileTree: Sendable {
    /// The state of a path from one layer until its next version.
    struct Version: Hashable, Sendable {
        var layer: Int
        /// Nil if the layer removes the path.
        var file: LayerFile?
    }

    struct Node: Sendable {
        var name: PrintableText
        var parent: Int
        /// In insertion order.
        var children: [Int] = []
        var versions: [Version] = []

        /// The file after this layer is applied; layer -1 is the empty state.
        func file(at layer: Int) -> LayerFile? { versions.last { $0.layer <= layer }?.file }
    }

    private struct Place: Hashable {
        var parent: Int
        var name: String
    }

    /// The first node is the root; every node comes after its parent.
    private(set) var nodes = [Node(name: "", parent: 0, versions: [Version(layer: 0, file: FileTree.folder)])]
    private var places: [Place: Int] = [:]
    private(set) var layerCount = 0

    /// The attributes of an implicit directory, which has children but no entry of its own.
    private static let folder = LayerFile(path: "", kind: .folder, mode: 0o755)

    init() {}

    /// Adds a layer on top. Its whiteouts apply only to lower layers, regardless of their position among its files.
    mutating func add(_ files: [LayerFile]) {
        let layer = layerCount
        layerCount += 1
        for file in files {
            switch file.kind {
            case .removal: if let node = find(file.path) { remove(node, layer) }
            case .emptying: if let node = find(file.path) { for child in nodes[node].children { remove(child, layer) } }
            default: continue
            }
        }
        for file in files {
            switch file.kind {
            case .removal, .emptying: continue
            default: put(file, layer)
            }
        }
    }

    private func names(in path: PrintableText) -> [String] {
        path.text.split(separator: "/").filter { $0 != "." }.map(String.init)
    }

    private mutating func find(_ path: PrintableText) -> Int? {
        let names = names(in: path)
        guard let last = names.last else { return 0 }
        return folder(names.dropLast(), nil).flatMap { places[Place(parent: $0, name: last)] }
    }

    private mutating func put(_ file: LayerFile, _ layer: Int) {
        let names = names(in: file.path)
        guard let last = names.last else { return set(file, 0, layer) }
        guard let parent = folder(names.dropLast(), layer) else { return }
        let node = child(last, of: parent)
        if file.kind != .folder { for child in nodes[node].children { remove(child, layer) } }
        set(file, node, layer)
    }

    private mutating func child(_ name: String, of parent: Int) -> Int {
        let place = Place(parent: parent, name: name)
        if let node = places[place] { return node }
        nodes.append(Node(name: PrintableText(escaped: name), parent: parent))
        nodes[parent].children.append(nodes.count - 1)
        places[place] = nodes.count - 1
        return nodes.count - 1
    }

    /// Resolves a directory path, following symlinks: a layer may contain `lib/x` where `lib` is a symlink in a lower
    /// layer.
    ///
    /// - Parameter layer: the layer in which missing directories are created; if nil, a missing directory gives nil.
    private mutating func folder(
        _ names: some Sequence<String>, from start: Int = 0, _ layer: Int?, hops: Int = 0
    ) -> Int? {
        var node = start
        for name in names {
            if name == ".." {
                node = nodes[node].parent
                continue
            }
            let parent = node
            if layer == nil, places[Place(parent: parent, name: name)] == nil { return nil }
            node = child(name, of: parent)
            switch nodes[node].versions.last?.file?.kind {
            case .folder: continue
            case .link(let target) where hops < ImageContentsLimits.linkHops:
                let start = target.text.hasPrefix("/") ? 0 : parent
                guard let end = folder(self.names(in: target), from: start, layer, hops: hops + 1) else { return nil }
                node = end
            default:
                // A path with children is a directory, even without an entry that says so.
                guard let layer else { return nil }
                set(FileTree.folder, node, layer)
            }
        }
        return node
    }

    private mutating func set(_ file: LayerFile?, _ node: Int, _ layer: Int) {
        if nodes[node].versions.last?.layer == layer { nodes[node].versions.removeLast() }
        nodes[node].versions.append(Version(layer: layer, file: file))
    }

    private mutating func remove(_ node: Int, _ layer: Int) {
        guard nodes[node].versions.last?.file != nil else { return }
        set(nil, node, layer)
        for child in nodes[node].children { remove(child, layer) }
    }

    /// The node's absolute path, such as `/etc/hosts`.
    func path(of node: Int) -> PrintableText {
        var (node, path) = (node, PrintableText(""))
        while node != 0 {
            path = "/" + nodes[node].name + path
            node = nodes[node].parent
        }
        return path == "" ? "/" : path
    }
}

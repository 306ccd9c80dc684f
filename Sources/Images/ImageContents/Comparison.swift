import Primitives

/// The effect of a layer, or of all layers up to it, on a path.
public enum LayerChange: Hashable, Sendable, CaseIterable {
    case added, changed, removed, same
}

/// The differences between two states of an image's files.
struct Comparison: Sendable {
    /// Indexed by node; nil for a path that is in neither state.
    private(set) var changes: [LayerChange?]
    /// The size of each file, and the total size of each directory's content.
    private(set) var sizes: [Int64]

    /// - Parameters:
    ///   - before: the top layer of the first state; -1 for an empty state.
    ///   - after: the top layer of the second state.
    init(_ tree: FileTree, from before: Int, to after: Int) {
        changes = tree.nodes.map { Comparison.change(of: $0, from: before, to: after) }
        sizes = zip(tree.nodes, changes).map { node, change in
            switch change {
            case nil: 0
            case .removed: node.file(at: before)?.sizeBytes ?? 0
            case .added, .changed, .same: node.file(at: after)?.sizeBytes ?? 0
            }
        }
        // Parents precede their children, so reverse order visits children first.
        for (index, node) in tree.nodes.enumerated().dropFirst().reversed() {
            guard let change = changes[index] else { continue }
            if changes[node.parent] == .same, change != .same { changes[node.parent] = .changed }
            // A removed entry does not count toward the size of a remaining directory.
            if change != .removed || changes[node.parent] == .removed {
                sizes[node.parent] = sizes[node.parent].saturatingAdd(sizes[index])
            }
        }
    }

    private static func change(of node: FileTree.Node, from before: Int, to after: Int) -> LayerChange? {
        let (old, new) = (node.file(at: before), node.file(at: after))
        switch (old, new) {
        case (nil, nil): return nil
        case (nil, _?): return .added
        case (_?, nil): return .removed
        case (let old?, let new?):
            // A file that a layer repeats is stored again, so it counts as changed even if it is identical.
            let comesAgain = node.versions.contains { (before + 1...max(after, before + 1)).contains($0.layer) }
            guard comesAgain, after > before else { return .same }
            return new.kind == .folder && old.hasAttributes(of: new) ? .same : .changed
        }
    }
}

extension LayerFile {
    fileprivate func hasAttributes(of other: LayerFile) -> Bool {
        (kind, mode) == (other.kind, other.mode) && (owner, group) == (other.owner, other.group)
    }
}

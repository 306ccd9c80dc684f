import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Problems

/// The parameter `volume`: `NAME`, or `NODE/NAME` if several nodes have that name.
struct VolumeReference {
    let text: String
    let name: String
    /// The node that the text names.
    let node: Node?
    let holders: [Node]

    /// The node whose volume is meant; nil if it has none.
    var holder: Node? { holders.first { node == nil || $0.id == node?.id } }

    var absence: Failure {
        Failure(.notFound, "there is no volume \(text) in a node's folder: see `swarmctl volume ls --cluster`")
    }

    init(_ text: String, in tables: ClusterTables) throws {
        // The backups of a bind have its path as their name.
        let slash = text.hasPrefix("/") ? nil : text.firstIndex(of: "/")
        let name = slash.map { String(text[$0...].dropFirst()) } ?? text
        (self.text, self.name) = (text, name)
        node = try slash.map { try Lookup.node(String(text[..<$0]), in: tables) }
        holders = tables.holders(ofVolume: name)
        if node == nil, holders.count > 1 {
            let names = holders.map { "\(tables.shownName(of: $0.id))/\(name)" }.sorted().joined(separator: ", ")
            throw Failure(.invalidArgument, "several nodes have a volume \(name): write one of \(names)")
        }
    }

    /// The node that the text names, or else the one that has the volume.
    func source() throws(Failure) -> Node {
        guard let source = node ?? holder else { throw absence }
        return source
    }
}

extension Query {
    func required(_ name: String) throws(Failure) -> String {
        guard let value = self[name], !value.isEmpty else {
            throw Failure(.invalidArgument, "the parameter \(name) is missing")
        }
        return value
    }
}

public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// A volume as a user names it: `NAME`, or `NODE/NAME` if several nodes have that name.
public struct VolumeReference: Sendable {
    public let text: String
    public let name: String
    /// The node that the text names.
    public let node: Node?
    public let holders: [Node]

    /// The node whose volume is meant; nil if it has none.
    public var holder: Node? { holders.first { node == nil || $0.id == node?.id } }

    public var absence: Failure {
        Failure(.notFound, "there is no volume \(text) in a node's folder: see \(Remedy.listClusterVolumes)")
    }

    public init(_ text: String, name: String, node: Node?, in tables: ClusterTables) {
        (self.text, self.name, self.node, holders) = (text, name, node, tables.holders(ofVolume: name))
    }

    /// The node that the text names, or else the one that has the volume.
    public func source() throws(Failure) -> Node {
        guard let source = node ?? holder else { throw absence }
        return source
    }

    /// The node that has the volume, also if the text names another one as the place for the restore.
    var presentHolder: Node? { holder ?? (holders.count == 1 ? holders[0] : nil) }
}

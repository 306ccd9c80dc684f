public import ClusterModel
internal import HashTreeCollections
public import Primitives

/// The cluster object and the nodes: the small part of the state that rarely changes and is read everywhere.
public struct Roster: Sendable {
    public internal(set) var cluster: Cluster?
    public private(set) var nodes = Table<NodeTag, Node>()
    private var nodesByMember: TreeDictionary<UInt64, NodeID> = [:]
    private var nodesByVolumeOwner: TreeDictionary<ServiceID, TreeSet<NodeID>> = [:]
    private var unheard: TreeSet<NodeID> = []

    init() {}

    /// The manager with this raft id.
    public func node(ofMember raftID: UInt64) -> Node? { nodesByMember[raftID].flatMap { nodes[$0] } }

    /// The Raft members, ordered by raft id. Does not scan the other nodes.
    public var managers: [Node] { nodesByMember.keys.sorted().compactMap { node(ofMember: $0) } }

    /// The nodes that report a volume of the service, ordered by id. Does not scan the other nodes.
    public func nodes(withVolumesOf service: ServiceID) -> [Node] {
        nodesByVolumeOwner[service]?.sorted().compactMap { nodes[$0] } ?? []
    }

    /// The services that own a volume on any node.
    public var volumeOwners: Set<ServiceID> { Set(nodesByVolumeOwner.keys) }

    /// The nodes that the managers do not hear from, ordered by id. Does not scan the other nodes.
    public var unheardNodes: [Node] { unheard.sorted().compactMap { nodes[$0] } }

    /// Whether the node was removed, so that its certificate is no longer accepted.
    public func isRevoked(_ node: NodeID) -> Bool { cluster?.revocations.contains(.node(node)) ?? false }

    /// Whether this member was removed from Raft.
    public func isRevoked(member: UInt64) -> Bool { cluster?.revocations.contains(.member(member)) ?? false }

    mutating func put(_ node: Node) {
        unlist(node.id)
        nodes.set(node, for: node.id)
        for service in node.volumeOwners { nodesByVolumeOwner[service, default: []].insert(node.id) }
        if node.status.isUnheard { unheard.insert(node.id) }
        if let member = node.manager?.raftID { nodesByMember[member] = node.id }
    }

    mutating func remove(_ node: Node) {
        unlist(node.id)
        nodes.set(nil, for: node.id)
        // If the raft id maps to another node, that entry is newer.
        if let member = node.manager?.raftID, nodesByMember[member] == node.id { nodesByMember[member] = nil }
    }

    /// Takes the stored node out of the indexes of volumes and of unheard nodes.
    private mutating func unlist(_ id: NodeID) {
        unheard.remove(id)
        for service in nodes[id]?.volumeOwners ?? [] {
            nodesByVolumeOwner[service, default: []].remove(id)
            if nodesByVolumeOwner[service]?.isEmpty == true { nodesByVolumeOwner[service] = nil }
        }
    }

    /// Records the revocations that a node change implies. Does not bump the version, so it never makes another write
    /// stale.
    mutating func revoke(from before: Node, to after: Node?) {
        if let member = before.manager?.raftID, after?.manager?.raftID != member { add(.member(member)) }
        if after == nil { add(.node(before.id)) }
    }

    private mutating func add(_ revocation: Revocation) {
        guard cluster?.revocations.contains(revocation) == false else { return }
        cluster?.revocations.append(revocation)
        guard let known = cluster?.revocations, known.count > StateLimits.revocations else { return }
        // Evict nodes before members: a removed node gets no session or certificate anyway, but could still act as a
        // Raft member.
        cluster?.revocations.remove(at: known.firstIndex { if case .node = $0 { true } else { false } } ?? 0)
    }
}

extension NodeStatus {
    /// Whether the node is down without having said goodbye, so that its containers may still run.
    public var isUnheard: Bool { state == .down && cause == .heartbeatFailure }
}

extension Node {
    fileprivate var volumeOwners: Set<ServiceID> { Set(description?.volumes?.compactMap(\.service) ?? []) }
}

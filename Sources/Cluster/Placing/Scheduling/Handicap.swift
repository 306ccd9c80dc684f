public import ClusterModel
public import ClusterState
import Primitives

/// How much a node's health speaks against giving it work. Every choice of a node prefers a lesser handicap, and a
/// handicap alone excludes no node.
public enum Handicap: Comparable, Sendable {
    case healthy
    /// The node reports no fault, but has just rejected this job; see ``RejectionMemory``.
    case rejecting
    /// The work may succeed, but uses up what little is left.
    case shortage
    case unusable

    /// The handicap for work that only writes to the node's disk.
    public static func ofDisk(of node: Node) -> Handicap {
        node.has(.readOnly) ? .unusable : node.has(.disk) || node.has(.inodes) ? .shortage : .healthy
    }
}

extension NodeCondition {
    /// Whether the node's overlay carries nothing at present.
    public var isNetworkFault: Bool { !isRecovering && (kind == .overlay || kind == .networkProcess) }
}

extension ClusterTables {
    /// The node's handicap for a task. A hung proxy does not count, because other entry nodes still reach the task. Nor
    /// does the clock: it is compared with the leader's, which may be the wrong one.
    public func handicap(of node: Node, usingOverlay: Bool) -> Handicap {
        if isMutant("CONDITIONS_IGNORED") { return .healthy }
        if usingOverlay, isCutOff(node) { return .unusable }
        return max(.ofDisk(of: node), node.has(.memory) ? .shortage : .healthy)
    }

    /// Whether other nodes cannot reach the node's tasks. The silence of peers that are down says nothing about it.
    public func isCutOff(_ node: Node) -> Bool {
        node.conditions.contains { condition in
            guard condition.isNetworkFault else { return false }
            return condition.kind == .networkProcess
                || condition.silentPeers.contains { nodes[$0]?.status.state == .ready }
        }
    }

    /// Whether the task depends on the overlay, and its node is cut off from it.
    public func isUnreached(_ task: ClusterTask) -> Bool {
        task.nodeID.flatMap { nodes[$0] }.map(isCutOff) == true && usesOverlay(task.spec, ports: task.ports)
    }

    public func usesOverlay(_ spec: TaskSpec, ports: [PortConfig]) -> Bool {
        !spec.httpPorts.isEmpty || ports.contains { $0.mode == .ingress }
            || spec.networks.contains { networks[$0.network]?.spec.isOverlay == true }
    }
}

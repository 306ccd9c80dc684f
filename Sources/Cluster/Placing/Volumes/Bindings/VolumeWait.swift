public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Why a task must not start until its data returns, or a user chooses other data.
public struct VolumeWait: Hashable, Sendable {
    /// Nodes are given by their hostnames.
    enum Reason: Hashable, Sendable {
        case missing(from: String)
        case beingFilled(on: String)
        /// The volume has gone back in time.
        case older(on: String)
        /// Only a copy or an aside volume has the data, or its newest state.
        case leftover(node: String, name: String)
        case onlyInBackup
        case homeRemoved
        case branches([String])
        /// The slot has run on since a restore of the cluster, and this node had continued its data before.
        case forked(on: String)
        /// The slot's volumes are on different nodes.
        case scattered([String])
        /// These nodes have not reported since the cluster was restored.
        case unheard([String])
        case renamed(to: String)
        case serviceRenamed
    }

    let service: String
    public let volume: String
    let reason: Reason

    public var cause: TaskCause {
        switch reason {
        case .renamed, .serviceRenamed: .volumeRenamed
        // This wait ends by itself.
        case .beingFilled: .other
        case .missing, .older, .leftover, .onlyInBackup, .homeRemoved, .branches, .forked, .scattered, .unheard:
            .volumeMissing
        }
    }

    /// False if the wait may end by itself, or by a move.
    var needsChoice: Bool {
        switch reason {
        case .beingFilled, .unheard, .scattered: false
        default: true
        }
    }

    /// The task's status.
    public var text: String {
        func list(_ names: [String]) -> String {
            names.sorted().prefix(OrchestrationLimits.namedNodes).joined(separator: ", ")
                + (names.count > OrchestrationLimits.namedNodes ? " and others" : "")
        }
        let choose = "; \(Remedy.useVolume(service)) lists the data that it can continue with"
        return switch reason {
        case .missing(let node): "its data in the volume \(volume) is missing on node \(node)" + choose
        case .beingFilled(let node):
            "its volume \(volume) on node \(node) is being filled: it starts once the files have stopped changing"
        case .older(let node): "its volume \(volume) on node \(node) has older data than its copy" + choose
        case .leftover(let node, let name):
            "the data of its volume \(volume) is left only as a copy, such as \(node)/\(name)" + choose
        case .onlyInBackup: "no node has its volume \(volume), but there is a backup" + choose
        case .homeRemoved:
            "the node with its volume \(volume) was removed" + choose
                + ", and \(Remedy.startEmpty(service)) starts it empty"
        case .branches(let nodes): "its volume \(volume) has different histories on \(list(Array(Set(nodes))))" + choose
        case .forked(let node):
            "its volume \(volume) was written to after the cluster's restore, and node \(node) has writes from before "
                + "that it lacks" + choose
        case .scattered(let nodes): "its volumes are on different nodes: \(list(nodes))" + choose
        case .unheard(let nodes):
            "its volume \(volume) may have newer data on \(list(nodes)), not heard since the cluster was restored"
                + choose + ", and \(Remedy.removeNode) gives a node up"
        case .renamed(let name):
            "its data is in the volume \(volume), not in \(name); \(Remedy.useVolume(service, volume)) carries it over"
        case .serviceRenamed:
            "a former service with its image has left data; \(Remedy.useVolume(service, volume)) carries it over"
        }
    }
}

extension ClusterTables {
    /// Why the scheduler gives the task no node because of its data; nil if that is no obstacle. Scans all nodes.
    public func volumeWait(of task: ClusterTask) -> VolumeWait? { placement(of: task, VolumeUsers(self)).wait }
}

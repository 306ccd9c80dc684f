public import ClusterModel
public import ClusterState
public import Primitives

/// Where a task may run, as far as its data decides. The scheduler, drains, updates and messages all ask
/// ``ClusterTables/placement(of:_:)`` for it.
///
/// A local volume is a folder on one node. A node that lacks it creates an empty one, so a database that is sent to the
/// wrong node starts well and has no rows. Yet no single record says where the data is: nodes report their volumes late,
/// a move changes the answer while it runs, and a restored cluster knows only what its backup knew.
///
/// So the managers collect the evidence about the task's slot, such as `db.1`. Each piece is a ``Claim`` that names a
/// node, and the strongest one wins. While `db.1` moves from n1 to n2, for example, its binding claims n1 and the move
/// claims n2. The move is stronger, so the next task goes to n2 and awaits the data there.
///
/// The service's ``VolumeTie`` says which claims are collected. A single replica or a sticky one gets firm claims, and
/// waits for its node however long that is down. So do replicas with a ``CommonPlace``.
/// Other replicas get weak ones, and start elsewhere if they must.
///
/// If the evidence contradicts itself, or the data is gone, no node is right. ``DataRule`` finds that for each mount,
/// and the task then waits until the data returns or a user runs `volume use`.
///
/// A task without any claim has no data yet. The scheduler puts it with the services that will share its files.
public struct DataPlacement {
    /// The strongest first.
    public enum Claim: Comparable, Hashable {
        /// A user has chosen this node's data with `volume use`.
        case chosen
        /// A move or a takeover is sending the volumes to this node.
        case arriving
        /// The slot's bindings lead to this node. They identify data by its history, whatever its name is.
        case bound
        /// This node has received the volumes, and no binding has followed them yet.
        case received
        /// The slot has no binding, and this node has volumes with the names that it mounts.
        case named
        /// The service's replicas share volumes on this node; see ``CommonPlace``.
        case common
        /// The slot's volumes have come back from their backups on this node. This is the first of the weak claims.
        case restored
        /// The replica has last used its volumes on this node.
        case lastUsed
        /// The slot has last had a writable bind on this node.
        case folder
        /// This node has room for all replicas that are to share a volume.
        case roomy

        var isFirm: Bool { self < .restored }
    }

    enum Verdict: Equatable {
        case wait(VolumeWait)
        case on(NodeID)
        case prefer(NodeID)
        case anywhere
    }

    public var claims: [Claim: NodeID] = [:]
    public var wait: VolumeWait?
    /// The data that the node must find for the task.
    var bindings: [VolumeBinding] = []
    /// False if the only choice is that an anonymous volume gets the name that the spec now gives it.
    var isChosenByUser = false
    /// The moment that a standby copy shows, if the task continues with one.
    var dataTime: Timestamp?

    var verdict: Verdict {
        wait.map(Verdict.wait) ?? home.map(Verdict.on) ?? preferredHome.map(Verdict.prefer) ?? .anywhere
    }

    /// The only node on which the task may run, also while it waits.
    public var home: NodeID? { strongest(where: \.isFirm) }
    var preferredHome: NodeID? { strongest { !$0.isFirm } }

    private func strongest(where matches: (Claim) -> Bool) -> NodeID? {
        claims.keys.filter(matches).min().flatMap { claims[$0] }
    }
}

extension ClusterTables {
    /// - Parameters:
    ///   - users: precomputed for this state, which reads all nodes. Without them, only the firm claims are found.
    ///   - common: the service's, if it is known already.
    public func placement(of task: ClusterTask, _ users: VolumeUsers?, common: CommonPlace? = nil) -> DataPlacement {
        var placement = DataPlacement()
        if case .node(let node) = common ?? services[task.serviceID].map(commonPlace) {
            placement.claims[.common] = node
        }
        let data = slotData(of: task, users)
        placement.claims[data?.hasChoice == true ? .chosen : .bound] = data?.bindings.first?.node
        placement.claims[.named] = data?.home
        (placement.wait, placement.bindings) = (users == nil ? nil : data?.wait, data?.bindings ?? [])
        placement.isChosenByUser = data?.stored.contains { $0.choice != nil } == true
        if data?.hasChoice != true, let transfer = transfer(leading: task) {
            placement.claims[transfer.phase.isSending ? .arriving : .received] = transfer.target
            if placement.home == transfer.target { placement.dataTime = transfer.dataTime }
            // The takeover from a removed node needs no user, and has its own message.
            if transfer.phase.isSending, nodes[transfer.source] == nil {
                (placement.wait, placement.bindings) = (nil, [])
            }
        }
        guard let users, let spec = services[task.serviceID]?.spec, spec.localVolumeTie != .none else {
            return placement
        }
        if spec.localVolumeTie == .preferred, task.slot > 0,
            spec.volumeTie != .none || users.services.contains(task.serviceID)
        {
            placement.claims[.lastUsed] = placeOfVolumes(of: task, among: users)
        }
        placement.claims[.folder] = placeOfBinds(of: task)
        return placement
    }

    public func home(of task: ClusterTask, _ users: VolumeUsers? = nil) -> NodeID? { placement(of: task, users).home }
}

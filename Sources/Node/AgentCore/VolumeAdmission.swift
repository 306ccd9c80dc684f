public import ClusterModel
import Primitives

/// A node's decision about one mount of a task. The node makes it before it prepares the task and again before the
/// start, because the managers decide by reports, which lag.
public enum VolumeAdmission: Hashable, Sendable {
    public enum Refusal: Hashable, Sendable {
        case missing
        /// The volume of that name is this to the binding's data.
        case otherData(VolumeIdentity.Relation)
        /// The named source of a choice is missing, incomplete, or has been replaced.
        case sourceMissing(String)
    }

    /// The mount has no binding: use the volume of its name, or create it.
    case create
    case start
    /// A copy has the data. The task may be prepared on it, and starts once its transfer has promoted it.
    case awaitPromotion
    /// Give the source the binding's name and identity, once no container uses either volume.
    case carryOut(VolumeBinding.Choice)
    /// The task fails with `TaskCause.volumeMissing`.
    case refuse(Refusal)

    /// - Parameter volumes: the node's volumes whose data is present, in any order.
    public init(_ binding: VolumeBinding?, among volumes: [NodeVolume]) {
        self = binding.map { Self.decide($0, volumes) } ?? .create
    }

    private static func decide(_ binding: VolumeBinding, _ volumes: [NodeVolume]) -> Self {
        let volume = volumes.first { $0.name == binding.volume }
        let identity = volume?.data?.identity
        if volume?.copy == nil, identity?.continues(binding.identity) == true { return .start }
        if let choice = binding.choice {
            if choice.source.isEmpty { return .carryOut(choice) }
            guard let name = source(choice.source, of: binding.identity, volumes) else {
                return .refuse(.sourceMissing(choice.source))
            }
            return .carryOut(VolumeBinding.Choice(source: name))
        }
        if let copy = volume?.copy, identity?.after(copy.transfer).continues(binding.identity) ?? true {
            return .awaitPromotion
        }
        if isMutant("AGENT_CREATES_BOUND_VOLUME") { return .create }
        return .refuse(identity.map { .otherData($0.relation(to: binding.identity)) } ?? .missing)
    }

    /// The present name of chosen data: a copy goes aside when its transfer ends, which may precede the task.
    private static func source(_ name: String, of chosen: VolumeIdentity, _ volumes: [NodeVolume]) -> String? {
        if let volume = volumes.first(where: { $0.name == name }), !volume.isMounted,
            volume.copy.map({ $0.stage >= .consistent }) ?? true,
            volume.data.map({ chosen.continues($0.identity) }) ?? true
        {
            return name
        }
        let kept = volumes.filter { volume in
            guard let data = volume.data, data.expiresAt == nil, let handover = chosen.handovers.last else {
                return false
            }
            return data.identity == chosen || data.asideOf == name && data.identity.after(handover) == chosen
        }
        return kept.count == 1 ? kept.first?.name : nil
    }
}

extension VolumeAdmission.Refusal {
    public func message(volume: String) -> String {
        switch self {
        case .missing: "the data of the volume \(volume) is missing on this node"
        case .otherData(.ancestor): "the volume \(volume) on this node has older data than the task last ran on"
        case .otherData: "the volume \(volume) on this node has other data than the task last ran on"
        case .sourceMissing(let source):
            "\(source), which was chosen for the volume \(volume), is missing or incomplete on this node"
        }
    }
}

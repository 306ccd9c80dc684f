public import ClusterModel
import Primitives

/// A target's decision about the copy that it has when a source opens a session.
public enum CopyReuse: Hashable, Sendable {
    /// The copy is incomplete: the session writes to it directly.
    case overwrite
    /// The copy stays as it is, also as part of an earlier transfer, until a whole round replaces it.
    case refresh
    /// The source has other data. The copy is kept aside, and a new one begins.
    case keepAside
    /// The source has other data, and the leader decides which of the two the tasks continue with.
    case refuse
    /// The source has an earlier state of the copy's data. The copy stays, and the source gets its mark.
    case outdate(RefreshMark)

    /// - Parameters:
    ///   - held: the copy's identity.
    ///   - offered: the identity of the source's volume.
    ///   - isSameCreation: both have the same creation time.
    ///   - mark: the copy's, if it has been counted.
    ///   - refreshes: the source's count.
    public init(
        _ copy: VolumeCopy, held: VolumeIdentity?, offered: VolumeIdentity?, isSameCreation: Bool,
        mark: RefreshMark?, refreshes: UInt64?, for transfer: VolumeTransfer
    ) {
        let isOwn = copy.transfer == transfer.id
        guard copy.stage >= .consistent else {
            self = .overwrite
            return
        }
        if let mark, let offered, let refreshes, offered.continues(mark.identity),
            mark.outdates(mark.identity, refreshes: refreshes)
        {
            // After a handover, earlier data is wanted. Without `sender`, the leader may be unable to let tasks wait.
            let waits = mark.outdates(offered, refreshes: refreshes) && isSameCreation && transfer.sender != nil
            self = waits ? .outdate(mark) : .keepAside
            return
        }
        switch held.flatMap({ offered?.relation(to: $0) }) ?? .same {
        case .same: self = isSameCreation ? .refresh : .keepAside
        case .descendant where held.flatMap({ offered?.discards($0) }) == true: self = .keepAside
        // Within one transfer, only a restore or a user's choice hands the source's volume over.
        case .descendant: self = isSameCreation && !isOwn ? .refresh : .keepAside
        case .ancestor, .branch, .unrelated: self = isOwn && transfer.sender != nil ? .refuse : .keepAside
        }
    }
}

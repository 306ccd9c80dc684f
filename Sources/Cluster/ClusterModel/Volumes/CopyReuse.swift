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

    /// - Parameters:
    ///   - held: the copy's identity.
    ///   - offered: the identity of the source's volume.
    ///   - isSameCreation: both have the same creation time, which is all that older nodes send.
    public init(
        _ copy: VolumeCopy, held: VolumeIdentity?, offered: VolumeIdentity?, isSameCreation: Bool,
        for transfer: VolumeTransfer
    ) {
        let isOwn = copy.transfer == transfer.id
        guard copy.stage >= .consistent else {
            self = .overwrite
            return
        }
        switch held.flatMap({ offered?.relation(to: $0) }) ?? .same {
        case .same: self = isSameCreation ? .refresh : .keepAside
        // Within one transfer, only a restore or a user's choice hands the source's volume over.
        case .descendant: self = isSameCreation && !isOwn ? .refresh : .keepAside
        case .ancestor, .branch, .unrelated: self = isOwn && transfer.sender != nil ? .refuse : .keepAside
        }
    }
}

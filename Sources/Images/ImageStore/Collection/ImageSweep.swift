/// How an image came into the store, which tells whether it can be had again.
public enum ImageSource: String, Codable, Hashable, Sendable {
    /// A person built, loaded, imported, committed or tagged it.
    case person
    /// `stack deploy` built it.
    case deployment
    case registry
    /// A copy of an image that was pushed to the cluster.
    case cluster
    /// Another node had it when its registry did not.
    case peer

    /// The source of a stored image that arrives once more. An unknown source may be a person, and so stays unknown.
    static func merged(_ known: ImageSource?, _ new: ImageSource?) -> ImageSource? {
        new == .person || known == .peer ? new : known
    }
}

/// The cluster's need for an image. The raw values are sent between nodes.
public enum ImageNeed: UInt8, Comparable, Sendable {
    case unneeded = 0
    /// The cluster's registry has a name for it.
    case listed = 1
    /// A service runs it or can return to it, or this manager keeps it for other nodes.
    case needed = 2

    public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

/// A node's knowledge of the images that its cluster needs. The keys are those of ``LocalImages/keys``.
public enum ImageNeeds: Hashable, Sendable {
    /// The node is in no cluster. It may be about to restore one, whose images only it has.
    case noCluster
    /// A majority of the managers has confirmed the state.
    case confirmed([String: ImageNeed])
    /// The state of a manager without a leader, which may lack the latest changes.
    case unconfirmed([String: ImageNeed])
    case unanswered

    /// The greatest need for any of an image's keys; nil if it is unknown. A key without an answer is newer than the
    /// question, and counts as needed.
    func need(of keys: [String]) -> ImageNeed? {
        switch self {
        case .confirmed(let answers), .unconfirmed(let answers): keys.map { answers[$0] ?? .needed }.max()
        case .noCluster, .unanswered: nil
        }
    }
}

/// A removal of unused images, and the rule for which ones it may take. Pure.
public enum ImageSweep: Hashable, Sendable {
    /// The collector, which stops when it has freed this much.
    case collect(bytes: Int64)
    /// The collector, after a write has failed for lack of room.
    case collectAll
    /// `--image-limit`
    case limit(bytes: Int64)
    /// `image prune` of the images with these ids. With `all`, names protect none of them.
    case prune(ids: Set<ContentDigest>, all: Bool)

    /// The facts about one image.
    struct Candidate: Hashable, Sendable {
        var id: ContentDigest
        var keys: [String]
        /// Nil if a release before 0.6.0 stored it.
        var source: ImageSource?
        var hasUser = false
        var hasTag = false
        var isAtRegistry = false
        var isInClusterRegistry = false
        /// A client has just pushed it, and may be about to deploy it.
        var isAwaited = false
        /// A container, service or build has used it since it was stored.
        var hasServed = false
        /// The time since it was stored or last used.
        var idle: Duration
    }

    func mayTake(_ image: Candidate, _ needs: ImageNeeds) -> Bool {
        let need = needs.need(of: image.keys)
        if image.hasUser || need == .needed { return false }
        let isIdle = image.idle > ImageStoreLimits.evictionGracePeriod
        let isOfCluster = image.source == .deployment || image.source == .cluster
        let isConfirmed = if case .confirmed = needs { true } else { false }
        let isUnneeded = isConfirmed && need == .unneeded && !image.isAwaited
        let isLeftover = isOfCluster && isUnneeded && (isIdle || image.hasServed)
        let isInDoubt = if case .unconfirmed = needs { true } else { needs == .unanswered }
        let mayBeLastCopy = isInDoubt && (isOfCluster || image.isInClusterRegistry || image.source == .peer)
        switch self {
        case .collect, .collectAll:
            guard image.source == .registry, image.isAtRegistry else { return isLeftover }
            return (isUnneeded || needs == .noCluster) && (isIdle || (self == .collectAll && image.hasServed))
        case .limit:
            let isElsewhere = image.isAtRegistry && image.source != .peer && !isInDoubt
            return isIdle && (isLeftover || isElsewhere)
        case .prune(let ids, let all):
            return ids.contains(image.id) && !mayBeLastCopy && (all || (!image.hasTag && need != .listed))
        }
    }
}

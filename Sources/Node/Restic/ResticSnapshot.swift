public import ClusterModel
import DockerSchema
public import Primitives

/// The facts about a volume's backup that its snapshot's tags hold.
public struct SnapshotTags: Hashable, Sendable {
    static let scheduled = "scheduled"
    private static let live = "live"
    private static let ofKit = "of-kit"
    static let volumePrefix = "volume="
    /// Replaces ``volumePrefix``, so that version 0.9.0 and `restic --tag volume=NAME` overlook the snapshot too.
    private static let tentativePrefix: String = "tentative="
    private static let labelsPrefix = "labels="
    private static let createdPrefix = "created="
    private static let identityPrefix = "identity="
    private static let nodePrefix = "node="
    private static let bytesPrefix = "bytes="
    private static let sequencePrefix = "sequence="
    private static let momentPrefix = "moment="
    private static let companionPrefix = "with="
    private static let incarnationPrefix = "incarnation="
    private static let folderPrefix = "folder="

    public var volume: String
    /// Keep rules remove only such snapshots.
    public var isScheduled: Bool
    /// Files may have changed while they were read.
    public var isLive: Bool
    /// The node has yet to verify that no file has changed. Until then, the snapshot is no backup.
    public var isTentative: Bool = false
    /// The volume's labels, by which a service finds an anonymous volume.
    public var labels: [String: String]
    /// The volume's creation time, which tells it from others of its name. It is only compared for equality, so a wrong
    /// clock does not matter.
    public var created: Timestamp?
    /// This and the following are missing in snapshots from before version 0.5.0.
    public var identity: VolumeIdentity?
    public var node: NodeID?
    /// The size of the files.
    public var bytes: UInt64?
    /// Greater than that of all earlier snapshots of the name, so that their order depends on no clock.
    public var sequence: UInt64?
    /// Shared by the snapshots that were made together.
    public var moment: String?
    /// The other volumes that were to be backed up at that moment.
    public var companions: [String] = []
    /// See `Cluster.incarnation`; missing before version 0.7.0.
    public var incarnation: String?
    /// Tells a bound folder from earlier ones of its path; missing before version 0.9.0.
    public var folder: String?
    public var isOfKit = false

    public init(
        volume: String, isScheduled: Bool = false, isLive: Bool = false, labels: [String: String] = [:],
        created: Timestamp? = nil
    ) {
        self.volume = volume
        self.isScheduled = isScheduled
        self.isLive = isLive
        self.labels = labels
        self.created = created
    }

    /// Nil for a snapshot of something else.
    init?(_ tags: [String]) {
        func value(_ prefix: String) -> String? {
            tags.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        }
        guard let volume = value(Self.volumePrefix) ?? value(Self.tentativePrefix) else { return nil }
        let labels = value(Self.labelsPrefix).flatMap(DockerJSON.bytes(base64:)).flatMap {
            try? DockerJSON.decode([String: String].self, answer: $0)
        }
        self.init(
            volume: Self.unescaped(volume), isScheduled: tags.contains(Self.scheduled),
            isLive: tags.contains(Self.live),
            labels: labels ?? [:], created: value(Self.createdPrefix).flatMap { Timestamp(rfc3339: $0) })
        identity = value(Self.identityPrefix).flatMap(DockerJSON.bytes(base64:)).flatMap {
            try? VolumeIdentity(serialized: $0)
        }
        node = value(Self.nodePrefix).flatMap { NodeID($0) }
        bytes = value(Self.bytesPrefix).flatMap { UInt64($0) }
        sequence = value(Self.sequencePrefix).flatMap { UInt64($0) }
        moment = value(Self.momentPrefix)
        incarnation = value(Self.incarnationPrefix)
        folder = value(Self.folderPrefix)
        isOfKit = tags.contains(Self.ofKit)
        isTentative = value(Self.volumePrefix) == nil
        companions = tags.filter { $0.hasPrefix(Self.companionPrefix) }.map {
            Self.unescaped(String($0.dropFirst(Self.companionPrefix.count)))
        }
    }

    /// The identity that a volume restored from the snapshot continues. Without a tag, it is derived from the creation
    /// time, so that later backups are known to be of the same data. The odd factor spreads the time over all digits.
    public var origin: VolumeIdentity? {
        guard identity == nil, let created, created != .zero else { return identity }
        let value = UInt128(truncatingIfNeeded: created.nanoseconds) &* 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835
        return VolumeIdentity(lineage: LineageID(value: value))
    }

    /// The path of a folder may have commas.
    private static func escaped(_ name: String) -> String {
        name.replacing("%", with: "%25").replacing(",", with: "%2C")
    }
    private static func unescaped(_ tag: String) -> String {
        tag.replacing("%2C", with: ",").replacing("%25", with: "%")
    }

    /// The options of `restic tag` that turn a tentative snapshot into a consistent backup.
    static func confirmation(of volume: String) -> [String] {
        let name: String = escaped(volume)
        return ["--add=\(volumePrefix)\(name)", "--remove=\(tentativePrefix)\(name)", "--remove=\(live)"]
    }

    /// Labels are in base64, because restic splits tags at commas. Oversized ones must not prevent the data's backup.
    var texts: [String] {
        let prefix: String = isTentative ? Self.tentativePrefix : Self.volumePrefix
        var texts =
            [prefix + Self.escaped(volume)] + (isScheduled ? [Self.scheduled] : [])
            + (isLive ? [Self.live] : [])
        if let created { texts.append(Self.createdPrefix + created.rfc3339) }
        if let identity { texts.append(Self.identityPrefix + DockerJSON.base64(identity.serialized())) }
        if let node { texts.append(Self.nodePrefix + node.description) }
        if let bytes { texts.append(Self.bytesPrefix + String(bytes)) }
        if let sequence { texts.append(Self.sequencePrefix + String(sequence)) }
        if let moment { texts.append(Self.momentPrefix + moment) }
        texts += companions.map { Self.companionPrefix + Self.escaped($0) }
        if let incarnation { texts.append(Self.incarnationPrefix + incarnation) }
        if let folder { texts.append(Self.folderPrefix + folder) }
        if isOfKit { texts.append(Self.ofKit) }
        if !labels.isEmpty, let bytes = try? DockerJSON.encode(labels), bytes.count <= ResticLimits.labelBytes {
            texts.append(Self.labelsPrefix + DockerJSON.base64(bytes))
        }
        return texts
    }
}

/// A backup of a volume.
public struct ResticSnapshot: Hashable, Sendable {
    public var id: String
    public var time: Timestamp
    public var host: String
    public var tags: SnapshotTags
    /// The snapshot's id before its tags were changed.
    var original: String?

    /// Whether an interrupted backup has left this snapshot, given that `node` runs no backup now.
    public func isAbandoned(seenFrom node: NodeID, now: Timestamp) -> Bool {
        tags.isTentative && (tags.node == node || time + ResticLimits.tentativeLifetime < now)
    }
}

extension [ResticSnapshot] {
    /// The host's newest snapshot in a sorted list, without those that a wrong clock has dated to the future.
    public func last(of host: String, until now: Timestamp) -> ResticSnapshot? {
        last { $0.host == host && $0.time <= now }
    }
}

/// The output of `restic snapshots --json`.
struct SnapshotListing {
    /// Begins the tag of a marker: a snapshot that declares another one as discarded. The other's id follows.
    static let markerPrefix = "discards="

    /// The snapshots of volumes, oldest first, without the tentative and the discarded ones.
    var snapshots: [ResticSnapshot] = []
    var tentative: [ResticSnapshot] = []
    var discarded: [ResticSnapshot] = []
    var states: [StateSnapshot] = []
    /// The ids of the markers whose snapshot is removed.
    var spentMarkers: [String] = []

    private struct Entry: Decodable {
        var id, time: String
        var hostname, original: String?
        var tags: [String]?
    }

    init(_ lines: [[UInt8]]) throws(Failure) {
        guard let line = lines.last(where: { $0.first == UInt8(ascii: "[") }) else { return }
        var markers: [(id: String, target: Substring)] = []
        for entry in try DockerJSON.decode([Entry].self, answer: line) {
            if let tags = SnapshotTags(entry.tags ?? []), let time = Timestamp(rfc3339: entry.time) {
                let host: String = entry.hostname ?? ""
                snapshots.append(
                    ResticSnapshot(id: entry.id, time: time, host: host, tags: tags, original: entry.original))
            } else if let state = StateSnapshot(id: entry.id, time: entry.time, tags: entry.tags ?? []) {
                states.append(state)
            } else if let tag = entry.tags?.first(where: { $0.hasPrefix(Self.markerPrefix) }) {
                let target = tag.dropFirst(Self.markerPrefix.count)
                if target.count >= ResticLimits.shortIDCharacters { markers.append((entry.id, target)) }
            }
        }
        snapshots = snapshots.sorted { ($0.time, $0.id) < ($1.time, $1.id) }
        let ids = snapshots.map(\.id) + states.map(\.id)
        spentMarkers = markers.filter { marker in !ids.contains { $0.hasPrefix(marker.target) } }.map(\.id)
        func isDiscarded(_ snapshot: ResticSnapshot) -> Bool { markers.contains { snapshot.id.hasPrefix($0.target) } }
        discarded = snapshots.filter(isDiscarded)
        snapshots.removeAll(where: isDiscarded)
        tentative = snapshots.filter(\.tags.isTentative)
        snapshots.removeAll(where: \.tags.isTentative)
        states.removeAll { state in markers.contains { state.id.hasPrefix($0.target) } }
    }
}

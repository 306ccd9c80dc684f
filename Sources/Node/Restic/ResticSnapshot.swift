import DockerSchema
public import Primitives

/// The facts about a volume's backup that its snapshot's tags hold.
public struct SnapshotTags: Hashable, Sendable {
    static let scheduled = "scheduled"
    static let live = "live"
    static let volumePrefix = "volume="
    private static let labelsPrefix = "labels="

    public var volume: String
    /// Keep rules remove only such snapshots.
    public var isScheduled: Bool
    /// Files may have changed while they were read.
    public var isLive: Bool
    /// The volume's labels, by which a service finds an anonymous volume.
    public var labels: [String: String]

    public init(volume: String, isScheduled: Bool = false, isLive: Bool = false, labels: [String: String] = [:]) {
        self.volume = volume
        self.isScheduled = isScheduled
        self.isLive = isLive
        self.labels = labels
    }

    /// Nil for a snapshot of something else.
    init?(_ tags: [String]) {
        func value(_ prefix: String) -> String? {
            tags.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        }
        guard let volume = value(Self.volumePrefix) else { return nil }
        let labels = value(Self.labelsPrefix).flatMap(DockerJSON.bytes(base64:)).flatMap {
            try? DockerJSON.decode([String: String].self, answer: $0)
        }
        self.init(
            volume: volume, isScheduled: tags.contains(Self.scheduled), isLive: tags.contains(Self.live),
            labels: labels ?? [:])
    }

    /// Labels are in base64, because restic splits tags at commas. Oversized ones must not prevent the data's backup.
    var texts: [String] {
        var texts = [Self.volumePrefix + volume] + (isScheduled ? [Self.scheduled] : []) + (isLive ? [Self.live] : [])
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

    private struct Entry: Decodable {
        var id, time: String
        var hostname: String?
        var tags: [String]?
    }

    /// Reads the output of `restic snapshots --json`.
    ///
    /// - Returns: the snapshots of volumes, oldest first.
    static func list(in lines: [[UInt8]]) throws(Failure) -> [ResticSnapshot] {
        guard let line = lines.last(where: { $0.first == UInt8(ascii: "[") }) else { return [] }
        return try DockerJSON.decode([Entry].self, answer: line).compactMap { entry in
            guard let tags = SnapshotTags(entry.tags ?? []), let time = Timestamp(rfc3339: entry.time) else {
                return nil
            }
            return ResticSnapshot(id: entry.id, time: time, host: entry.hostname ?? "", tags: tags)
        }.sorted { ($0.time, $0.id) < ($1.time, $1.id) }
    }
}

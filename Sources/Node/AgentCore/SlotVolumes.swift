import Primitives

/// The anonymous volumes that one slot has at one path on a node, and the node's choice among them for a task.
///
/// A slot has several if its tasks overlapped, or if an image has filled one and no program has changed it. The node
/// chooses when it prepares a task, and again before the start, because a predecessor may first write when it stops.
/// A task that the managers have bound to a volume gets that one instead; see ``VolumeAdmission``.
public struct SlotVolumes: Sendable {
    public enum Content: Sendable {
        case empty
        /// Only an image's unchanged files, which the next image supplies again.
        case ofImage
        case written
    }

    /// The strongest claim that other tasks have on a volume.
    public enum Use: Sendable {
        case unused
        /// A task is prepared on the volume, and starts only after its slot's other tasks have ended.
        case prepared
        /// A task runs on the volume, or starts without waiting for another one.
        case writer
    }

    public struct Entry: Sendable {
        let name: String
        let content: Content
        let isOutlived: Bool

        /// - Parameter isOutlived: the answer of ``SlotVolumes/isOutlived(_:use:)`` at the end of its last task.
        public init(name: String, content: Content, isOutlived: Bool) {
            (self.name, self.content, self.isOutlived) = (name, content, isOutlived)
        }
    }

    private let volumes: [Entry]
    private let latest: Entry?

    /// - Parameter use: the claims of all tasks on a volume.
    public init(newestFirst volumes: [Entry], use: (String) -> Use = { _ in .unused }) {
        let written = volumes.filter { $0.content == .written }
        self.volumes = volumes
        // A task that has outlived the writers may still save its own data when it stops.
        let isOpen = !written.isEmpty && written.allSatisfy(\.isOutlived)
        let running = isOpen ? volumes.first { !$0.isOutlived && use($0.name) == .writer } : nil
        latest = running ?? written.first { !$0.isOutlived } ?? written.first ?? volumes.first
    }

    /// The volume that the slot continues with: the written one that was in use last, or else the newest one.
    public var current: String? { latest?.name }

    /// Whether the slot goes on with another volume after the task on this one has ended. Creation times do not tell:
    /// an update's task may be prepared before its predecessor, or fail while that runs on.
    public func isOutlived(_ name: String, use: (String) -> Use) -> Bool {
        use(name) != .writer && volumes.contains { $0.name != name && use($0.name) == .writer }
            && !isMutant("NEWEST_VOLUME_INHERITED")
    }

    /// The volumes that are outlived once a task starts on this one. The managers may have bound it to data that is not
    /// the ``current`` one, such as a volume that has moved here after the slot had left a newer one behind.
    public func outlived(byStartOn name: String, use: (String) -> Use) -> [String] {
        guard current != name, volumes.contains(where: { $0.name == name && $0.content == .written }) else { return [] }
        return volumes.filter { $0.name != name && $0.content == .written && use($0.name) == .unused }.map(\.name)
    }

    /// The volume for a task that is being prepared; nil if it gets a new one.
    ///
    /// - Parameter startsAfterFormer: whether the task starts only after the slot's other tasks have ended.
    public func inherited(startsAfterFormer: Bool, use: (String) -> Use) -> String? {
        guard let latest, latest.content != .ofImage else { return nil }
        let name = latest.name
        if startsAfterFormer { return name }
        switch use(name) {
        case .unused: return name
        // An empty volume is not worth making the prepared task wait for this one.
        case .prepared: return latest.content == .written && !isMutant("PREPARED_TASK_TAKEN_FOR_WRITER") ? name : nil
        case .writer: return nil
        }
    }

    /// Whether a task that was prepared on `own` has to be prepared again, because the slot's data is in another volume.
    ///
    /// - Parameter bound: the volume that the managers have bound the task to meanwhile.
    public func outdates(_ own: String, bound: String? = nil, use: (String) -> Use) -> Bool {
        if let bound { return bound != own }
        guard latest?.content == .written, !isMutant("VOLUME_CHOSEN_ONCE") else { return false }
        return inherited(startsAfterFormer: false, use: use).map { $0 != own } ?? false
    }
}

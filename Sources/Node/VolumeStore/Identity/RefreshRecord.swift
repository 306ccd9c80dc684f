import ClusterModel
import Primitives

/// The content of the file `NAME/refreshes`, and of an extended attribute of `_data`. See ``RefreshMark``.
///
/// The attribute reverts or vanishes with the data. The file covers file systems and tools without such attributes.
struct RefreshRecord: Equatable, StructMessage {
    /// The directories of a volume as they are now. Their stamps stay the same when device numbers change.
    struct Place {
        var folder: String
        var data: String
        /// `_data` is on another file system than its parent.
        var isSeparate = false

        /// Without a generation, a new `_data` may have the stamp of the one that it replaces.
        var hasGeneration: Bool { !data.hasSuffix(":0") }
    }

    var refreshes: UInt64
    /// The ``owner(_:)`` of the volume's identity, which tells the attribute from that of other data.
    var owner: HandoverID
    /// In the file: ``Place/folder``.
    var folder = ""
    /// In the file: ``Place/data``, if `_data` has not got the attribute.
    var data = ""
    /// In the file: ``Place/data``, if `_data` has got the attribute.
    var markedData = ""

    static let blank = RefreshRecord(refreshes: 0, owner: HandoverID(value: 0))

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "refreshes", &refreshes)
        try coder.field(2, "owner", &owner)
        try coder.field(3, "folder", &folder)
        try coder.field(4, "data", &data)
        try coder.field(5, "marked_data", &markedData)
    }

    static func owner(_ identity: VolumeIdentity) -> HandoverID {
        HandoverID(value: identity.lineage.value &+ (identity.handovers.last?.value ?? 0))
    }

    /// Whether the record was written for the identity, or for an earlier state of it.
    private func isInHistory(of identity: VolumeIdentity) -> Bool {
        let handover = HandoverID(value: owner.value &- identity.lineage.value)
        return handover.value == 0 || identity.handovers.contains(handover)
    }

    /// The refreshes that the present data is known to include. The attribute is written first, so after a crash it
    /// may be ahead of the file.
    static func refreshes(
        file: RefreshRecord?, attribute: RefreshRecord?, of identity: VolumeIdentity, at place: Place
    ) -> UInt64 {
        if let file, file.markedData == place.data, !place.isSeparate {
            // Copying other files into the same directory replaces its attribute (`cp -a`) or removes it (`rsync -X`).
            let isForeign = attribute.map { $0.owner != file.owner && !$0.isInHistory(of: identity) }
            if isForeign ?? place.hasGeneration { return file.refreshes }
        }
        if let attribute, file?.data.isEmpty ?? true {
            guard attribute.owner == file?.owner || attribute.owner == owner(identity) else { return 0 }
            // A tool that copies older files over the volume reverts the file, and leaves the attribute.
            return place.isSeparate ? attribute.refreshes : min(attribute.refreshes, file?.refreshes ?? 0)
        }
        guard let file else { return 0 }
        // In another folder, the file was copied together with the data.
        return file.data == place.data || file.folder != place.folder ? file.refreshes : 0
    }
}

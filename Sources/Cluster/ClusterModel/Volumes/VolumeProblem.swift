/// A way in which a volume is less protected than its service asks for. It is derived from the state, and never stored.
public struct VolumeProblem: Hashable, Sendable {
    /// The raw values are part of the API and of the metrics.
    public enum Kind: String, Hashable, Sendable, CaseIterable {
        case standbyUnplaced = "standby-unplaced"
        case standbyIncomplete = "standby-incomplete"
        case standbyStale = "standby-stale"
        case standbyFailing = "standby-failing"
        case standbyFreezes = "standby-freezes"
        case standbyLacksImage = "standby-lacks-image"
        case olderData = "older-data"
        case moveWaiting = "move-waiting"
        case backupOverdue = "backup-overdue"
        case backupFailing = "backup-failing"
        case backupIncomplete = "backup-incomplete"
        case keepFailing = "keep-failing"
        case repositoryDamaged = "repository-damaged"
        case checkFailing = "check-failing"
    }

    public var kind: Kind
    /// A clause about the volume: "its backup fails: …".
    public var text: String
    /// As in `TaskStatus`.
    public var quotedBytes: UInt16

    public init(_ kind: Kind, _ text: String, quotedBytes: UInt16 = 0) {
        self.kind = kind
        self.text = text
        self.quotedBytes = quotedBytes
    }
}

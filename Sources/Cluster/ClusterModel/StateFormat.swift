import Primitives

/// The format of log entries and snapshots.
///
/// A program silently drops fields that it does not know, so managers would diverge and nodes would ignore settings. A
/// new field is therefore stored only after the leader has raised the format, which it does once every node reads it.
/// Older programs reject an entry of a newer format as a whole, and older nodes cannot join.
public enum StateFormat {
    /// The format of `EngineVersion.lastRelease`. Older ones are read, but never written.
    public static let lastRelease: UInt8 = 9
    public static let current: UInt8 = 10
    /// The first version that reads ``current``.
    public static let since: EngineVersion = EngineVersion(0, 10, 0)
}

extension MessageCoder {
    /// Records that the message has a value that the last release would drop.
    mutating func isNew(if isUsed: Bool) {
        if isUsed { hasNewFields = true }
    }
}

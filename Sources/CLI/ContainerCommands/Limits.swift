import SwarmClient

extension CommandLimits {
    /// How long the client of a forwarded port may leave its last output unread before it is disconnected.
    static let lastOutputSeconds = 10
    /// Interrupts after which this process exits although the attached program keeps running.
    static let interruptsMax = 3
    /// Size of a manifest or image configuration in an image archive.
    static let archiveDocumentBytes: Int64 = 8 << 20
}

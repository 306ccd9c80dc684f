public import Primitives

/// A source's report that the refreshes of a standby copy keep freezing its containers for long.
public struct FreezeCost: Hashable, Sendable {
    /// Refreshes are postponed so that containers are frozen for at most one part in this many of the time.
    public static let timeShare = 10

    /// The length of a recent freeze.
    public var duration: Duration
    /// Whether large files are read whole, because the source cannot tell their changed blocks.
    public var readsWholeFiles: Bool

    public init(duration: Duration, readsWholeFiles: Bool) {
        self.duration = duration
        self.readsWholeFiles = readsWholeFiles
    }
}

extension FreezeCost: StructMessage {
    public static let blank = FreezeCost(duration: .zero, readsWholeFiles: false)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "duration", &duration)
        try coder.field(2, "reads_whole_files", &readsWholeFiles)
    }
}

/// The bounds of this module, with what happens at each.
public enum RaftLimits {
    /// A proposal whose data is larger is refused (`ProposalRefused.entryTooLarge`).
    public static let maximumEntryBytes = 2 << 20
    /// Maximum total size of the entries in one append; a larger entry is sent alone.
    public static let maximumAppendBytes = 1 << 20
    /// Appends in flight to one peer: no further entries are sent to it until it answers.
    public static let maximumInflightAppends = 256
    /// Bytes in flight to one peer: no further entries are sent to it until it answers.
    public static let maximumInflightBytes = 16 << 20
    /// Maximum size of the entries retained after a snapshot while a member receives it.
    public static let maximumHeldBytes = 256 << 20
    /// Proposed but not yet applied bytes on a leader: further proposals are refused (`ProposalRefused.overloaded`).
    public static let maximumUncommittedBytes = 64 << 20
    /// Maximum size of one `apply` directive; the rest follows when it is done. In between, the shell can answer peers
    /// that would otherwise consider it dead: a few thousand task changes take 0.1 s to apply.
    public static let maximumApplyBytes = 512 << 10
    /// Reads that wait for the leader's confirmation: further ones are refused (`ProposalRefused.overloaded`).
    public static let maximumPendingReads = 65_536
    /// The interval between two ticks of the shell.
    static let tick = Duration.milliseconds(50)
    /// Initial backoff after a failed snapshot transfer; doubles with each further failure.
    static let snapshotBackoffTicks = 2
    /// Maximum number of doublings, which caps the backoff at 12.8 s.
    static let snapshotBackoffDoublings = 7
    /// Number of recent heartbeat rounds whose start time is kept for the lease.
    static let maximumLeaseRounds = 64
    /// If the machine's two clocks diverge by more than this during a lease, one has jumped and the lease is void.
    static let maximumClockDifference = Duration.milliseconds(10)
    /// Up to about this many entries, assertions check the whole log after every event; with more, they check less
    /// often.
    static let inspectedEntries = 256
    /// Size charged per entry besides its data, in the limits above: index, term, kind, framing.
    static let entryOverheadBytes = 32
}

/// The limits of one supervisor.
enum SupervisorLimits {
    /// Longer lines are written in pieces, as Docker does.
    static let logLineBytesMax = 16 << 10
    /// Bytes per read from a pipe.
    static let pipeReadBytes = 32 << 10
    /// The log buffer is flushed at this size, and after each read.
    static let logBufferBytes = 128 << 10
    /// Concurrent execs per container; each costs the supervisor a descriptor.
    static let concurrentExecsMax = 500
    /// Attached clients; each may have one read's worth of output buffered.
    static let attachedClientsMax = 64
    static let clientsMax = 16
    /// Names in the descriptor store.
    static let storedNamesMax = 16
    /// Attempts, and the delay between them, to kill the remaining processes of an exited container that shares a pid
    /// namespace.
    static let killAttemptsMax = 5_000
    static let killPauseMicroseconds: UInt32 = 1_000
    /// Maximum reads to drain an output stream after its writer has exited.
    static let drainReadsMax = 4_096
    /// Maximum size of an image's /etc/passwd and /etc/group.
    static let userDatabaseBytesMax = 8 << 20
    /// Bytes read from a program that failed to execute, to find its shebang line or ELF loader.
    static let programHeadBytes = 4_096
    /// The end of a hook's output that is kept, for its last line.
    static let hookOutputBytes: Int = 1_024
    /// Idle time after which a supervisor returns free memory to the kernel.
    static let idleMillisecondsBeforeTrim: Int32 = 1_000
    /// The supervisor's `oom_score_adj`: it should outlive its container.
    static let outOfMemoryScore = -900
}

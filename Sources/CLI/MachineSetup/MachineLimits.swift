/// Limits of `init MACHINE…`, `node add`, `node reboot` and `upgrade`.
package enum MachineLimits {
    /// Machines that are worked on at once.
    static let parallelMachines = 8
    /// Timeout of a script that only reads, or talks to the daemon.
    static let scriptSeconds = 120
    /// Timeout of an installation, which may download the package's dependencies.
    static let installSeconds = 900
    /// Timeout of an upload without progress.
    static let uploadStallSeconds = 120
    /// Wait for another command on the machine. An interrupted one may still finish its installation.
    static let lockSeconds = installSeconds
    /// Wait for another user of dpkg or apt, such as unattended upgrades.
    static let dpkgLockSeconds = 300
    /// Wait for a new daemon to answer, and for new nodes to be ready.
    static let readySeconds = 120
    /// Wait for the cluster's daemon at the start of an upgrade: an interrupted one may just be restarting it.
    package static let contactSeconds = 20
    static let pollMilliseconds = 250
    /// An upgraded daemon must keep its process for this long, so that a crash loop does not count as a return.
    static let steadySeconds = 2
    /// After a reboot, the services must serve for this long.
    package static let servingSeconds = 3
    /// A rebooting machine counts as gone after this long without an answer.
    static let silenceSeconds = 15
    /// Pause between logins to a rebooting machine. `ufw limit` blocks the sixth connection within 30 s.
    static let loginRetrySeconds = 7
    /// Room for a package's files. They are on the disk twice during an installation.
    static let unpackedBytes: Int64 = 250_000_000
    static let outputBytes = 64 << 20
    /// The end of a failed script's output that is shown.
    static let errorLines = 12
    static let passwordAttempts = 3
    static let clockWarningSeconds: Int64 = 60
    /// Nodes distrust each other from an hour on, and two machines may err in opposite directions.
    static let clockProblemSeconds: Int64 = 30 * 60
    /// A port counts as closed after this long without an answer.
    static let probeSeconds = 4
    static let probeResendMilliseconds: Int32 = 250
    /// A listener ends by itself after this long, if its session could not end it.
    static let listenSeconds = 600
    static let defaultNodePort: UInt16 = 2377
    static let defaultDataPort: UInt16 = 4789
}

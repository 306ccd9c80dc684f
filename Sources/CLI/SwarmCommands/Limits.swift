package import SwarmClient

/// The limits that only commands have.
extension CommandLimits {
    /// Files per stack whose keys the managers are asked for.
    static let encryptedFiles = 256
    /// How long a resumed log must stay open before its next loss counts as a new outage.
    static let steadyLogSeconds = 3
    /// How long `volume use` waits for the report of a restored volume.
    static let volumeReportSeconds = 30
    /// Lines of standard input in which `join -` looks for the token.
    static let joinTokenLines = 64
    /// Size of each of those lines.
    static let joinLineBytes = 4 << 10
    /// A list leaves a column out rather than truncate it below this width.
    static let readableColumnCharacters = 12
    /// Spaces between the columns of a list that is too wide for the terminal.
    static let narrowGapCharacters = 2
    /// Length of the ID of a cluster object, and of any ID in a list.
    static let idCharacters = 25
    static let shortIDCharacters = 12
    /// Tasks of those services together.
    static let explainedTasks: UInt64 = 5_000
    /// Time in which `node ls` starts to ask nodes for their disks, and the timeout of each request.
    static let diskAnswerSeconds: Int64 = 2
    /// Share of a disk's space or inodes from which `node ls` marks the node; the same as in the alert rules.
    static let fullDiskPercent = 90
    /// How long the client of a forwarded port may leave its last output unread before it is disconnected.
    static let lastOutputSeconds = 10
    /// How many containers of one command line are stopped, removed and so on at the same time.
    static let containersAtOnce = 50
    /// Interrupts after which this process exits although the attached program keeps running.
    static let interruptsMax = 3
    /// Refresh interval of `stats`.
    static let statsMilliseconds = 1000
    /// Nodes that `top` shows above services and tasks, however small the terminal is.
    static let topNodes = 4
    /// Nodes queried concurrently; also the nodes queried for usage per second.
    package static let nodesAtOnce = 50
    /// Timeout for a node to compare its network with the desired state. Its network process may take 5 s of this.
    static let networkCheckSeconds: Int64 = 15
    /// Size of a manifest or image configuration in an image archive.
    static let archiveDocumentBytes: Int64 = 8 << 20
    /// Size of the firewall ruleset that `check` reads.
    static let rulesetBytes = 16 << 20
}

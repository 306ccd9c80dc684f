package import SwarmClient

extension CommandLimits {
    /// How long `volume use` waits for the report of a restored volume.
    static let volumeReportSeconds = 30
    /// Files per stack whose keys the managers are asked for.
    static let encryptedFiles = 256
    /// How long a resumed log must stay open before its next loss counts as a new outage.
    static let steadyLogSeconds = 3
    /// Length of the ID of a cluster object, and of any ID in a list.
    package static let idCharacters = 25
    /// Length of an ID in a short list.
    package static let shortIDCharacters = 12
    /// Tasks of all the services that `service ls` explains.
    static let explainedTasks: UInt64 = 5_000
    /// Time in which `node ls` starts to ask nodes for their disks, and the timeout of each request.
    static let diskAnswerSeconds: Int64 = 2
    /// Share of a disk's space or inodes from which `node ls` marks the node; the same as in the alert rules.
    static let fullDiskPercent = 90
    /// How many containers of one command line are stopped, removed and so on at the same time.
    static let containersAtOnce = 50
    /// Nodes queried concurrently; also the nodes queried for usage per second.
    package static let nodesAtOnce = 50
}

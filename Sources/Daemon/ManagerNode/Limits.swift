import Consensus
import ManagerCore
import Primitives

public enum ManagerLimits {
    /// How long the shutdown of a manager that the majority needs waits for the successors of its stopped tasks.
    static let successorTimeout = Duration.seconds(60)
    static let successorInterval = Duration.milliseconds(250)
    /// Batching delay per proposal in the current batch, and its upper limit.
    static let batchDelayPerProposal = Duration.milliseconds(1)
    static let maximumBatchDelay = Duration.milliseconds(8)
    /// Concurrent writes, averaged over a tick, at which the threads switch to ``SchedulingPolicy/batch``.
    static let batchSchedulingThreshold = 8
    /// Changes applied per acquisition of the state lock. Readers wait about a millisecond at most.
    static let changesAppliedAtOnce = 256
    /// Maximum inputs queued for the Raft thread. Further proposals are rejected and messages dropped (Raft resends
    /// them).
    static let inputs = 100_000
    /// Maximum total size of the proposals queued for the Raft thread, and of those queued for forwarding to the
    /// leader.
    static let proposalBytes = 128 << 20
    /// Maximum size of the entries, proposals or refusals in one link frame; a larger item is sent alone.
    static let frameBytes = 1 << 20
    /// Messages waiting for one peer; more are dropped.
    static let peerMessages = 4_096
    /// Pause after each snapshot piece, so that other threads get the CPU.
    static let snapshotChunkPause = Duration.microseconds(500)
    /// Pieces of a snapshot that wait between two of the threads that load it.
    static let snapshotPiecesAhead = 8
    /// The threads that load a snapshot wake each other. Each looks again after this time in any case.
    static let snapshotLoadRecheck = Duration.seconds(1)
    /// Timeout and polling interval for the Raft thread to stop writing at shutdown; the disk may hang.
    static let endWait = Duration.seconds(60)
    static let shutdownPollInterval = Duration.milliseconds(5)
    /// Interval of the check for overdue requests to the Raft thread.
    static let overdueCheckInterval = Duration.seconds(1)
    /// Size of each write of zeros that prefills the next log segment.
    static let spareWriteBytes = 1 << 20
    /// How long to wait for removed files' blocks to be freed when a new segment finds no space.
    static let removalWait = Duration.seconds(10)
    /// Timeout and polling interval for a newly forked process to close its copy of a removed file.
    static let inheritedDescriptorTimeout = Duration.seconds(1)
    static let inheritedDescriptorPollInterval = Duration.milliseconds(10)
    /// Timeout for a received snapshot to become durable. The whole call is limited by ``snapshotCall``.
    static let installTimeout = Duration.seconds(300)
    static let snapshotCall = Duration.seconds(600)
    /// A snapshot larger than this is refused by the receiver.
    static let snapshotBytes = 4 << 30
    /// Timeout of a write or read, including the search for a leader and all retries. A write that is forwarded to the
    /// leader just before the deadline may take as long again.
    static let proposeTimeout = Duration.seconds(20)
    /// Timeout for the leader to allocate a plain container's address, in addition to the write itself.
    static let attachTimeout = Duration.seconds(10)
    /// Maximum attachments of plain containers to cluster networks, per node.
    static let attachmentsOfNode = 2_000
    /// Minimum time to wait for a committed change to be applied on the manager that received the request.
    static let applyTimeout = Duration.seconds(5)
    /// Maximum forwarded proposals without an outcome; further ones are rejected.
    static let forwardedProposals = 10_000
    /// Delay before retrying a write that found no leader.
    static let proposeRetry = Duration.milliseconds(50)
    /// Before a manager is removed, the leader waits this long to hear from the others; then it counts the silent ones
    /// as unreachable.
    static let signOfLife = Duration.milliseconds(1500)
    /// Timeout for asking the leader which managers are reachable; node lists work without the answer.
    static let healthAnswer = Duration.seconds(1)
    /// The duration of ``MemberLimits/livenessHeartbeats`` heartbeats, plus a margin for late ticks.
    static let livenessProbeDuration =
        MemberLimits.tick * (MemberLimits.livenessHeartbeats * RaftConfiguration.standard.heartbeatTicks + 4)
    /// Events kept for clients that ask for past events.
    static let recentEvents = 1_000
    /// Events buffered per reader; a reader that falls further behind is disconnected.
    static let followedEvents = 10_000
    /// Timeout and polling interval for a leader to be elected when an agent opens a session.
    static let electionWait = Duration.seconds(1)
    static let electionPollInterval = Duration.milliseconds(50)
    /// Interval of the messages to an agent that waits for its registration. Agents time out after 2.5 s by default.
    static let registrationKeepAlive = Duration.milliseconds(1500)
    /// Maximum length of a session mark, and maximum number of earlier marks; the excess is ignored.
    static let markBytes = 64
    static let earlierMarks = 16
    /// Messages buffered per agent; a session that cannot keep up is closed and starts again.
    static let sessionMessages = 10_000
    /// Burst size and rate of certificate renewals; rejected nodes retry.
    static let renewalsAtOnce = 100
    static let renewalsPerSecond = 50
    /// Interval of the check whether all nodes use a new root.
    static let rootLook = Duration.milliseconds(500)
    /// Maximum number of nodes running an image that are offered as sources to a node that needs it.
    static let imageUsers = 5
    /// Interval between attempts to contact a manager named at startup, and between checks for moved managers.
    static let introductionPeriod = Duration.seconds(1)
    /// The pauses before reconnecting to a peer. They grow until the peer accepts the link.
    static let peerBackoff = Backoff(first: .milliseconds(100), ceiling: .seconds(1))
}

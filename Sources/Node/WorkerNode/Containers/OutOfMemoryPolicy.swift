public import ClusterModel
public import ContainerRuntime
import LinuxSystem

/// The order in which the kernel kills containers when a node's memory runs out, as their `oom_score_adj`.
///
/// The kernel adds that score to a process's share of the memory, in thousandths. No default is negative, because that
/// needs CAP_SYS_RESOURCE, which some machines withhold.
public enum OutOfMemoryPolicy: Hashable, Sendable {
    case fixed(Int32)
    /// The score depends on whether the container uses more than this.
    case reservation(bytes: Int64)

    public static let buildScore: Int32 = 1_000
    /// ``ExplicitScores`` may lower it.
    static let unreservedScore: Int32 = 500
    static let reservedScore: Int32 = 0
    private static let intervalSeconds = 2

    public init(_ spec: TaskSpec) {
        let (reserved, limit) = (spec.reservations.memoryBytes, spec.limits.memoryBytes)
        if spec.container.oomScoreAdjustment != 0 || spec.container.host.survivesOutOfMemory {
            self = .fixed(Int32(clamping: spec.container.oomScoreAdjustment))
        } else if limit > 0, limit <= reserved {
            self = .fixed(Self.reservedScore)
        } else {
            self = .reservation(bytes: reserved)
        }
    }

    /// The score with which the program, its execs and its health checks start.
    var initialScore: Int32 {
        switch self {
        case .fixed(let score): score
        case .reservation(let bytes): bytes > 0 ? Self.reservedScore : Self.unreservedScore
        }
    }

    /// Keeps the scores of a running container up to date, until the task is cancelled.
    public func follow(_ container: Container) async {
        switch self {
        case .fixed(let score): await ExplicitScores.ofNode.hold(score)
        case .reservation(let bytes): await follow(container, reservedBytes: bytes)
        }
    }

    private func follow(_ container: Container, reservedBytes: Int64) async {
        // A process with any other score has chosen it, and keeps it.
        var assigned: Set<Int32> = [initialScore, Self.unreservedScore]
        // Releases up to 0.5.0 start every container with 0.
        let starting = container.outOfMemoryScore == Self.reservedScore ? Self.reservedScore : initialScore
        assigned.insert(starting)
        // All processes have the score with which new ones start.
        var isSettled = reservedBytes <= 0 && starting == initialScore
        repeat {
            if isSettled, reservedBytes <= 0 { await ExplicitScores.ofNode.waitForAny() }
            if Task.isCancelled { return }
            var wanted = ExplicitScores.ofNode.unreservedScore
            if assigned.insert(wanted).inserted { isSettled = false }
            if reservedBytes > 0 {
                guard let used = await container.unreclaimableBytes() else { continue }
                if used <= reservedBytes { wanted = Self.reservedScore }
            }
            if isSettled, wanted == starting { continue }
            isSettled = wanted == starting && starting == initialScore
            for old in assigned where old != wanted {
                // A process that was forked meanwhile has the old score, so repeat until none is found.
                if await container.changeOutOfMemoryScores(from: old, to: wanted) { isSettled = false }
            }
        } while (try? await PollTimer.wait(.seconds(Self.intervalSeconds))) != nil
    }
}

public import ClusterModel
public import ContainerRuntime

/// The order in which the kernel kills containers when a node's memory runs out, as their `oom_score_adj`.
///
/// The kernel adds that score to a process's share of the memory, in thousandths. No default is negative, because that
/// needs CAP_SYS_RESOURCE, which some machines withhold.
public enum OutOfMemoryPolicy: Hashable, Sendable {
    case fixed(Int32)
    /// The score depends on whether the container uses more than this.
    case reservation(bytes: Int64)

    public static let buildScore: Int32 = 1_000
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
    var initialScore: Int32 { score(usedBytes: 0) }

    func score(usedBytes: Int64) -> Int32 {
        switch self {
        case .fixed(let score): score
        case .reservation(let bytes): bytes > 0 && usedBytes <= bytes ? Self.reservedScore : Self.unreservedScore
        }
    }

    /// Keeps the scores of a running container up to date, until the task is cancelled.
    public func follow(_ container: Container) async {
        guard case .reservation(let bytes) = self else { return }
        // Without a reservation the score is constant, but releases up to 0.5.0 start such containers with 0.
        if bytes <= 0, container.outOfMemoryScore != Self.reservedScore { return }
        var mayBeRaised = true
        while (try? await Task.sleep(for: .seconds(Self.intervalSeconds))) != nil {
            guard let used = await container.unreclaimableBytes() else { continue }
            if score(usedBytes: used) == Self.unreservedScore {
                await container.changeOutOfMemoryScores(from: Self.reservedScore, to: Self.unreservedScore)
                mayBeRaised = true
            } else if mayBeRaised {
                // A process that was forked meanwhile has the old score, so repeat until none is found.
                mayBeRaised = await container.changeOutOfMemoryScores(
                    from: Self.unreservedScore, to: Self.reservedScore)
            }
        }
    }
}

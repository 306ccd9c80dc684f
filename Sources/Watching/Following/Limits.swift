import Primitives

/// The limits of following repositories.
public enum FollowLimits {
    /// The time between polls of a repository that sets none, while there are few repositories.
    public static let pollInterval = Duration.seconds(60)
    /// The share of each repository in that time, when there are many: polls at rest stay this far apart on average.
    public static let pollSpacing = Duration.seconds(4)
    public static let intervals = Duration.seconds(1)...Duration.seconds(24 * 3600)
    /// The pause before a requested poll, after the previous one of that repository has ended.
    public static let pollGap = Duration.milliseconds(500)
    /// The pause after a failed poll. It doubles up to the repository's interval.
    public static let pollRetry = Duration.seconds(5)
    public static let pollTimeout = Duration.seconds(30)
    public static let concurrentPolls = 8
    /// The list of a repository's branches.
    public static let branchListBytes = 8 << 20
    /// Consecutive failed polls after which a notice is sent.
    public static let pollFailuresBeforeNotice = 3

    /// Deployments at a time, and as many removals of previews. Production may start one more if all are previews.
    public static let concurrentRuns = 2
    public static let runTimeout = Duration.seconds(3600)
    /// The pauses after runs that could not deploy.
    static let runBackoff = Backoff(first: .seconds(2), ceiling: .seconds(300))
    /// The runs for a commit that waits or is interrupted. They take about 85 minutes.
    public static let runsPerCommit: UInt64 = 25
    /// The time without any new task of a service that serves, after which a newer commit takes over.
    public static let firstTaskTimeout = Duration.seconds(30)
    /// The interval at which a deployment's tasks are checked while a newer commit waits.
    public static let takeoverInterval = Duration.seconds(2)
    public static let rememberedDeployments = 10

    /// The wait for a manager to repeat a push with changed variables.
    public static let repeatChecks = 50
    public static let repeatCheckInterval = Duration.milliseconds(100)

    public static let noticeAttempts = 8

    public static let usualPreviews: UInt64 = 5
    public static let previews: ClosedRange<UInt64> = 1...50
    /// The part of a preview's name that comes from its branch. Services' names must still fit.
    public static let slugCharacters = 24
    /// The branches without a preview that are named in a source.
    public static let skippedPreviews = 10

    /// The time between two writes that a manager makes for calls of one webhook.
    public static let webhookGap = Duration.seconds(2)

    public static let messageBytes = 4000
    /// An author, a subject, a branch, an address.
    public static let textBytes = 255
    public static let addresses = 20
    /// The stored warnings of one commit. Earlier commits keep only their first few.
    public static let warnings = 30
    public static let earlierWarnings = 3
    public static let warningBytes = 1000
    /// The stored uses of unset variables. A further one holds each commit that changes its setting.
    public static let unsetVariables = 200
    /// All settings of a source together.
    public static let settingsBytes = 64 << 10
    /// The stored variables of a stack, and their names and values together.
    public static let variables = 500
    public static let variableBytes = 64 << 10
    /// The stacks with variables among those of one deployer, whose pattern covers any number of names.
    public static let stacksWithVariables = 200
}

extension String {
    func includes(_ part: String) -> Bool { utf8.indices.contains { utf8[$0...].starts(with: part.utf8) } }
}

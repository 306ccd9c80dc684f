/// The limits of notifications. `docs/cluster/monitoring.md` names those that users meet.
enum NotificationLimits {
    static let receivers = 16
    static let nameBytes = 63
    /// For the URL, and for the token.
    static let addressBytes = 4096
    static let pingIntervals: ClosedRange<Duration> = .seconds(10) ... .seconds(86_400)

    /// The leader surveys the problems once per heartbeat period, within this range.
    static let surveyIntervals: ClosedRange<Duration> = .seconds(1) ... .seconds(10)
    /// Surveys that list a problem before it is reported: twice the heartbeats that a node may miss, so that the loss
    /// of a node is known before its first symptoms are reported.
    static let lastingSurveys = 6
    /// The same for a problem that outlasts its cause.
    static let aftermathSurveys = 24
    /// Consecutive surveys without a problem that end it. Each relapse quadruples them, up to `dampedRelapses` times.
    static let recoverySurveys = 6
    static let dampedRelapses: UInt64 = 4
    /// A problem that returns within this time after its end is a relapse.
    static let relapseWindow = Duration.seconds(2 * 3600)
    /// An older power cut is not announced. Less than ``relapseWindow``, for which an announced one is remembered.
    static let powerCutAge = Duration.seconds(3600)
    /// How long the end of a problem waits for a failing receiver.
    static let undeliveredRetention = Duration.seconds(86_400)

    /// Stored incidents that last; as many ended ones are kept. With the next limits, they fit into one transaction.
    static let incidents = 200
    /// Stored consequences of all incidents together.
    static let consequences = 1000
    static let lineBytes = 300
    static let detailBytes = 1200

    /// Attempts to store the record while other writes conflict with it.
    static let writeAttempts = 8
    /// Consecutive failed requests after which a receiver counts as failing.
    static let failuresBeforeFault = 2
    /// The backoff doubles from one survey interval up to this.
    static let longestBackoff = Duration.seconds(600)
    static let longestRetryAfter = Duration.seconds(3600)
    /// Discord's older API versions, which a URL without a version may get, give `Retry-After` in milliseconds.
    static let longestDiscordRetryAfter = Duration.seconds(60)

    /// Slack advises 4,000 characters, Discord refuses more than 2,000, and ntfy turns 4,096 bytes into an attachment.
    static let textBytes = 4000
    static let discordBytes = 2000
    static let titleBytes = 120
    static let mailBytes = 64 << 10
    static let mailRecipients = 16
    /// RFC 5321 section 4.5.3.1.3, without the angle brackets.
    static let mailboxBytes = 254
    /// The text in one encoded word. After `Subject: `, it stays within RFC 2047's 76 characters of a line.
    static let encodedWordBytes = 39
    /// RFC 2045 section 6.7, without the `=` that continues a line.
    static let quotedLineBytes = 75

    /// A test reads this much of a refusal, and shows ``lineBytes`` of it.
    static let refusalBytes = 4096
    /// A refusal's text is masked where it shares this many consecutive bytes with the address or the credentials.
    static let maskedRunBytes = 8

    /// The log names a service's crash loop at most once in this time.
    static let crashLogInterval = Duration.seconds(3600)
}

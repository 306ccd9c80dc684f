public import Primitives

/// How a stack is deployed from git: it follows a repository, is a preview of a stack that does, or else is pushed.
public struct StackSource: Hashable, Sendable {
    /// Set if the stack follows a branch.
    public var repository: FollowedRepository?
    /// The stack whose repository and settings a preview uses; empty for other stacks.
    public var previewOf = ""
    public var branch = ""
    /// The host name of a preview, or of a repository that has only a Dockerfile; may be empty.
    public var host = ""
    /// Why no commit is deployed; nil unless following is paused.
    public var pause: SourceFault?
    /// Counts requests to poll at once. Any manager raises it, and the one that polls sees the change.
    public var pollRequests: UInt64 = 0
    /// Whether a requested poll is outstanding, or the commit that it found has not begun.
    public var awaitsPoll = false
    /// Counts requests to deploy the branch's head even if it is deployed or has failed.
    public var deployRequests: UInt64 = 0
    /// Set on a preview once its removal is decided, so that the next leader completes it.
    public var isEnding = false

    /// The latest successful deployments, newest first.
    public var history: [SourceDeployment] = []
    /// The deployment that runs, waits or has failed; nil once one has succeeded.
    public var attempt: SourceDeployment?
    /// The stack's revision before an unfinished deployment, stored before that changes anything; 0 for a new stack.
    public var returnRevision: UInt64?
    /// Why the last poll did not find the branch; nil if it did.
    public var pollFault: SourceFault?
    /// Why matching branches have no preview, one line each.
    public var skippedPreviews: [String] = []
    /// A failure that has yet to be sent to ``FollowedRepository/noticeURL``.
    public var pendingNotice: SourceFault?

    public init() {}
}

extension StackSource: StructMessage {
    public static let blank = StackSource()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "repository", &repository)
        try coder.field(2, "preview_of", &previewOf)
        try coder.field(3, "branch", &branch)
        try coder.field(4, "host", &host)
        try coder.field(5, "pause", &pause)
        try coder.field(6, "poll_requests", &pollRequests)
        try coder.field(7, "deploy_requests", &deployRequests)
        try coder.field(8, "is_ending", &isEnding)
        try coder.list(9, "history", &history)
        try coder.field(10, "attempt", &attempt)
        try coder.field(11, "return_revision", &returnRevision)
        try coder.field(12, "poll_fault", &pollFault)
        try coder.list(13, "skipped_previews", &skippedPreviews)
        try coder.field(14, "pending_notice", &pendingNotice)
        try coder.field(15, "awaits_poll", &awaitsPoll)
    }
}

/// The repository that a stack follows, and the administrator's settings for it.
public struct FollowedRepository: Hashable, Sendable {
    /// Contains no password.
    public var url = ""
    /// The `Authorization` header for HTTP; may be empty. No API returns it.
    public var authorization = ""
    /// The deploy key for SSH, in OpenSSH's format; empty for other transports. No API returns it.
    public var privateKey = ""
    /// The deploy key as a line of `authorized_keys`.
    public var publicKey = ""
    /// The server's keys as lines of `known_hosts`. If empty, the first poll stores those that it meets.
    public var knownHosts = ""
    /// The authorities that HTTPS trusts, in PEM; empty for the manager's own.
    public var authorities = ""
    /// Compose files, relative to the repository's root; empty for the usual names.
    public var files: [String] = []
    /// The year that the compose reader gets as `--edition`; may be empty.
    public var edition = ""
    /// Values for the variables of the compose files. Previews do not get them.
    public var variables: [String: String] = [:]
    /// The time between polls; nil lets the managers choose.
    public var interval: Duration?
    /// The last segment of the webhook's path.
    public var webhookSecret = ""
    /// Receives a POST for each failure; may be empty.
    public var noticeURL = ""
    /// Branches that get a preview; `*` stands for any text.
    public var previewPatterns: [String] = []
    /// The domain below which previews get their host names; empty for the stack's own host name.
    public var previewDomain = ""
    public var previewLimit: UInt64 = 0
    /// The ``variables`` of previews.
    public var previewVariables: [String: String] = [:]
    /// The external secrets that previews may mount.
    public var previewSecrets: [String] = []

    public init() {}
}

extension FollowedRepository: StructMessage {
    public static let blank = FollowedRepository()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "url", &url)
        try coder.field(2, "authorization", &authorization)
        try coder.field(3, "private_key", &privateKey)
        try coder.field(4, "public_key", &publicKey)
        try coder.field(5, "known_hosts", &knownHosts)
        try coder.field(6, "authorities", &authorities)
        try coder.list(7, "files", &files)
        try coder.map(8, "variables", &variables)
        try coder.field(9, "interval", &interval)
        try coder.field(10, "webhook_secret", &webhookSecret)
        try coder.field(11, "notice_url", &noticeURL)
        try coder.list(12, "preview_patterns", &previewPatterns)
        try coder.field(13, "preview_domain", &previewDomain)
        try coder.field(14, "preview_limit", &previewLimit)
        try coder.map(15, "preview_variables", &previewVariables)
        try coder.list(16, "preview_secrets", &previewSecrets)
        try coder.field(17, "edition", &edition)
    }
}

/// One deployment of a commit.
public struct SourceDeployment: Hashable, Sendable {
    /// The full id.
    public var commit = ""
    /// Empty until the commit has been fetched.
    public var author = ""
    /// The first line of the commit's message; empty until the commit has been fetched.
    public var subject = ""
    /// When it began, or ended if it has.
    public var time = Timestamp.zero
    /// Nil while it runs, and after a success.
    public var fault: SourceFault?
    /// The runs for this commit, each counted before it begins.
    public var runs: UInt64 = 0
    /// The earliest time of the next run after a fault; nil if there is none.
    public var retryAt: Timestamp?
    /// The value of ``StackSource/deployRequests`` that it serves.
    public var request: UInt64 = 0
    /// Random, of the push or run. Only its owner stores the outcome.
    public var runID = ""
    /// The time after which a push that has not renewed it counts as interrupted.
    public var leaseEnd: Timestamp?
    /// The host name of the manager that runs it, or the user who pushes.
    public var runner = ""
    /// The stack's revision after a success.
    public var revision: UInt64?
    /// The URLs at which the stack answers after a success.
    public var addresses: [String] = []
    public var warnings: [String] = []
    /// The user who has approved the commit after it was held; empty if none has.
    public var approvedBy = ""
    /// Set on the deployed commit only.
    public var inputs: DeployedInputs?

    public init() {}
}

extension SourceDeployment: StructMessage {
    public static let blank = SourceDeployment()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "commit", &commit)
        try coder.field(2, "author", &author)
        try coder.field(3, "subject", &subject)
        try coder.field(4, "time", &time)
        try coder.field(5, "fault", &fault)
        try coder.field(6, "runs", &runs)
        try coder.field(7, "retry_at", &retryAt)
        try coder.field(8, "request", &request)
        try coder.field(9, "run_id", &runID)
        try coder.field(10, "lease_end", &leaseEnd)
        try coder.field(11, "runner", &runner)
        try coder.field(12, "revision", &revision)
        try coder.list(13, "addresses", &addresses)
        try coder.list(14, "warnings", &warnings)
        try coder.field(15, "approved_by", &approvedBy)
        try coder.field(16, "inputs", &inputs)
    }
}

/// The facts of the deployed commit with which the next one is compared. Viewers never get them.
public struct DeployedInputs: Hashable, Sendable {
    /// Digest of all that the commit asks of the stack; empty if the next commit is deployed in any case.
    public var digest = ""
    /// The variables that are known to be unset, so that they hold no commit.
    public var unsetVariables: [String] = []

    public init() {}
}

extension DeployedInputs: StructMessage {
    public static let blank = DeployedInputs()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.list(2, "unset_variables", &unsetVariables)
    }
}

/// Why a stack does not run the head of its branch.
public struct SourceFault: Hashable, Sendable {
    /// The name of a ``SourceCause``.
    public var statedCause: Cause
    public var message: String
    public var since: Timestamp

    public init(_ cause: SourceCause, _ message: String, since: Timestamp) {
        statedCause = Cause(cause)
        self.message = message
        self.since = since
    }

    public var cause: SourceCause { statedCause.kind(SourceCause.self) }
}

extension SourceFault: StructMessage {
    public static let blank: SourceFault = {
        var fault = SourceFault(.other, "", since: .zero)
        fault.statedCause = .blank
        return fault
    }()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "cause", &statedCause)
        try coder.field(2, "message", &message)
        try coder.field(3, "since", &since)
    }
}

/// The causes of a ``SourceFault``. The raw values are stored and are part of the API.
public enum SourceCause: String, CauseKind {
    case serverUnreachable = "server-unreachable"
    case serverSlow = "server-slow"
    /// The server refuses the deploy key or the token.
    case accessRefused = "access-refused"
    /// The server's SSH key or TLS certificate is not the trusted one.
    case serverUntrusted = "server-untrusted"
    case repositoryMissing = "repository-missing"
    case branchMissing = "branch-missing"
    /// The manager lacks a program, or cannot start it.
    case cannotRun = "cannot-run"

    /// The commit does not load, build or start. It is not tried again.
    case commitFailed = "commit-failed"
    /// An image of the commit is not pushed yet.
    case imageMissing = "image-missing"
    /// The deployment ended without an outcome, as when its manager stopped.
    case interrupted
    /// The commit would lose something by accident, and waits for `stack approve`. Nothing has changed.
    case held

    case pausedByUser = "paused-by-user"
    case rolledBack = "rolled-back"
    case other
}

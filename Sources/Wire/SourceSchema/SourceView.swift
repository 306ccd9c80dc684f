// swift-format-ignore-file: AlwaysUseLowerCamelCase

/// A stack's source and state: the answer of `GET /stacks/{name}/source`, and an element of `GET /sources`.
public struct SourceView: Codable, Hashable, Sendable {
    public enum Origin: String, Codable, Sendable {
        case followed, preview, pushed
    }

    public enum Phase: String, Codable, Sendable {
        /// No commit has been seen yet, or a deployment is asked for.
        case pending
        case deploying
        case deployed
        /// The last commit is deployed, and the stack has been changed by hand since.
        case drifted
        /// The deployment will be tried again.
        case waiting
        /// The deployment will not be tried again.
        case failed
        /// The commit waits for `stack approve`. Clients that do not ask with `held=1` get `failed`, because those
        /// before 0.6.0 refuse an unknown state.
        case held
        /// The repository or the branch cannot be read.
        case unreachable
        case paused
        /// A preview that is being removed.
        case ending
    }

    public struct Deployment: Codable, Hashable, Sendable {
        public var Commit: String
        public var Author: String
        public var Subject: String
        /// RFC 3339.
        public var Time: String
        /// The manager that ran it, or the user who pushed.
        public var By: String
        /// The stack's revision after a success.
        public var Revision: UInt64?
        public var Addresses: [String] = []
        public var Runs: UInt64 = 0
        /// RFC 3339.
        public var RetryAt: String?
        /// Nil if there are none. Viewers get only their number, because warnings quote the files.
        public var Warnings: [String]?
        public var WarningCount: Int?
        /// The user who has approved the commit after it was held.
        public var ApprovedBy: String?

        public init(Commit: String, Author: String, Subject: String, Time: String, By: String) {
            self.Commit = Commit
            self.Author = Author
            self.Subject = Subject
            self.Time = Time
            self.By = By
        }
    }

    public var Stack: String
    public var Kind: Origin
    /// Nil for a pushed stack.
    public var URL: String?
    public var Branch: String
    public var PreviewOf: String?
    public var Host: String?
    public var State: Phase
    /// A `SourceCause`, for programs.
    public var Cause: String?
    /// The reason for the state, for people; may have several lines.
    public var Why: String?
    /// The commit that was last deployed. It runs, unless there is a `Restored` one.
    public var Deployed: Deployment?
    /// The earlier commit to which a user has rolled the stack back. Its `Commit` is empty if it is not known.
    public var Restored: Deployment?
    /// The commit that is being deployed, waits or has failed.
    public var Attempt: Deployment?
    /// True after a sync or a webhook, until the state is that of the commit that its poll finds.
    public var AwaitsPoll: Bool?
    /// Successful deployments, newest first. Not in lists.
    public var History: [Deployment]?
    /// The services that differ from the deployed commit, sorted.
    public var Drift: [String] = []
    /// Why matching branches have no preview.
    public var SkippedPreviews: [String] = []
    /// The public half of the deploy key.
    public var DeployKey: String?
    /// Only for administrators, and not in lists. It has no token.
    public var Settings: SourceSettings?
    /// The user name of the stored token; empty if there is no token. Sent with ``Settings``.
    public var TokenUser: String?
    /// The path of the webhook. Only for administrators, and not in lists.
    public var Webhook: String?

    public init(Stack: String, Kind: Origin, Branch: String, State: Phase) {
        self.Stack = Stack
        self.Kind = Kind
        self.Branch = Branch
        self.State = State
    }
}

/// The body of `PUT /stacks/{name}/source`. It replaces all settings. Credentials and known hosts that it omits are
/// kept while the URL stays the same.
public struct SourceSettings: Codable, Hashable, Sendable {
    public static let usualBranch = "main"
    public static let usualUsername = "git"

    public var URL: String
    public var Branch: String
    public var Files: [String]?
    /// The year for files without `x-swarm-edition`. It is kept if it is omitted, and an empty one removes it.
    public var Edition: String?
    public var Variables: [String: String]?
    public var Host: String?
    /// In Go's notation, such as `5m`.
    public var Interval: String?
    /// For HTTP's basic authentication, with ``Token`` or the stored one.
    public var Username: String?
    /// An empty one removes the stored token.
    public var Token: String?
    /// Lines of `known_hosts`. If empty, the next poll stores the keys that it meets.
    public var KnownHosts: String?
    /// PEM.
    public var Authorities: String?
    public var Notify: String?
    public var Previews: [String]?
    public var PreviewDomain: String?
    public var PreviewLimit: UInt64?
    /// This and ``PreviewSecrets`` are kept if they are omitted.
    public var PreviewVariables: [String: String]?
    public var PreviewSecrets: [String]?
    /// Replaces the deploy key and the webhook's secret.
    public var Rotate: Bool?

    public init(URL: String, Branch: String) {
        self.URL = URL
        self.Branch = Branch
    }
}

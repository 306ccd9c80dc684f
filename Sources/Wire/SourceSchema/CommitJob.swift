// swift-format-ignore-file: AlwaysUseLowerCamelCase

import ClusterModel

/// The standard input of `swarmctl deploy-commit`. The daemon passes the repository's credentials in git's variables.
public struct CommitJob: Codable, Hashable, Sendable {
    /// The node label that makes a manager poll, build and deploy in place of the leader.
    public static let builderLabel = OwnLabel.gitBuilder.name

    public struct PreviewPlace: Codable, Hashable, Sendable {
        /// The name of the production stack.
        public var Of: String
        public var Host: String
        /// The external secrets that the preview gets.
        public var Secrets: [String]?

        public init(Of: String, Host: String) {
            self.Of = Of
            self.Host = Host
        }
    }

    public var Stack: String
    public var URL: String
    public var Branch: String
    /// The head that the daemon saw. The branch may have moved since.
    public var Commit: String
    /// Compose files, relative to the repository's root; nil for the usual names, or else the Dockerfile.
    public var Files: [String]?
    public var Edition: String?
    /// Values for the variables of the compose files.
    public var Variables: [String: String]?
    /// The host name of a repository that has only a Dockerfile.
    public var Host: String?
    public var Preview: PreviewPlace?
    /// The revision to return to after a failure; 0 if the stack did not exist.
    public var ReturnTo: UInt64?
    /// No commit is held without it.
    public var Baseline: CommitBaseline?
    /// The run's id, which its deployment gets.
    public var ID: String?
    /// Whether services with data take their newest images too, as a registry's webhook and `git sync --deploy` ask.
    public var TakesNewestImages: Bool?

    public init(Stack: String, URL: String, Branch: String, Commit: String) {
        self.Stack = Stack
        self.URL = URL
        self.Branch = Branch
        self.Commit = Commit
    }
}

/// The facts by which a commit is held, or found to change nothing.
public struct CommitBaseline: Codable, Hashable, Sendable {
    /// The stack's revision after the deployed commit; nil if no commit has been deployed.
    public var Revision: UInt64?
    /// The deployed commit's ``CommitReport/Digest``; nil if this one is deployed in any case.
    public var Digest: String?
    /// The deployed commit's ``CommitReport/UnsetVariables``; nil if they are not known.
    public var UnsetVariables: [String]?
    /// The commit that is deployed even if it loses something.
    public var Approved: String?

    public init() {}
}

/// The outcome of deploying a commit: the last line of the standard output of `swarmctl deploy-commit`.
public struct CommitReport: Codable, Hashable, Sendable {
    public enum Result: String, Codable, Sendable {
        case deployed
        /// The commit is at fault, and the stack has been rolled back.
        case failed
        /// An image is not pushed yet. Nothing has changed.
        case waiting
        /// The commit could not be fetched. Nothing has changed.
        case unreachable
        /// The daemon or the leader went away. The stack may be deployed in part.
        case interrupted
        /// The commit would lose something by accident. Nothing of it is deployed.
        case held
    }

    public var Outcome: Result
    public var Commit: String?
    public var Author: String?
    public var Subject: String?
    /// Why it was not deployed, with the last lines of a failed task.
    public var Message: String
    /// The `DeploymentCause` of a failure.
    public var Cause: String?
    public var Revision: UInt64?
    public var Addresses: [String]
    /// The warnings that a push would have shown to its user, such as an unset variable.
    public var Warnings: [String]?
    /// Digest of all that the commit asks of the stack; nil if its files alone do not decide that.
    public var Digest: String?
    /// Each use of a variable that is not set.
    public var UnsetVariables: [String]?
    /// Whether the commit counts as deployed because it asks for the same as the one before it.
    public var IsUnchanged: Bool?

    public init(
        Outcome: Result, Commit: String? = nil, Author: String? = nil, Subject: String? = nil, Message: String = "",
        Revision: UInt64? = nil, Addresses: [String] = []
    ) {
        self.Outcome = Outcome
        self.Commit = Commit
        self.Author = Author
        self.Subject = Subject
        self.Message = Message
        self.Revision = Revision
        self.Addresses = Addresses
    }
}

/// The body of `POST /stacks/{name}/source/push`. Without a report it takes or renews the stack's lease.
public struct PushUpdate: Codable, Hashable, Sendable {
    public static let leaseDuration = Duration.seconds(30)

    /// Random, and the same in all updates of one push.
    public var ID: String
    public var Branch: String
    public var Commit: String
    public var Author: String
    public var Subject: String
    public var Report: CommitReport?
    /// Set once the push has the lease. It is then refused if another push has taken over.
    public var HasLease: Bool?

    public init(
        ID: String, Branch: String, Commit: String, Author: String, Subject: String, Report: CommitReport? = nil
    ) {
        self.ID = ID
        self.Branch = Branch
        self.Commit = Commit
        self.Author = Author
        self.Subject = Subject
        self.Report = Report
    }
}

public struct PushAnswer: Codable, Hashable, Sendable {
    public var DeployedCommit: String?
    /// The revision to return to after a failure: the one before this push, or before an unfinished earlier one.
    public var ReturnTo: UInt64?
    public var Baseline: CommitBaseline?

    public init(DeployedCommit: String? = nil, ReturnTo: UInt64? = nil) {
        self.DeployedCommit = DeployedCommit
        self.ReturnTo = ReturnTo
    }
}

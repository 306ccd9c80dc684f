public import Primitives

public enum DeploymentTag: Sendable {}
public typealias DeploymentID = Identifier<DeploymentTag>

/// Why a deployment has failed.
public enum DeploymentCause: String, CauseKind {
    /// The files, a build or a request was refused.
    case refused
    /// Tasks or a hook have failed.
    case tasksFailed = "tasks-failed"
    case timedOut = "timed-out"
    case cancelled
    /// Another deployment or command has taken over its services.
    case superseded
    /// Its client has vanished before it submitted a plan.
    case abandoned
    case other
}

/// One deployment of a stack, from its submission until it leaves the stack's history.
///
/// The client reports the phase, steps and texts, except while the leader executes its plan. The managers keep ``turn``,
/// ``returnTo`` and ``changes``, which decide what may be written and what is undone.
public struct StoredDeployment: Hashable, Sendable {
    public enum Phase: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// Checks and builds, which change nothing in the stack.
        case preparing
        case applying
        /// All services are written.
        case watching
        case rollingBack
        case succeeded
        case failed
    }

    /// The right to write the stack's services, which one deployment has at a time.
    public enum Turn: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case released, queued, held
    }

    public enum Client: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case attached
        /// The leader misses its renewals. It may still return.
        case silent
        /// The leader ends the deployment, and the client's reports are ignored.
        case detached
    }

    public struct Step: Hashable, Sendable {
        public enum Kind: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
            case build, network, secret, config, hook, service, removal, watch, rollback
        }

        public enum State: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
            case pending, running, done, unchanged, failed
        }

        public var kind: Kind
        /// The name of the object or image; for a hook, that of its service.
        public var subject: String
        public var state = State.pending
        /// Counted from the deployment's creation.
        public var began: Duration?
        public var ended: Duration?

        public init(_ kind: Kind, _ subject: String = "") { (self.kind, self.subject) = (kind, subject) }
    }

    /// A service as the deployment has left it.
    public struct ServiceChange: Hashable, Sendable {
        public var name: String
        /// The ``ServiceSpec/fingerprint``; nil if the service was removed.
        public var fingerprint: UInt64?
        public var replicas: UInt64?
        /// The fingerprint of the spec that the deployment has replaced. A user may have set that after the return point.
        public var replaced: UInt64?

        /// - Parameter spec: nil for a removal.
        public init(_ name: String, to spec: ServiceSpec?) {
            (self.name, fingerprint) = (name, spec?.fingerprint)
            if case .replicated(let count)? = spec?.mode { replicas = count }
        }

        /// Whether nobody has changed the service since, except for scaling it.
        public func holds(for present: ServiceSpec?) -> Bool { present?.fingerprint == fingerprint }
    }

    public var id: DeploymentID
    /// `specVersion` is the Raft index of the submission, and orders the deployments.
    public var meta = Meta()
    public var stack: String
    public var author: Author
    /// The stored user whose present rights apply to what the leader does for the deployment.
    public var user: UserID?
    /// Applies without ``user``. If false, the author may deploy only this stack.
    public var isOfAdministrator = false
    public var commitAuthor = ""
    public var commitSubject = ""
    public var rollsBack = false
    /// How long the services may take once all are written; nil for no limit.
    public var timeout: Duration?
    public var phase = Phase.preparing
    /// When the phase began.
    public var since = Timestamp.zero
    public var turn = Turn.released
    public var client = Client.attached
    /// The number of the client's last report.
    public var renewals: UInt64 = 0
    /// The stack's revision before the first of ``changes``.
    public var returnTo: UInt64?
    /// Sorted by name.
    public var changes: [ServiceChange] = []
    public var steps: [Step] = []
    /// A ``DeploymentCause``.
    public var cause: Cause?
    public var isRolledBack = false
    // The texts may quote settings and the output of tasks, so viewers get none of them.
    public var message = ""
    public var warnings: [String] = []
    public var log: [String] = []
    /// Whether its whole plan was stored. The plan is deleted once nothing can execute or retry it.
    public var hasPlan = false
    /// The execution of the plan so far. Dropped when a client that has read them all leaves.
    public var events: [DeploymentEvent] = []
    /// The failed deployment whose plan it executes again.
    public var retries: DeploymentID?
    public var isOfImageUpdate = false
    /// The new image of an update, for messages.
    public var image = ""
    /// The files that came with its plan.
    public var files: FilesReference?

    public init(id: DeploymentID, stack: String, author: Author) {
        (self.id, self.stack, self.author) = (id, stack, author)
    }

    public var isFinished: Bool { phase == .succeeded || phase == .failed }
    /// Whether it only takes back an image that has failed its probation. It then has no plan.
    public var endsProbation: Bool { isOfImageUpdate && !hasPlan }
    public var isOfCommit: Bool { !author.commit.isEmpty }

    /// Whether it has begun to change the stack, and now neither writes nor runs a hook.
    public var onlyWaitsForTasks: Bool { !isFinished && phase != .preparing && turn == .released }

    public mutating func enter(_ next: Phase, now: Timestamp) {
        if phase != next { (phase, since) = (next, now) }
    }

    /// Cuts the texts and lists that a client reports to ``DeploymentLimits``.
    public mutating func clip() {
        func fitting(_ lines: [String], into bytes: Int) -> [String] {
            var room = bytes
            return lines.map { $0.clipped(to: DeploymentLimits.lineBytes) }.prefix { line in
                room -= line.utf8.count + DeploymentLimits.lineOverheadBytes
                return room >= 0
            }
        }
        author.commit = author.commit.clipped(to: DeploymentLimits.nameBytes)
        commitAuthor = commitAuthor.clipped(to: DeploymentLimits.subjectBytes)
        commitSubject = commitSubject.clipped(to: DeploymentLimits.subjectBytes)
        message = message.clipped(to: DeploymentLimits.messageBytes)
        warnings = fitting(warnings, into: DeploymentLimits.warningBytes)
        log = fitting(log.reversed(), into: DeploymentLimits.logBytes).reversed()
        steps.removeLast(max(0, steps.count - DeploymentLimits.steps))
        for index in steps.indices {
            steps[index].subject = steps[index].subject.clipped(to: DeploymentLimits.nameBytes)
        }
    }

    /// - Parameter cause: nil for a success.
    public mutating func finish(_ cause: DeploymentCause?, _ message: String = "", now: Timestamp) {
        enter(cause == nil ? .succeeded : .failed, now: now)
        (self.cause, self.message, turn) = (cause.map { Cause($0) }, message, .released)
        for index in steps.indices where steps[index].state == .running {
            steps[index].state = cause == nil || steps[index].kind == .rollback && isRolledBack ? .done : .failed
            steps[index].ended = max(steps[index].began ?? .zero, now - meta.createdAt)
        }
    }
}

/// The limits of deployments and their records.
public enum DeploymentLimits {
    /// How often a client renews its deployment.
    public static let renewalInterval = Duration.seconds(2)
    /// A client that is silent for so long loses the turn.
    public static let turnTimeout = Duration.seconds(10)
    /// The leader ends the deployment of a client that is silent for so long. A client waits as long for its daemon.
    public static let clientTimeout = Duration.seconds(30)
    /// The longest time for which the leader watches services, also if the deployment has no timeout.
    public static let watchTimeout = Duration.seconds(24 * 3600)
    /// The least time for which the services of a rollback are awaited.
    public static let rollbackTimeout = Duration.seconds(300)
    /// How often the leader looks at unfinished deployments, and at the history.
    public static let reviewInterval = Duration.seconds(1)
    public static let historyInterval = Duration.seconds(3600)
    /// How often the leader looks at a plan that waits.
    public static let executionInterval = Duration.milliseconds(100)
    /// After so many transactions in a row, an execution pauses for one interval, so that a cancellation gets through.
    public static let transactionsPerBurst = 25
    /// Added to either interval for each task that a look reads, which keeps the cost per second bounded.
    public static let intervalPerTask = Duration.microseconds(500)

    public static let unfinishedPerAuthor = 200
    /// The finished deployments that are kept.
    public static let historyPerStack = 10
    public static let history = 1000
    /// How long failed deployments of a stack without services are kept.
    public static let orphanRetention = Duration.seconds(24 * 3600)

    public static let steps = 1000
    public static let changedServices = 2000
    public static let plannedServices = 2000
    public static let plannedObjects = 5000
    public static let planRequestBytes = 16 << 20
    /// For each list of names or texts in a plan.
    public static let planListBytes = 32 << 10
    /// For all stored plans of a stack.
    public static let planBytesPerStack = 32 << 20
    /// For the hooks and conditions of one revision.
    public static let procedureBytes = 128 << 10
    /// For the kept files of one revision, and for all those of a deployer's stacks. A deployment beyond them keeps none.
    public static let keptFileBytes = 1 << 20
    public static let keptFileBytesPerDeployer = 64 << 20
    public static let nameBytes = 128
    public static let subjectBytes = 256
    public static let messageBytes = 8192
    public static let lineBytes = 1024
    /// Counted for each line, so that empty ones fill the room too.
    public static let lineOverheadBytes = 16
    /// A record keeps the first warnings, and the last lines of the log.
    public static let warningBytes = 16384
    public static let logBytes = 16384
}

extension ServiceSpec {
    /// The label of a hook's temporary job. Its value is the name of the service that the job runs for.
    public static let hookLabel = OwnLabel.hook.name

    public var isHook: Bool { labels[ServiceSpec.hookLabel] != nil }

    public static func nameOfHook(for service: String) -> String {
        let suffix = "_pre-deploy"
        return String(service.prefix(ModelLimits.serviceNameCharacters - suffix.utf8.count)) + suffix
    }

    /// A hash (FNV-1a) of all that makes a revision, except for the number of replicas. It is stored, so the computation
    /// must not change.
    public var fingerprint: UInt64 {
        var spec = revised
        if case .replicated = spec.mode { spec.mode = .replicated(1) }
        return spec.serialized().reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}

extension StoredDeployment: StructMessage {
    public static let blank = StoredDeployment(id: DeploymentID(value: 0), stack: "", author: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "stack", &stack)
        try coder.field(4, "author", &author)
        try coder.field(5, "user", &user)
        try coder.field(6, "is_of_administrator", &isOfAdministrator)
        try coder.field(7, "commit_author", &commitAuthor)
        try coder.field(8, "commit_subject", &commitSubject)
        try coder.field(9, "rolls_back", &rollsBack)
        try coder.field(10, "timeout", &timeout)
        try coder.field(11, "phase", &phase)
        try coder.field(12, "since", &since)
        try coder.field(13, "turn", &turn)
        try coder.field(14, "client", &client)
        try coder.field(15, "renewals", &renewals)
        try coder.field(16, "return_to", &returnTo)
        try coder.list(17, "changes", &changes)
        try coder.list(18, "steps", &steps)
        try coder.field(19, "cause", &cause)
        try coder.field(20, "is_rolled_back", &isRolledBack)
        try coder.field(21, "message", &message)
        try coder.list(22, "warnings", &warnings)
        try coder.list(23, "log", &log)
        try coder.field(24, "has_plan", &hasPlan)
        try coder.list(25, "events", &events)
        try coder.field(26, "retries", &retries)
        try coder.field(27, "files", &files)
        try coder.field(210, "is_of_image_update", &isOfImageUpdate)
        try coder.field(211, "image", &image)
    }
}

extension StoredDeployment.Step: StructMessage {
    public static let blank = StoredDeployment.Step(.build)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind)
        try coder.field(2, "subject", &subject)
        try coder.field(3, "state", &state)
        try coder.field(4, "began", &began)
        try coder.field(5, "ended", &ended)
    }
}

extension StoredDeployment.ServiceChange: StructMessage {
    public static let blank = StoredDeployment.ServiceChange("", to: nil)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.fixed(2, "fingerprint", &fingerprint)
        try coder.field(3, "replicas", &replicas)
        try coder.fixed(4, "replaced", &replaced)
    }
}

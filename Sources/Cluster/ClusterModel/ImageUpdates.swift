public import Primitives

/// The regular check for newer images, its findings, and the updates that take them.
public struct ImageUpdates: Hashable, Sendable {
    /// The label of `x-auto-update`. Its value is a ``CronExpression`` in UTC.
    public static let label = OwnLabel.autoUpdate.name

    /// Zero if the check is off.
    public var checkInterval = Duration.zero
    public var nextCheck = Timestamp.zero
    public var checkedAt: Timestamp?
    /// The times of all schedules up to this one have got their runs.
    public var scheduledUntil = Timestamp.zero
    /// Only the services with a finding, sorted by name.
    public var images: [TrackedImage] = []
    /// The unfinished runs, oldest first.
    public var runs: [ImageUpdateRun] = []
    /// The highest ``ImageUpdateRun/number`` so far.
    public var lastRun: UInt64 = 0
    /// The deployed images that are on probation, each as its run was when the deployment succeeded. Oldest first.
    public var watched: [ImageUpdateRun] = []

    public init() {}
}

/// The last check of a service's image.
public struct TrackedImage: Hashable, Sendable {
    public enum Verdict: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case open
        /// The update has failed, or a user has cancelled it.
        case failed
        /// The service had this image, and was taken to another.
        case left
        /// The update was undone before any node had the image, so it is repeated.
        case untried
    }

    public var service: String
    /// The service's image at that time, with its digest. Another one voids ``digest`` and ``verdict``.
    public var image: String
    /// The tag's digest if it is not the running one; otherwise empty.
    public var digest = ""
    /// Oldest first.
    public var newerTags: [String] = []
    /// Why the registry gave no answer. It may name an account, so viewers do not get it.
    public var fault = ""
    /// The digests and tags among the above that the receivers of notifications were told of.
    public var announced: [String] = []
    /// The digest that ``verdict`` is about.
    public var judged = ""
    public var verdict = Verdict.open

    public init(service: String, image: String) { (self.service, self.image) = (service, image) }
}

/// Takes services of one stack to the present images of their tags, with one deployment for each image.
public struct ImageUpdateRun: Hashable, Sendable {
    public var number: UInt64 = 0
    public var stack: String
    /// The sorted names of the services that are left.
    public var services: [String]
    /// As in ``StoredDeployment``.
    public var author: Author
    public var user: UserID?
    public var isOfAdministrator = false
    public var since = Timestamp.zero
    /// The deployment under way, the services that it updates, and their new image with its digest.
    public var deployment: DeploymentID?
    public var updating: [String] = []
    public var image = ""
    /// The ID of a backup that was made for the deployment; empty if the stack has none.
    public var backup = ""
    /// Nil in a run that an earlier release has stored without one.
    public var probation: ImageProbation?

    public init(stack: String, services: [String], author: Author) {
        (self.stack, self.services, self.author) = (stack, services, author)
    }

    /// Otherwise a user has named the services.
    public var isScheduled: Bool { author == .automaticUpdate }
}

/// The evidence by which the leader judges a new image after its deployment has succeeded.
public struct ImageProbation: Hashable, Sendable {
    /// The names of the services whose former version was not crashing.
    public var steady: [String] = []
    /// Nil until the deployment has succeeded. The run's deployment is then the one that takes the image back, if any.
    public var since: Timestamp?
    /// The services as the deployment has left them.
    public var changes: [StoredDeployment.ServiceChange] = []
    /// The names of the tasks whose crashes count, with their IDs. The managers keep only the last few tasks.
    public var crashes: [String] = []
    /// Crashed tasks that do not count. A task's status does not say when a dependency began to listen again.
    public var excused: [String] = []
    /// Since when a service lacks a published or routed port of its former version.
    public var closedSince: Timestamp?

    public init() {}
}

extension Author {
    /// The author of the deployments of `x-auto-update`. No user can have this name.
    public static let automaticUpdate = Author(name: "(automatic update)")
}

extension ImageUpdates: StructMessage {
    public static let blank = ImageUpdates()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "check_interval", &checkInterval)
        try coder.field(2, "next_check", &nextCheck)
        try coder.field(3, "checked_at", &checkedAt)
        try coder.field(4, "scheduled_until", &scheduledUntil)
        try coder.list(5, "images", &images)
        try coder.list(6, "runs", &runs)
        try coder.field(7, "last_run", &lastRun)
        try coder.list(8, "watched", &watched)
    }
}

extension TrackedImage: StructMessage {
    public static let blank = TrackedImage(service: "", image: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "image", &image)
        try coder.field(3, "digest", &digest)
        try coder.list(4, "newer_tags", &newerTags)
        try coder.field(5, "fault", &fault)
        try coder.list(6, "announced", &announced)
        try coder.field(7, "judged", &judged)
        try coder.field(8, "verdict", &verdict)
    }
}

extension ImageUpdateRun: StructMessage {
    public static let blank = ImageUpdateRun(stack: "", services: [], author: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "number", &number)
        try coder.field(2, "stack", &stack)
        try coder.list(3, "services", &services)
        try coder.field(4, "author", &author)
        try coder.field(5, "user", &user)
        try coder.field(6, "is_of_administrator", &isOfAdministrator)
        try coder.field(7, "since", &since)
        try coder.field(8, "deployment", &deployment)
        try coder.list(9, "updating", &updating)
        try coder.field(10, "image", &image)
        try coder.field(11, "backup", &backup)
        try coder.field(12, "probation", &probation)
    }
}

extension ImageProbation: StructMessage {
    public static let blank = ImageProbation()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "steady", &steady)
        try coder.field(2, "since", &since)
        try coder.list(3, "changes", &changes)
        try coder.list(4, "crashes", &crashes)
        try coder.list(5, "excused", &excused)
        try coder.field(6, "closed_since", &closedSince)
    }
}

public import Primitives

public enum RevisionTag: Sendable {}
public typealias RevisionID = Identifier<RevisionTag>

/// A past spec of a service or stack, kept for inspection and rollback, a part of a deployment's plan, or kept files.
///
/// It refers to secrets, configs and networks by id, and holds none of their content.
public struct Revision: Hashable, Sendable {
    /// The service or stack that the revision belongs to.
    public enum Subject: Hashable, Sendable {
        case service(ServiceID)
        /// Identified by name, because a stack is not a stored object.
        case stack(String)
        /// A part of the deployment's ``Revision/plan``.
        case deployment(DeploymentID)
        /// The ``Revision/written`` files of this stack, or the reference to the ``Revision/files`` that it had when it
        /// was removed.
        case files(String)
    }

    public var id: RevisionID
    public var meta: Meta
    public var subject: Subject { deployment.map(Subject.deployment) ?? (filesOf.isEmpty ? history : .files(filesOf)) }
    /// A plan is in the history of no stack: the field numbers of the `oneof` leave no room for a third case.
    private var history: Subject
    private var deployment: DeploymentID?
    private var filesOf = ""
    /// Counts up from 1.
    public var number: UInt64
    /// When this revision took effect.
    public var since: Timestamp
    /// Sorted by name.
    public var services: [ServiceSpec]
    /// Sorted names of the stack's other services. They are unchanged in the next revision, which holds their specs.
    public var unchanged: [String]
    /// Sorted names of the services whose version in this revision has failed.
    public var failed: [String]
    /// Whether a deployment that was to end whole or be undone has left the stack like this, half way.
    public var isPartial = false
    /// Who made this revision; nil if unknown.
    public var author: Author?
    /// Those of a stack's services that have one, sorted by name.
    public var procedures: [ServiceProcedure] = []
    /// The plan's settings are in its first part.
    public var plan: DeploymentPlan?
    public var files: FilesReference?
    public var written: WrittenFiles?

    public init(
        id: RevisionID, meta: Meta = Meta(), subject: Subject, number: UInt64, since: Timestamp,
        services: [ServiceSpec], unchanged: [String] = [], failed: [String] = []
    ) {
        self.id = id
        self.meta = meta
        switch subject {
        case .deployment(let id): (history, deployment) = (.stack(""), id)
        case .files(let stack): (history, filesOf) = (.stack(""), stack)
        case .service, .stack: history = subject
        }
        self.number = number
        self.since = since
        self.services = services
        self.unchanged = unchanged
        self.failed = failed
    }
}

extension Revision: StructMessage {
    public static let blank = Revision(
        id: RevisionID(value: 0), subject: .stack(""), number: 0, since: .zero, services: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.choice(3...4, "subject", &history)
        try coder.field(5, "number", &number)
        try coder.field(6, "since", &since)
        try coder.list(7, "services", &services)
        try coder.list(8, "unchanged", &unchanged)
        try coder.list(9, "failed", &failed)
        try coder.field(10, "author", &author)
        try coder.list(11, "procedures", &procedures)
        try coder.field(12, "deployment", &deployment)
        try coder.field(13, "plan", &plan)
        try coder.field(14, "is_partial", &isPartial)
        try coder.field(15, "files", &files)
        try coder.field(16, "files_of", &filesOf)
        try coder.field(17, "written", &written)
    }
}

extension Revision.Subject: Choice {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .service(let id): coder.write(3, id)
        case .stack(let name): coder.write(4, name)
        case .deployment, .files: coder.write(4, "")
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 3: .service(try coder.next("service"))
        case 4: .stack(try coder.next("stack"))
        default: nil
        }
    }
}

extension ServiceSpec {
    /// Whether a rollback between the two specs would change nothing. Ignores forced updates, registry credentials, the
    /// lookup labels, and the replica count chosen by autoscaling.
    public func isSameRevision(as other: ServiceSpec) -> Bool { self == other || revised == other.revised }

    /// The label in which swarmctl records the folder that a stack is deployed from.
    public static let folderLabel = OwnLabel.folder.name

    /// The spec without the labels that only help commands to find or choose the service.
    public var withoutLookupLabels: ServiceSpec {
        var result = self
        result.labels[ServiceSpec.folderLabel] = nil
        result.labels[ServiceSpec.containerNameLabel] = nil
        result.labels[ServiceSpec.manualUpdatesLabel] = nil
        return result
    }

    var revised: ServiceSpec {
        var result = withoutLookupLabels
        result.task.forceUpdate = 0
        result.task.namesSlotsAfterNodes = false
        result.labels[ServiceSpec.relativeBindsLabel] = nil
        result.task.container.registryAuth = nil
        // For an autoscaled service, only whether there are any replicas counts.
        if isAutoscaled, case .replicated(let count) = mode { result.mode = .replicated(min(count, 1)) }
        return result
    }

    /// The service's stack; nil if none.
    public var stack: String? { labels[ClusterTask.stackLabel] }
}

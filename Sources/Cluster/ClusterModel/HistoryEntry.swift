public import Primitives

public enum HistoryTag: Sendable {}
public typealias HistoryID = Identifier<HistoryTag>

/// A problem that the leader has seen, or a deployment whose own record is gone. Only `status --since` reads it.
public struct HistoryEntry: Hashable, Sendable {
    public var id = HistoryID(value: 0)
    public var meta = Meta()
    /// `KIND/OBJECT`: a problem's id as in the API, or `deployment/ID`.
    public var subject = ""
    public var name = ""
    /// Empty outside of stacks.
    public var stack = ""
    /// `failure`, `warning` or `info`.
    public var severity = ""
    public var summary = ""
    /// The details may quote commands and settings, so viewers get the outlines in their place.
    public var details: [String] = []
    public var outlines: [String] = []
    /// The task that failed first.
    public var task: TaskID?
    /// The service's version in that task; 0 for a job.
    public var version: UInt64 = 0
    /// The last lines of that task, which viewers do not get.
    public var log: [String] = []
    /// The ``subject`` of the problem that explains this one.
    public var cause = ""
    public var began = Timestamp.zero
    public var ended: Timestamp?
    /// How often the problem has come back soon after its end.
    public var relapses: UInt64 = 0

    public init() {}

    public var kind: String { String(subject.prefix { $0 != "/" }) }
}

extension HistoryEntry: StructMessage {
    public static let blank = HistoryEntry()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "subject", &subject)
        try coder.field(4, "name", &name)
        try coder.field(5, "stack", &stack)
        try coder.field(6, "severity", &severity)
        try coder.field(7, "summary", &summary)
        try coder.list(8, "details", &details)
        try coder.list(9, "outlines", &outlines)
        try coder.field(10, "task", &task)
        try coder.field(11, "version", &version)
        try coder.list(12, "log", &log)
        try coder.field(13, "cause", &cause)
        try coder.field(14, "began", &began)
        try coder.field(15, "ended", &ended)
        try coder.field(16, "relapses", &relapses)
    }
}

/// The limits of the history. `docs/cluster/monitoring.md` names them.
public enum HistoryLimits {
    public static let age = Duration.seconds(30 * 86_400)
    public static let entries = 1000
    public static let bytes = 2 << 20
    /// Problems that last. Together they stay below ``bytes``.
    public static let openEntries = 200
    public static let logLines = 10
    static let detailLines = 4
    static let lineBytes = 400
}

extension HistoryEntry {
    public static let deploymentKind = "deployment"

    /// The entry has the deployment's id.
    public init(_ deployment: StoredDeployment) {
        self.init()
        (id, subject) = (HistoryID(value: deployment.id.value), "\(Self.deploymentKind)/\(deployment.id)")
        (name, stack) = (deployment.stack, deployment.stack)
        (began, ended) = (deployment.meta.createdAt, deployment.isFinished ? deployment.since : nil)
        severity = deployment.phase == .failed ? "failure" : "info"
        var outcome = deployment.isFinished ? "has \(deployment.phase)" : "is under way"
        if let cause = deployment.cause { outcome += " (\(cause.name))" }
        if deployment.isRolledBack { outcome += ", and was rolled back" }
        let author = deployment.author
        summary = "The deployment of stack \(stack)\(author.name.isEmpty ? "" : " by \(author.name)") \(outcome)"
        if deployment.isOfCommit { outlines.append("commit \(author.commit.prefix(7)): \(deployment.commitSubject)") }
        if !deployment.image.isEmpty { outlines.append("image: \(deployment.image)") }
        let changed = deployment.changes.map(\.name).joined(separator: ", ")
        if !changed.isEmpty { outlines.append("changed: \(changed)") }
        // The message goes on with the last lines of a task, a hook or a build.
        let message = deployment.message.split(whereSeparator: \.isNewline).map(String.init)
        (details, log) = (outlines + message.prefix(2), Array(message.dropFirst(2)))
        clip()
    }

    /// Cuts the texts to ``HistoryLimits``.
    public mutating func clip() {
        func cut(_ line: String) -> String {
            line.utf8.count > HistoryLimits.lineBytes ? line.clipped(to: HistoryLimits.lineBytes) + "…" : line
        }
        (name, summary) = (cut(name), cut(summary))
        details = details.prefix(HistoryLimits.detailLines).map(cut)
        outlines = outlines.prefix(HistoryLimits.detailLines).map(cut)
        log = log.suffix(HistoryLimits.logLines).map(cut)
    }
}

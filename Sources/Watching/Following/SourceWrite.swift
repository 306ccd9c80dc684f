public import ClusterModel
public import ClusterState
public import Primitives

/// A write of the ``Follower``. It is refused if the record has changed since the pass.
public enum SourceWrite: Hashable, Sendable {
    /// Where the number of the stack's present revision goes. The shell stores that revision first.
    public enum RevisionUse: Sendable {
        case returnPoint, outcome
    }

    case create(stack: String, StackSource)
    case update(StackRecord, RevisionUse?)
    /// Deletes a preview's record, and the names of its images.
    case delete(StackRecord)

    /// The stack whose present revision ``changes(revision:newID:in:)`` needs.
    public var stackToRemember: String? {
        if case .update(let record, .some) = self { record.name } else { nil }
    }

    public func changes(revision: UInt64?, newID: StackID, in tables: ClusterTables) -> [Change] {
        switch self {
        case .create(let name, let source):
            var record = StackRecord(id: newID, name: name)
            record.source = source
            return [.create(.stack(record))]
        case .update(var record, let use):
            if use == .returnPoint { record.source?.returnRevision = revision }
            if use == .outcome { record.source?.history[0].revision = revision }
            return [.update(.stack(record), bySpec: false)]
        case .delete(let record):
            let deletion = Change.delete(.stack(record.id), version: record.meta.version)
            guard var cluster = tables.cluster else { return [deletion] }
            let count = cluster.images.count
            cluster.images.removeAll { $0.repository.hasPrefix(record.name.lowercased() + "/") }
            return cluster.images.count == count ? [deletion] : [deletion, .update(.cluster(cluster), bySpec: false)]
        }
    }
}

/// The JSON that is posted to a stack's notice address. Slack and Mattermost show `text`, and Discord `content`.
public struct FailureNotice: Codable, Hashable, Sendable {
    public var stack: String
    public var branch: String
    /// Nil if the repository cannot be read.
    public var commit: String?
    public var author: String?
    public var cause: String
    public var time: String
    public var text: String
    public var content: String

    private static let contentBytes = 2000

    init(_ fault: SourceFault, of followed: FollowedStack) {
        let attempt = followed.source.attempt.flatMap { $0.fault == fault ? $0 : nil }
        (stack, branch) = (followed.name, followed.source.branch)
        (commit, author) = (attempt?.commit, attempt?.author)
        (cause, time) = (fault.statedCause.name, fault.since.rfc3339)
        let what = attempt.map { "commit \($0.commit.prefix(7)) of \(followed.source.branch) is not deployed: " } ?? ""
        text = "Stack \(followed.name): \(what)\(fault.message)"
        content = text.clipped(to: FailureNotice.contentBytes)
    }
}

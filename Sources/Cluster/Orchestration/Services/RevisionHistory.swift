public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The revisions of a service's or stack's specs. Pure; used for updates and rollbacks.
///
/// The last ``OrchestrationLimits/revisions`` are kept. A stack's revision stores only what differs from the next one.
public struct RevisionHistory: Sendable {
    public struct Entry: Hashable, Sendable {
        public var number: UInt64
        /// When this revision took effect.
        public var since: Timestamp
        /// Ordered by name.
        public var services: [ServiceSpec]
        /// Names of the services whose version has failed; see ``VersionOutcome``.
        public var failed: Set<String> = []
        /// See ``Revision/isPartial``.
        public var isPartial = false
        public var author: Author?
        /// Ordered by name.
        public var procedures: [ServiceProcedure] = []
        public var files: FilesReference?

        /// A stack's initial state, without services.
        public static let beginning = Entry(number: 0, since: .zero, services: [])

        /// Whether a rollback to this revision would leave the given specs unchanged.
        public func isSame(as others: [ServiceSpec]) -> Bool {
            services.count == others.count && zip(services, others).allSatisfy { $0.isSameRevision(as: $1) }
        }
    }

    public let subject: Revision.Subject
    /// Oldest first.
    public internal(set) var entries: [Entry] = []

    public init(of subject: Revision.Subject, in tables: ClusterTables) {
        self.subject = subject
        var next: [String: ServiceSpec] = [:]
        // Two revisions written concurrently may have the same number; the last one wins.
        for revision in tables.revisions(of: subject).reversed() where revision.number != entries.last?.number {
            let services = revision.services + revision.unchanged.compactMap { next[$0] }
            next = Dictionary(services.map { ($0.name, $0) }) { first, _ in first }
            entries.append(
                Entry(
                    number: revision.number, since: revision.since, services: services.sorted { $0.name < $1.name },
                    failed: Set(revision.failed), isPartial: revision.isPartial, author: revision.author,
                    procedures: revision.procedures, files: revision.files))
        }
        entries.reverse()
    }

    /// Appends a revision, unless the specs equal the latest one.
    ///
    /// - Parameter services: ordered by name.
    public mutating func note(_ services: [ServiceSpec], since: Timestamp, author: Author? = nil) {
        // An empty history needs no revision for an empty stack.
        if entries.last?.isSame(as: services) ?? services.isEmpty { return }
        var entry = Entry(number: (entries.last?.number ?? 0) + 1, since: since, services: services, author: author)
        entry.procedures = (entries.last?.procedures ?? []).filter { own in services.contains { $0.name == own.service }
        }
        entry.files = entries.last?.files
        if entry.files?.standing == .superseded { entry.files?.standing = .outdated }
        entries.append(entry)
        entries.removeFirst(max(0, entries.count - OrchestrationLimits.revisions))
    }

    /// Replaces the procedures of the named services in the newest revision. They make no revision of their own, because
    /// a rollback runs no hook.
    public mutating func keep(_ procedures: [ServiceProcedure]) {
        guard let last = entries.last else { return }
        entries[entries.count - 1].procedures = last.services.compactMap { spec in
            (procedures + last.procedures).first { $0.service == spec.name }
        }.filter { !$0.isEmpty }
    }

    /// Gives the newest revision the procedures of the one that a rollback has restored.
    public mutating func restoreProcedures(of target: Entry) {
        keep(target.procedures + target.services.map { ServiceProcedure(service: $0.name) })
    }

    /// Finds the revision to roll back to.
    ///
    /// - Throws: ``Failure`` `notFound` for an unknown number.
    public func target(_ number: UInt64, of subject: String) throws(Failure) -> Entry {
        if let found = entries.first(where: { $0.number == number }) { return found }
        if number == 0, entries.first.map({ $0.number == 1 }) ?? true { return .beginning }
        let known = entries.map { String($0.number) }.joined(separator: ", ")
        throw Failure(
            .notFound, "\(subject) has no revision \(number); its revisions: \(known.isEmpty ? "none" : known)")
    }

    /// Drops the revisions after `number`.
    public mutating func forget(after number: UInt64) { entries.removeAll { $0.number > number } }

    /// The changes that make the stored revisions match this history.
    ///
    /// - Parameter id: generates ids for new revisions.
    public func changes(in tables: ClusterTables, id: () -> RevisionID) -> [Change] {
        let revisions = tables.revisions(of: subject)
        var stored = Dictionary(revisions.map { ($0.number, $0) }) { _, last in last }
        let doubles = revisions.filter { stored[$0.number]?.id != $0.id }
        var changes: [Change] = []
        for (index, entry) in entries.enumerated() {
            let next = index + 1 < entries.count ? entries[index + 1].services : []
            let isUnchanged = { (spec: ServiceSpec) in
                next.contains { $0.name == spec.name && $0.isSameRevision(as: spec) }
            }
            let known = stored.removeValue(forKey: entry.number)
            var revision =
                known
                ?? Revision(id: id(), subject: subject, number: entry.number, since: entry.since, services: [])
            revision.services = entry.services.filter { !isUnchanged($0) }
            revision.unchanged = entry.services.filter(isUnchanged).map(\.name)
            revision.failed = entry.failed.sorted()
            (revision.author, revision.procedures) = (entry.author, entry.procedures)
            (revision.isPartial, revision.files) = (entry.isPartial, entry.files)
            if known == nil {
                changes.append(.create(.revision(revision)))
            } else if known != revision {
                changes.append(.update(.revision(revision), bySpec: false))
            }
        }
        return changes
            + (doubles + stored.values.sorted { $0.number < $1.number }).map {
                .delete(.revision($0.id), version: $0.meta.version)
            }
    }
}

extension RevisionHistory {
    /// The revision changes to store with a service update.
    public static func changes(
        from former: Service, to service: Service, in tables: ClusterTables, now: Timestamp, id: () -> RevisionID
    ) -> [Change] {
        guard !former.spec.isSameRevision(as: service.spec) else { return [] }
        var history = RevisionHistory(of: .service(service.id), in: tables)
        history.note(
            [former.spec], since: history.entries.isEmpty ? former.meta.createdAt : former.changedAt,
            author: former.author)
        history.note([service.spec], since: now)
        return history.changes(in: tables, id: id)
    }

    /// A service's history including its current spec, even if no revision is stored yet.
    public init(of service: Service, in tables: ClusterTables) {
        self.init(of: .service(service.id), in: tables)
        note(
            [service.spec], since: entries.isEmpty ? service.meta.createdAt : service.changedAt, author: service.author)
    }

    /// A stack's history including its current specs, even if no revision is stored yet.
    ///
    /// - Parameter isReplaced: whether a rollback is about to replace the current specs.
    public init(ofStack name: String, in tables: ClusterTables, now: Timestamp, isReplaced: Bool = false) {
        self.init(of: .stack(name), in: tables)
        let services = tables.lastingServices(ofStack: name)
        let outcomes = services.map {
            VersionOutcome(of: $0, in: tables, now: now, isReplaced: isReplaced)
        }
        let stored = entries.last ?? .beginning
        note(outcomes: outcomes, since: now, author: lastAuthor(among: services, of: name, in: tables))
        attributeFiles(after: stored, in: tables, stack: name)
        markPartial(by: tables.deployments(ofStack: name))
    }

    /// Who last made a stack's services differ from its newest revision. The client that stores the next revision may
    /// be another one, which is about to deploy.
    private func lastAuthor(among services: [Service], of stack: String, in tables: ClusterTables) -> Author? {
        let known = entries.last?.services ?? []
        let byName: [String: ServiceSpec] = Dictionary(known.map { ($0.name, $0) }) { first, _ in first }
        let changed = services.filter { byName[$0.spec.name]?.isSameRevision(as: $0.spec) != true }
        var last = changed.max { ($0.meta.specVersion, $0.id) < ($1.meta.specVersion, $1.id) }
            .map { (index: $0.meta.specVersion, author: $0.author) }
        let removed = Set(known.map(\.name)).subtracting(services.map(\.spec.name))
        guard !removed.isEmpty else { return last?.author }
        tables.audit.forEachUnordered { record in
            guard record.stack == stack, record.action == Self.removalAction, removed.contains(record.subject),
                record.meta.version > last?.index ?? 0
            else { return }
            last = (record.meta.version, record.author)
        }
        return last?.author
    }

    /// The action of the audit record that is the only trace of a removed service.
    private static let removalAction = "service remove"
}

extension ClusterTables {
    /// The services that a stack's revisions have: all except for the temporary jobs of hooks.
    public func lastingServices(ofStack name: String) -> [Service] {
        services(ofStack: name).filter { !$0.spec.isHook }
    }
}

extension Service {
    /// When the current spec took effect, if no revision records it: automatic and stack rollbacks create none. The
    /// service is also written as the rollback progresses, which is not a spec change.
    var changedAt: Timestamp {
        switch update?.state {
        case .rollbackStarted, .rollbackPaused, .rollbackCompleted: update?.startedAt ?? meta.updatedAt
        case .updating, .paused, .completed, nil: meta.updatedAt
        }
    }
}

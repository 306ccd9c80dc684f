import AccessSchema
import DockerSchema
import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient

/// A stack's past and its source, for the page. Pure.
struct DashboardHistory: Codable, Hashable {
    struct Revision: Codable, Hashable {
        var number: UInt64
        var since: String
        var author: String?
        var commit: String?
        /// The commit's subject and author, if the stack's source still remembers it.
        var subject: String?
        var committer: String?
        /// One line for each service that differs from the revision before.
        var changes: [String]
        /// The same with digests; empty if that is no different.
        var exactChanges: [String]
        /// The same for a rollback from the present to this revision.
        var rollback: [String]
        var failed: [String]
    }

    struct Deployment: Codable, Hashable {
        var view: DeploymentView
        /// As `stack status` words it.
        var state: String
    }

    /// The rollback that undoes a failed deployment.
    struct Undoing: Codable, Hashable {
        var revision: UInt64
        /// Set if a new image may have converted its data.
        var caution: String?
    }

    /// The audited actions of each preview and edit, which change nothing.
    private static let reads: Set<String> = ["stack files read", "stack env read"]

    /// Newest first.
    var revisions: [Revision]
    var source: SourceView?
    var previews: [SourceView]
    /// Newest first, and the ID of the running or last one, unless that has failed and the stack has changed since.
    var deployments: [Deployment] = []
    var presentDeployment: String?
    var undoing: Undoing?
    var maintenance: Docker.MaintenanceState?
    /// The URLs at which the front door serves the stack.
    var addresses: [String] = []
    /// One line for each service that differs from the deployed commit.
    var drift: [String]
    /// Rows of `swarmctl audit`, newest first.
    var activity: [[String: String]]

    /// - Parameters:
    ///   - revisions: newest first.
    ///   - networks: the names by ID.
    init(
        _ revisions: [AccessJSON.Revision], source: SourceView?, previews: [SourceView],
        activity: [AccessJSON.AuditEntry], networks: [String: String]
    ) {
        func lines(
            _ old: AccessJSON.Revision?, _ new: AccessJSON.Revision, text: (FieldChange) -> String? = ChangeWords.plain
        ) -> [String] {
            guard let old else { return [] }
            return RevisionListing.lines(from: old.plain, to: new.plain, network: { networks[$0] ?? $0 }, text: text)
        }
        let runs = [source?.Deployed, source?.Attempt].compactMap { $0 } + (source?.History ?? [])
        self.revisions = revisions.enumerated().map { index, revision in
            let before = revisions.dropFirst(index + 1).first
            let (changes, exact) = (lines(before, revision), lines(before, revision, text: ChangeWords.exact))
            let run = runs.first { $0.Commit == revision.Commit }
            let rollback = lines(revisions.first, revision)
            return Revision(
                number: revision.Number, since: revision.Since, author: revision.Author, commit: revision.Commit,
                subject: run?.Subject, committer: run?.Author,
                changes: before != nil && exact.isEmpty ? [RevisionListing.noVisibleChange] : changes,
                exactChanges: exact == changes ? [] : exact,
                rollback: rollback.isEmpty ? lines(revisions.first, revision, text: ChangeWords.exact) : rollback,
                failed: revision.Failed ?? (revision.Partial == true ? ["deployed in part"] : []))
        }
        let deployed = revisions.first { $0.Number == source?.Deployed?.Revision }
        let differences = revisions.first.map { lines(deployed, $0) } ?? []
        // The deployed revision may be gone, and a viewer does not see all fields.
        drift = source.map { $0.Drift.isEmpty || differences.isEmpty ? $0.Drift : differences } ?? []
        self.source = source
        self.previews = previews
        let shown: [AccessJSON.AuditEntry] = activity.filter { !$0.Refusal.isEmpty || !Self.reads.contains($0.Action) }
        self.activity = shown.suffix(DashboardLimits.auditEntries).reversed().map { entry in
            var plain = entry
            plain.Detail = ChangeWords.plain(auditDetail: entry.Detail)
            var row = AuditListing.row(plain)
            if plain != entry { row["Digests"] = entry.Detail }
            return row
        }
    }

    /// - Parameters:
    ///   - views: newest first.
    ///   - revisions: newest first.
    mutating func add(deployments views: [DeploymentView], of revisions: [AccessJSON.Revision]) {
        if views.isEmpty { return }
        deployments = views.map { Deployment(view: $0, state: DeploymentText.state(of: $0)) }
        let present: DeploymentView = views.present
        presentDeployment = present.ID
        guard present.isFinished, present.Phase != "succeeded", !present.RolledBack, let newest = revisions.first
        else { return }
        if newest.Failed != nil || newest.Partial == true {
            undoing = revisions.dropFirst().first { $0.RollbackTarget == true }.map { Undoing(revision: $0.Number) }
        } else if let end = present.EndedAt.flatMap({ Timestamp(rfc3339: $0) }),
            let since = Timestamp(rfc3339: newest.Since), end < since
        {
            presentDeployment = nil
        }
    }
}

/// The actions on a whole stack, except for deploying it.
enum DashboardStackAction: Hashable {
    case rollBack(to: UInt64, allowsLoss: Bool = false)
    case pause, resume, retry
    case approve(commit: String), cancel(deployment: String), repeatPlan(deployment: String)
    case beginMaintenance(page: String?, allow: [String]?), endMaintenance
    case update(services: [String])
}

extension EngineClient {
    func sources() async throws -> [SourceView] {
        try await get(["sources"], SourceView.query)
    }

    func history(ofStack name: String) async throws -> DashboardHistory {
        let revisions = try await unlessMissing {
            try await get(["stacks", name, "revisions"], as: [AccessJSON.Revision].self)
        }
        let sources = try await sources()
        let log = try await auditLog([("stack", name), ("tail", "\(DashboardLimits.searchedAuditEntries)")])
        var source = sources.first { $0.Stack == name }
        if source != nil {
            let whole = try await unlessMissing { try await get(["stacks", name, "source"], as: SourceView.self) }
            // The rest has the webhook's secret, which the page does not need.
            source?.History = whole?.History
        }
        var history = DashboardHistory(
            revisions ?? [], source: source, previews: sources.filter { $0.PreviewOf == name },
            activity: log.Entries, networks: try await networkNames())
        let services = Set(revisions?.first?.Services.compactMap(\.Name) ?? [])
        history.addresses = try await addresses(ofServices: services)
        history.add(deployments: try await get(["stacks", name, "deployments"]), of: revisions ?? [])
        if let number = history.undoing?.revision {
            history.undoing?.caution = await caution(aboutReturning: name, to: number)
        }
        history.maintenance = try await maintenance(ofStack: name)
        return history
    }

    func identity() async throws -> AccessJSON.Identity { try await get(["whoami"]) }

    func unlessMissing<Value>(_ request: () async throws -> Value) async throws -> Value? {
        do { return try await request() } catch let failure as CommandFailure where failure.isMissing {
            return nil
        }
    }

    func perform(_ action: DashboardStackAction, onStack name: String) async throws {
        switch action {
        case .rollBack(let number, let allowsLoss):
            try await checkWriters(ofStack: name, returningTo: number, allowsLoss: allowsLoss, Waiting())
            _ = try await rollBackStack(name, to: number)
        case .pause: try await send("POST", ["stacks", name, "source", "pause"])
        case .resume: try await send("POST", ["stacks", name, "source", "resume"])
        case .retry: try await send("POST", ["stacks", name, "source", "sync"], [("deploy", "1")])
        case .approve(let commit): try await send("POST", ["stacks", name, "source", "approve"], [("commit", commit)])
        case .cancel(let id): try await send("POST", ["stacks", name, "deployments", id, "cancel"])
        case .repeatPlan(let id): try await send("POST", ["stacks", name, "deployments", id, "retry"])
        case .update(let services): _ = try await beginUpdate(ofStack: name, services: services)
        case .beginMaintenance(let page, let allow):
            try await beginMaintenance(ofStack: name, page: page, allow: allow)
            try await awaitEntryNodes()
        case .endMaintenance:
            try await endMaintenance(ofStack: name)
            try await awaitEntryNodes()
        }
    }
}

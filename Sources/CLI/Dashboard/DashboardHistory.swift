import AccessSchema
import ArgumentParser
import DockerSchema
import SourceSchema
import SwarmClient
import SwarmCommands

/// A stack's past and its source, for the page. Pure.
struct DashboardHistory: Codable, Hashable {
    struct Revision: Codable, Hashable {
        var number: UInt64
        var since: String
        var author: String?
        var commit: String?
        /// One line for each service that differs from the revision before.
        var changes: [String]
        /// The same for a rollback from the present to this revision.
        var rollback: [String]
        var failed: [String]
    }

    /// Newest first.
    var revisions: [Revision]
    var source: SourceView?
    var previews: [SourceView]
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
        func lines(_ old: AccessJSON.Revision?, _ new: AccessJSON.Revision) -> [String] {
            guard let old else { return [] }
            return RevisionListing.lines(from: old.plain, to: new.plain, network: { networks[$0] ?? $0 }) {
                // The page shows environments only on request, because they may hold passwords.
                $0.field.hasPrefix("environment.") && $0.new != nil
                    ? "\($0.field) \($0.old == nil ? "added" : "changed")" : $0.text
            }
        }
        self.revisions = revisions.enumerated().map { index, revision in
            Revision(
                number: revision.Number, since: revision.Since, author: revision.Author, commit: revision.Commit,
                changes: lines(revisions.dropFirst(index + 1).first, revision),
                rollback: lines(revisions.first, revision), failed: revision.Failed ?? [])
        }
        let deployed = revisions.first { $0.Number == source?.Deployed?.Revision }
        let differences = revisions.first.map { lines(deployed, $0) } ?? []
        // The deployed revision may be gone, and a viewer does not see all fields.
        drift = source.map { $0.Drift.isEmpty || differences.isEmpty ? $0.Drift : differences } ?? []
        self.source = source
        self.previews = previews
        self.activity = activity.reversed().map(AuditListing.row)
    }
}

/// The actions on a whole stack, except for deploying it.
enum DashboardStackAction: Hashable {
    case rollBack(to: UInt64)
    case remove, pause, resume
}

extension EngineClient {
    /// Empty if the daemon is too old to have any.
    func sources() async throws -> [SourceView] { try await unlessMissing { try await get(["sources"]) } ?? [] }

    func history(ofStack name: String) async throws -> DashboardHistory {
        let revisions = try await unlessMissing {
            try await get(["stacks", name, "revisions"], as: [AccessJSON.Revision].self)
        }
        let sources = try await sources()
        let log = try await unlessMissing {
            try await auditLog([("stack", name), ("tail", "\(DashboardLimits.auditEntries)")])
        }
        return DashboardHistory(
            revisions ?? [], source: sources.first { $0.Stack == name },
            previews: sources.filter { $0.PreviewOf == name }, activity: log?.Entries ?? [],
            networks: try await networkNames())
    }

    /// Daemons without roles make everybody an administrator.
    func identity() async throws -> AccessJSON.Identity {
        var administrator = AccessJSON.Identity()
        administrator.Admin = true
        return try await unlessMissing { try await get(["whoami"], as: AccessJSON.Identity.self) } ?? administrator
    }

    private func unlessMissing<Value>(_ request: () async throws -> Value) async throws -> Value? {
        do { return try await request() } catch let failure as CommandFailure where failure.httpStatus == 404 {
            return nil
        }
    }

    func perform(_ action: DashboardStackAction, onStack name: String) async throws {
        switch action {
        case .rollBack(let number):
            try await checkWriters(ofStack: name, returningTo: number, try WaitOptions.parse([]))
            _ = try await rollBackStack(name, to: number)
        case .remove:
            // A browser that stops waiting must not leave half a stack. The removal's waits have a timeout.
            try await Task { try await StackRemove.parse(["--quiet", "--", name]).run(self) }.value
        case .pause: try await send("POST", ["stacks", name, "source", "pause"])
        case .resume: try await send("POST", ["stacks", name, "source", "resume"])
        }
    }
}

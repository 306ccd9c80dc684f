package import AccessSchema
import StackClient
package import SwarmClient

package enum AuditListing {
    package static func row(_ entry: AccessJSON.AuditEntry) -> [String: String] {
        let parts = [
            entry.Refusal.isEmpty ? "" : "refused: \(entry.Refusal)", entry.Detail,
            entry.Commit.isEmpty ? "" : "commit \(RevisionListing.short(entry.Commit))",
            entry.Repetitions == 0 ? "" : "and \(entry.Repetitions) more",
        ]
        return [
            "ID": entry.ID, "Time": entry.Time, "When": entry.Time.prefix("0000-00-00T00:00:00".count) + "Z",
            "User": entry.User, "Commit": entry.Commit, "Origin": entry.Origin, "Node": entry.Node,
            "Action": entry.Action, "Subject": entry.Subject, "Stack": entry.Stack, "Detail": entry.Detail,
            "Refusal": entry.Refusal, "Repetitions": String(entry.Repetitions),
            "Summary": parts.filter { !$0.isEmpty }.joined(separator: "; "),
        ]
    }
}

extension EngineClient {
    package func auditLog(_ query: [(String, String)]) async throws -> AccessJSON.AuditLog {
        try await get(["audit"], query)
    }
}

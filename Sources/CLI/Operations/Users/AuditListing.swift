package import AccessSchema
import StackClient
package import SwarmClient

package enum AuditListing {
    package static func row(_ entry: AccessJSON.AuditEntry) -> [String: String] {
        // The managers store the names of the changed properties, and `frontDoor` is the manual's reverse proxy.
        let detail: String =
            entry.Action == "cluster update"
            ? entry.Detail.replacing("front door", with: "reverse proxy") : entry.Detail
        let parts = [
            entry.Refusal.isEmpty ? "" : "refused: \(entry.Refusal)", detail,
            entry.Commit.isEmpty ? "" : "commit \(RevisionListing.short(entry.Commit))",
            entry.Repetitions == 0 ? "" : "and \(entry.Repetitions) more",
        ]
        return [
            "ID": entry.ID, "Time": entry.Time, "When": entry.Time.prefix("0000-00-00T00:00:00".count) + "Z",
            "User": entry.User, "Commit": entry.Commit, "Origin": entry.Origin, "Node": entry.Node,
            "Action": entry.Action, "Subject": entry.Subject, "Stack": entry.Stack, "Detail": detail,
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

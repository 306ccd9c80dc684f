import Access
package import AccessSchema
import DockerSchema
import Primitives
package import SwarmClient

/// The exceptions and limits of a stack's deployers.
package enum StackExceptions {
    /// Adds exceptions for host names and ports, and reports them with their warnings.
    package static func allow(
        hosts: [String], ports: [String], asItRuns: Bool, toStack name: String, _ engine: EngineClient
    ) async throws {
        let given =
            try hosts.map { try Allowance(.host, parsing: $0) } + ports.map { try Allowance(.port, parsing: $0) }
        let view: PolicyView = try await engine.post(
            ["stacks", name, "policy"], [], PolicyChange(Add: given.byKind, AsItRuns: asItRuns))
        for allowance in [Allowance](known: view.Added ?? [:]) { engine.output.line("Allowed \(allowance)") }
        for warning in warnings(of: view) { engine.output.warning(warning) }
    }

    package static func lines(of view: PolicyView) -> [String] {
        let added = [Allowance](known: view.Added ?? [:])
        var rows = [Allowance](known: view.Allowed).map { allowance in
            let notes: [String?] = [
                added.contains(allowance) ? "new" : nil, allowance.kind.isDemand ? "demanded" : nil,
                allowance.wayToRoot.map { _ in "amounts to root" },
            ]
            return [allowance.description, notes.compactMap { $0 }.joined(separator: ", ")]
        }
        if view.Allowed[Allowance.Kind.replicas.rawValue] == nil {
            rows.append([Allowance(.replicas, String(view.Replicas)).description, "default"])
        }
        return TextTable(rows: [["ALLOWED", "NOTE"]] + rows).lines(width: nil)
    }

    package static func warnings(of view: PolicyView) -> [String] {
        let roots = [Allowance](known: view.Added ?? [:]).compactMap { allowance in
            allowance.wayToRoot.map { "with \(allowance), the deployers of \(view.Stack) can become root: \($0)" }
        }
        let running = (view.Refusals ?? []).map { "\($0.Subject) stays, but deployers cannot deploy it: \($0.Reason)" }
        let sockets = (view.LosesSocket ?? []).map {
            "service \($0) binds the API's socket, and gets one that can only view with its next tasks; "
                + "--unconfined keeps the whole API"
        }
        return roots + running + sockets
    }
}

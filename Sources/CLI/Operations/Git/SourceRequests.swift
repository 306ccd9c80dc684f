import ClusterModel
import Compose
import DockerSchema
import Primitives
package import SourceSchema
import StackClient
package import SwarmClient

extension EngineClient {
    /// Follows a repository, and keeps the stored settings that `given` leaves out.
    package func follow(_ given: SourceSettings, asStack name: String) async throws -> SourceView {
        let former = try await storedSource(ofStack: name)
        var change = try SourceChange(given, branch: given.Branch, unset: [], removedVariables: [], over: former)
        try change.mergePreviewVariables([], removing: [], ofStack: [:])
        let view = try await store(change, ofStack: name)
        change.warnOfDropped(to: output)
        return view
    }

    package func storedSource(ofStack name: String) async throws -> SourceView? {
        do {
            return try await get(["stacks", name, "source"], as: SourceView.self)
        } catch let failure as CommandFailure where failure.isMissing { return nil }
    }

    package func store(_ change: SourceChange, ofStack name: String) async throws -> SourceView {
        if change.settings.Token?.isEmpty == false, change.settings.URL.hasPrefix("http://") {
            output.warning("each poll sends the token unencrypted: use an https:// URL")
        }
        let answer = try await send("PUT", ["stacks", name, "source"], [("complete", "1")], change.settings)
        return try DockerJSON.decode(SourceView.self, from: answer)
    }
}

extension SourceChange {
    package func warnOfDropped(to output: CommandOutput) {
        if dropped.isEmpty { return }
        let names = dropped.map(\.rawValue).joined(separator: ", ")
        output.warning("not kept, because the URL has changed: \(names). Give those that the new one needs")
    }
}

extension SourceView {
    /// The daemon names the state `held` only on request.
    package static let query = [("held", "1")]
}

package import DockerSchema
package import SwarmClient

/// Read-modify-write updates, which are retried with the current object after a concurrent change.
extension EngineClient {
    package func changeNode(
        _ name: String, _ change: (inout Docker.NodeSpec) throws -> Void
    ) async throws {
        var left = CommandLimits.writeAttempts
        while true {
            let node = try await get(["nodes", try await nodeName(name)], as: Docker.Node.self)
            var spec = node.Spec
            try change(&spec)
            if spec == node.Spec { return }
            do {
                try await send(
                    "POST", ["nodes", node.ID, "update"], [("version", String(node.Version.Index))], spec)
                return
            } catch let failure as CommandFailure where failure.isStale && left > 1 { left -= 1 }
        }
    }
}

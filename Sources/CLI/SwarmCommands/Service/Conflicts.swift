package import DockerSchema
package import SwarmClient

/// Read-modify-write updates, which are retried with the current object after a concurrent change.
extension EngineClient {
    /// - Parameter attempt: computes and writes the update from the given service.
    @discardableResult
    package func changeService<Value>(
        _ service: Docker.Service, _ attempt: (Docker.Service) async throws -> Value
    ) async throws -> Value {
        var service = service
        var left = CommandLimits.writeAttempts
        while true {
            do {
                return try await attempt(service)
            } catch let failure as CommandFailure where failure.isStale && left > 1 {
                left -= 1
                service = try await get(["services", service.ID])
            }
        }
    }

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

package import DockerSchema
package import SwarmClient

extension EngineClient {
    package func maintenance(ofStack name: String) async throws -> Docker.MaintenanceState {
        try await get(["stacks", name, "maintenance"], as: Docker.MaintenanceState.self)
    }

    /// Nil keeps a setting of a maintenance that has begun.
    package func beginMaintenance(ofStack name: String, page: String? = nil, allow: [String]? = nil) async throws {
        let request = Docker.MaintenanceRequest(Page: page, Allow: allow)
        try await send("PUT", ["stacks", name, "maintenance"], [], request)
    }

    package func endMaintenance(ofStack name: String) async throws {
        try await send("DELETE", ["stacks", name, "maintenance"])
    }
}

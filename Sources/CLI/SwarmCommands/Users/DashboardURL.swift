import DockerSchema
package import SwarmClient

extension EngineClient {
    /// Where browsers find the dashboard, without a path; nil if that is unknown.
    package func dashboardURL() async throws -> String? {
        let address = try await get(["info"], as: Docker.Info.self).Swarm.NodeAddr
        return address.isEmpty ? nil : "https://\(PublishedPortText.host(address)):8443"
    }
}

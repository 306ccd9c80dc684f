import DockerSchema
package import SwarmClient

extension EngineClient {
    /// The command that a new node runs.
    package func joinLine(_ role: JoinRole, validity: String?) async throws -> String {
        let token = try await joinToken(role, validity: validity)
        // Some shells treat the brackets of an IPv6 address as a glob.
        return "swarmctl join \(token.contains("[") ? "'\(token)'" : token)"
    }

    package func joinToken(_ role: JoinRole, validity: String?) async throws -> String {
        guard let tokens = try await joinTokens(validity: validity) else {
            throw CommandFailure("the daemon did not return the join tokens: run this on a manager")
        }
        return role == .worker ? tokens.Worker : tokens.Manager
    }

    private func joinTokens(validity: String?) async throws -> Docker.JoinTokens? {
        guard let validity else { return try await get(["swarm"], as: Docker.Swarm.self).JoinTokens }
        return try await get(["swarm", "tokens"], [("expires", validity)], as: Docker.JoinTokens.self)
    }
}

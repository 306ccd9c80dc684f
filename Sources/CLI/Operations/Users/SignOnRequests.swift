package import AccessSchema
import DockerSchema
import StackClient
package import SwarmClient

/// The settings of single sign-on.
extension EngineClient {
    package func signOn() async throws -> AccessJSON.Provider { try await get(["oidc"]) }

    /// At the first time, the provider sends browsers back to the enabled dashboard unless the change names addresses.
    package func changeSignOn(_ change: AccessJSON.ProviderChange) async throws -> AccessJSON.Provider {
        var change: AccessJSON.ProviderChange = change
        if change.DashboardURLs == nil, try await signOn().Issuer.isEmpty {
            change.DashboardURLs = try await dashboardURL().map { [$0] }
        }
        return try await post(["oidc"], [], change)
    }

    package func testSignOn() async throws -> AccessJSON.Provider { try await post(["oidc", "check"]) }

    package func removeSignOn() async throws { try await send("DELETE", ["oidc"]) }

    package func unblock(_ name: String) async throws {
        guard !name.isEmpty, !name.contains("/") else { throw CommandFailure("\"\(name)\" is not a name of a user") }
        try await send("DELETE", ["oidc", "blocked", name])
    }
}

import ClusterModel
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

extension EngineClient {
    /// The rows of `registry ls`.
    package func registryRows() async throws -> [[String: String]] {
        let logins = try await get(["registries"], as: [Docker.RegistryLogin].self)
        let now = LocalTime.now
        return logins.map { login in
            [
                "Registry": login.Registry, "Username": login.Username,
                "UpdatedAt": Humanize.ago(login.UpdatedAt, now: now),
            ]
        }
    }

    /// Stores an account for all nodes.
    ///
    /// - Parameter server: empty for Docker Hub.
    package func logIn(to server: String, as username: String, password: String) async throws {
        var body = Docker.AuthConfig()
        (body.username, body.password) = (username, password)
        body.serveraddress = RegistryLogin.registry(ofServer: server)
        let login = try await post(["registries"], [], body, as: Docker.RegistryLogin.self)
        output.line("Login Succeeded; all nodes pull from \(login.Registry) as \(login.Username)")
    }

    package func logOut(of registry: String) async throws {
        try await send("DELETE", ["registries", registry])
    }
}

import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// Routes for the cluster's registry logins, an extension of Docker's API.
package enum RegistryRoute: SubjectRoute {
    case list, login
    case logout(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count) {
        case (.get, 1): self = .list
        case (.post, 1): self = .login
        case (.delete, 2): self = .logout(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ImageAPI) async throws -> Response {
        switch self {
        case .list:
            let logins = try await api.managerTables().cluster?.logins ?? []
            return try Reply.json(logins.map(Docker.RegistryLogin.init))
        case .login: return try await api.registryLogin(exchange)
        case .logout(let registry): return try await api.registryLogout(registry)
        }
    }
}

extension ImageAPI {
    /// Stores a login after its registry has accepted the credentials.
    fileprivate func registryLogin(_ exchange: Exchange) async throws -> Response {
        let account = try await exchange.body(Docker.AuthConfig.self).value
        let (username, password) = (account.username ?? "", account.password ?? "")
        guard !username.isEmpty, !password.isEmpty else {
            throw Failure(.invalidArgument, "username and password are required")
        }
        guard username.utf8.count + password.utf8.count <= EngineLimits.registryLoginBytes else {
            throw Failure(
                .invalidArgument,
                "username and password are longer than \(EngineLimits.registryLoginBytes) bytes together")
        }
        let registry = RegistryLogin.registry(ofServer: account.serveraddress ?? "")
        let login = RegistryLogin(
            registry: registry, auth: RegistryAuth(username: username, password: password), updatedAt: cluster.now())
        _ = try Self.cluster(of: try await managerTables(), with: login)
        try await images.authenticate(
            APICredentials(username: username, password: password, serverAddress: registry))
        try await write { tables in [.update(.cluster(try Self.cluster(of: tables, with: login)), bySpec: false)] }
        return try Reply.json(Docker.RegistryLogin(login))
    }

    private static func cluster(of tables: ClusterTables, with login: RegistryLogin) throws -> Cluster {
        guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
        stored.keep(login)
        guard stored.logins.count <= EngineLimits.registryLogins else {
            throw Failure(
                .resourceExhausted,
                "the cluster has accounts at \(EngineLimits.registryLogins) registries, which is the limit"
            )
        }
        return stored
    }

    fileprivate func registryLogout(_ name: String) async throws -> Response {
        let registry = RegistryLogin.registry(ofServer: name)
        try await write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            guard stored.logins.contains(where: { $0.registry == registry }) else {
                throw Failure(.notFound, "the cluster has no account at \(registry)")
            }
            stored.logins.removeAll { $0.registry == registry }
            return [.update(.cluster(stored), bySpec: false)]
        }
        return Reply.empty(.noContent)
    }

    /// The credentials for an image: those in the request, otherwise the cluster's login, which only managers know.
    func credentials(for image: String, _ exchange: Exchange) async throws -> APICredentials? {
        let given = try exchange.sentCredentials()
        if let given, !given.isAnonymous { return given }
        let member = await cluster.membership()
        guard member.state == .active, member.isManager, let tables = try? await tablesWithTimeout() else {
            return given
        }
        return tables.cluster?.login(ofImage: image).map { APICredentials($0.auth) } ?? given
    }
}

extension APICredentials {
    init(_ account: RegistryAuth) { self.init(username: account.username, password: account.password) }

    /// Whether there are no credentials. The server address does not count: Docker clients send it even without an
    /// account.
    package var isAnonymous: Bool {
        username.isEmpty && password.isEmpty && identityToken.isEmpty && registryToken.isEmpty
    }
}

extension Docker.RegistryLogin {
    fileprivate init(_ login: ClusterModel.RegistryLogin) {
        self.init(Registry: login.registry, Username: login.auth.username, UpdatedAt: login.updatedAt.rfc3339)
    }
}

import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOSSL
import OpenID
import Primitives

/// Routes for the settings of single sign-on, an extension of Docker's API.
package enum ProviderRoute: SubjectRoute {
    case inspect, update, test, remove
    case unblock(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count) {
        case (.get, 1): self = .inspect
        case (.post, 1): self = .update
        case (.delete, 1): self = .remove
        case (.post, 2) where path[1] == "check": self = .test
        case (.delete, 3) where path[1] == "blocked": self = .unblock(path[2])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: UserAPI) async throws -> Response {
        var findings: AccessJSON.Provider = AccessJSON.Provider()
        switch self {
        case .inspect: break
        case .update:
            let body = try await exchange.body(AccessJSON.ProviderChange.self)
            if let field = try body.unsupported().first { throw Failure(.invalidArgument, "\(field): unknown field") }
            findings = try await api.changeProvider(body.value)
        case .test: findings = try await api.test(try await api.managerTables().identityProvider())
        case .remove:
            let former: IdentityProvider = try await api.managerTables().identityProvider()
            try await api.replaceProvider(former, with: nil)
        case .unblock(let name): try await api.unblock(name)
        }
        findings.describe(try await api.managerTables())
        return try Reply.json(findings)
    }
}

extension UserAPI {
    /// The provider is asked only if the way to it changes, so that rights can be taken away while it is down.
    fileprivate func changeProvider(_ change: AccessJSON.ProviderChange) async throws -> AccessJSON.Provider {
        let tables: ClusterTables = try await managerTables()
        let former: IdentityProvider? = tables.cluster?.identityProvider
        let new: IdentityProvider = try (former ?? .blank).applying(change, key: UserSecret.key(bytes: 32))
        guard new.authority.isEmpty || (try? NIOSSLCertificate.fromPEMBytes(Array(new.authority.utf8)))?.first != nil
        else { throw Failure(.invalidArgument, "the provider's CA is not a certificate in PEM") }
        guard new.issuerKey == former?.issuerKey || tables.providerUsers.isEmpty else {
            throw Failure(
                .failedPrecondition,
                "the users of the present issuer cannot log in through another one: remove them and the settings "
                    + "first, with \(Remedy.removeSignOn)")
        }
        var findings: AccessJSON.Provider = AccessJSON.Provider()
        if former?.isSameClient(as: new) != true {
            do { findings = try await test(new) } catch let failure as Failure {
                throw Failure(.failedPrecondition, "nothing was changed: \(failure)")
            }
        }
        try await replaceProvider(former, with: new)
        return findings
    }

    /// Does what a login does, as far as that needs no person.
    fileprivate func test(_ provider: IdentityProvider) async throws -> AccessJSON.Provider {
        var findings: AccessJSON.Provider = AccessJSON.Provider()
        do {
            let discovery: Discovery = try await providerCalls.discover(provider)
            let keys: SigningKeys = try await providerCalls.keys(at: discovery, of: provider)
            findings.Checks = [
                "The provider answers, and has \(keys.count) usable signing key\(keys.count == 1 ? "" : "s").",
                "A login asks for the scopes \(discovery.scopes(for: provider).joined(separator: ", ")).",
            ]
            let attempt: LoginAttempt = try LoginAttempt(
                of: provider, from: provider.dashboards.first ?? "", invitation: [], random: UserSecret.key(bytes: 32),
                at: cluster.now())
            let request: ProviderRequest = ProviderTokens.request(
                for: UserSecret.fresh(bytes: 16), of: attempt, at: discovery)
            if let doubt: String = ProviderTokens.doubt(after: try await providerCalls.send(request, to: provider)) {
                findings.Warnings.append(doubt)
            } else {
                findings.Checks.append("The provider has no objection to the client's ID and secret.")
            }
        } catch let failure as Failure {
            // Clients would take `unavailable` for the cluster's own state, and try again.
            throw Failure(.failedPrecondition, failure.description)
        }
        return findings
    }

    /// A subject means nothing at another issuer, so the users go before the issuer does. The settings are written
    /// with the last batch of users.
    fileprivate func replaceProvider(_ former: IdentityProvider?, with new: IdentityProvider?) async throws {
        func successor(of user: User) -> User? {
            guard let new, new.issuerKey == former?.issuerKey else { return nil }
            var user: User = user
            user.follow(user.provider?.groups ?? [], at: new)
            return user
        }
        var isDone: Bool = false
        for _ in 0...UserLimits.users / UserLimits.usersPerWrite where !isDone {
            try await write { tables in
                guard var stored: Cluster = tables.cluster, stored.identityProvider == former else {
                    throw Failure(.failedPrecondition, "the settings of single sign-on have just changed: try again")
                }
                var changes: [Change] = []
                for user in tables.providerUsers {
                    let next: User? = successor(of: user)
                    try checkOwnGrant(ifUser: user.id, becomes: next)
                    if next == nil { changes.append(.delete(.user(user.id), version: user.meta.version)) }
                    if let next, next != user { changes.append(.update(.user(next), bySpec: true)) }
                }
                isDone = changes.count <= UserLimits.usersPerWrite
                guard isDone, new != former else { return Array(changes.prefix(UserLimits.usersPerWrite)) }
                stored.identityProvider = new
                return changes + [.update(.cluster(stored), bySpec: false)]
            }
        }
        await followUsers()
        guard isDone else { throw Failure(.failedPrecondition, "people kept logging in during the change: try again") }
    }

    fileprivate func unblock(_ name: String) async throws {
        try await write { tables in
            guard var stored: Cluster = tables.cluster,
                let index: Int = stored.blockedPeople.lastIndex(where: { $0.name == name })
            else { throw Failure(.notFound, "no removed user named \(name.debugDescription) is blocked") }
            stored.blockedPeople.remove(at: index)
            return [.update(.cluster(stored), bySpec: false)]
        }
    }
}

extension AccessJSON.Provider {
    fileprivate mutating func describe(_ tables: ClusterTables) {
        Blocked = (tables.cluster?.blockedPeople ?? []).map(\.name)
        guard let provider: IdentityProvider = tables.cluster?.identityProvider else { return }
        Issuer = provider.issuer
        ClientID = provider.clientID
        HasClientSecret = !provider.clientSecret.isEmpty
        Name = provider.name
        CACertificate = provider.authority
        Scopes = provider.scopes
        GroupsClaim = provider.groupsClaim
        Groups = provider.groups.flatMap(\.rules)
        DashboardURLs = provider.dashboards
        RedirectURLs = provider.redirectURLs
        Users = tables.providerUsers.map(\.name)
    }
}

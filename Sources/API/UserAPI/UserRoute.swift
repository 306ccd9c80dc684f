import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// Routes for the cluster's users, an extension of Docker's API.
package enum UserRoute: SubjectRoute {
    case list
    case inspect(String), create(String), update(String), remove(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.get, 1, _): self = .list
        case (.get, 2, _): self = .inspect(path[1])
        case (.delete, 2, _): self = .remove(path[1])
        case (.post, 3, "create"): self = .create(path[1])
        case (.post, 3, "update"): self = .update(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: UserAPI) async throws -> Response {
        let now = api.cluster.now()
        switch self {
        case .list:
            return try Reply.json(
                try await api.managerTables().users { _ in true }.map { AccessJSON.User($0, at: now) })
        case .inspect(let name):
            return try Reply.json(AccessJSON.User(try await api.managerTables().existingUser(name), at: now))
        case .create(let name):
            return try Reply.json(try await api.changeUser(name, isNew: true, exchange), status: .created)
        case .update(let name): return try Reply.json(try await api.changeUser(name, isNew: false, exchange))
        case .remove(let name):
            try await api.write { tables in
                let user = try tables.existingUser(name)
                try api.checkOwnGrant(ifUser: user.id, becomes: nil)
                return [.delete(.user(user.id), version: user.meta.version)] + (try tables.blocking(user))
            }
            await api.followUsers()
            return Reply.empty(.noContent)
        }
    }
}

/// Routes about the caller itself.
package enum CallerRoute: SubjectRoute {
    case identity, login, sessions
    case endSession(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["whoami"]): self = .identity
        case (.post, ["whoami", "login"]): self = .login
        case (.get, ["whoami", "sessions"]): self = .sessions
        case (.delete, _) where path.dropLast() == ["whoami", "sessions"]: self = .endSession(path[2])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: UserAPI) async throws -> Response {
        switch self {
        case .identity:
            var identity = AccessJSON.Identity()
            (identity.Name, identity.Origin) = (api.caller.author.name, api.caller.origin)
            (identity.IsUser, identity.Admin) = (api.grant != nil, api.caller.isAdministrator)
            if case .limited(let deploy, let view) = api.caller.rights {
                (identity.Deploy, identity.View) = (deploy, view)
            }
            if let grant = api.grant, let user = try await api.managerTables().users[grant.user] {
                let shown = AccessJSON.User(user, at: api.cluster.now())
                if user.provider != nil { identity.IsByProvider = true }
                identity.ExpiresAt = shown.ExpiresAt
                (identity.HasPassword, identity.HasSecondFactor) = (shown.HasPassword, shown.HasSecondFactor)
                if let login = user.login, login.hasFactor {
                    identity.RecoveryCodes = login.recoveryCodes.count
                    identity.WrongCodes = login.wrongCodes
                }
            }
            return try Reply.json(identity)
        case .login:
            let body = try await exchange.body(AccessJSON.LoginChange.self)
            if let field = try body.unsupported().first { throw Failure(.invalidArgument, "\(field): unknown field") }
            return try Reply.json(try await api.changeLogin(body.value))
        case .sessions: return try Reply.json(try await api.ownSessions())
        case .endSession(let id):
            try await api.endOwnSession(id)
            return Reply.empty(.noContent)
        }
    }
}

extension ClusterTables {
    fileprivate func existingUser(_ name: String) throws(Failure) -> User {
        guard let user = user(named: name) else {
            throw Failure(.notFound, "user \(name) not found: \(Remedy.listUsers) lists the users")
        }
        return user
    }
}

extension UserAPI {
    /// Ends connections and opens or closes listeners at once, instead of at their next interval.
    func followUsers() async {
        revokeConnections()
        await userListeners?.follow()
    }

    /// Refuses a change that would end the connection that requests it.
    func checkOwnGrant(ifUser id: UserID, becomes user: User?) throws(Failure) {
        guard let grant, grant.user == id, (try? grant.check(user, at: cluster.now())) == nil else { return }
        throw Failure(
            .failedPrecondition,
            "this change would lock you out: another administrator can make it, or root on a manager")
    }

    fileprivate func changeUser(_ name: String, isNew: Bool, _ exchange: Exchange) async throws -> AccessJSON.UserAnswer
    {
        let body = try await exchange.body(AccessJSON.UserChange.self)
        if let field = try body.unsupported().first { throw Failure(.invalidArgument, "\(field): unknown field") }
        if isNew { try User.checkName(name) }
        let change = body.value
        let isInviting = change.InviteForSeconds ?? 0 != 0
        let named = try (change.Addresses ?? []).map {
            try UserAddress($0, defaultPort: userListeners?.port ?? UserAddress.usualPort)
        }
        guard named.count <= (isInviting ? UserLimits.invitationAddresses : 0) else {
            throw Failure(
                .invalidArgument, "addresses need an invitation, which holds up to \(UserLimits.invitationAddresses)")
        }
        let secret = UserSecret.fresh(bytes: Invitation.secretBytes)
        let link = change.LinkForSeconds.map { (seconds: $0, secret: UserSecret.fresh(bytes: Invitation.secretBytes)) }
        var invitation: Invitation?
        var providerLink: String?
        try await write { tables in
            var user = isNew ? try newUser(name, in: tables) : try tables.existingUser(name)
            providerLink = try user.applyToProviderAccount(change, secret: secret, in: tables, at: cluster.now())
            try user.apply(change, invitation: UserSecret.digest(of: secret.utf8), in: tables, at: cluster.now())
            if let link {
                try user.setLink(UserSecret.digest(of: link.secret.utf8), for: link.seconds, at: cluster.now())
            }
            try checkOwnGrant(ifUser: user.id, becomes: user)
            let own: Change = isNew ? .create(.user(user)) : .update(.user(user), bySpec: true)
            guard isInviting else { return [own] }
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            let known = stored.userAuthority
            // An authority that no user depends on is replaced, which retires the copies of its key on former managers.
            if tables.users(where: { $0.usesTLS(at: cluster.now()) }).isEmpty { stored.userAuthority = nil }
            let authority = try userAuthority(of: stored, adding: named.map(\.host))
            invitation = Invitation(
                authorityDigest: UserSecret.digest(of: authority.certificate.utf8), secret: secret,
                addresses: named.isEmpty ? try await managerAddresses() : named)
            if known == authority { return [own] }
            stored.userAuthority = authority
            return [own, .update(.cluster(stored), bySpec: false)]
        }
        await followUsers()
        let tables = try await managerTables()
        var answer = AccessJSON.UserAnswer(User: AccessJSON.User(try tables.existingUser(name), at: cluster.now()))
        for stack in tables.stacks.sorted where stack.policy?.allowances.contains(where: \.kind.isDemand) == true {
            answer.Warnings += Demands.warnings(ofPatterns: change.AddDeploy ?? [], of: name, stack: stack.name)
        }
        (answer.Invitation, answer.LinkSecret) = (invitation?.description, link?.secret)
        answer.ProviderLink = providerLink
        if providerLink != nil {
            audit.add([AuditRecord(caller, "user invite", name, stack: nil, detail: "link for single sign-on")])
        }
        if isInviting, let problem = await userListeners?.problem { answer.Warnings.append(problem) }
        return answer
    }

    private func newUser(_ name: String, in tables: ClusterTables) throws(Failure) -> User {
        guard tables.user(named: name) == nil else {
            throw Failure(
                .alreadyExists,
                "user \(name) already exists: \(Remedy.updateUser) changes it, \(Remedy.inviteUser) adds a machine")
        }
        guard tables.users.count < UserLimits.users else {
            throw Failure(.failedPrecondition, "the cluster has \(UserLimits.users) users, which is the limit")
        }
        return User(id: UserID(value: cluster.freshID()), name: name)
    }

    private func userAuthority(of stored: Cluster, adding hosts: [String]) throws -> UserAuthority {
        var authority = try stored.userAuthority ?? UserAuthority(generatingFor: stored.id, at: cluster.now())
        authority.hosts = Set(authority.hosts + hosts).sorted()
        guard authority.hosts.count <= UserLimits.hosts else {
            throw Failure(
                .failedPrecondition,
                "invitations have named \(UserLimits.hosts) hosts, which is the limit: use one of "
                    + (stored.userAuthority?.hosts ?? []).joined(separator: ", "))
        }
        return authority
    }

    /// This manager first. The others are assumed to use the same port.
    private func managerAddresses() async throws -> [UserAddress] {
        guard let port = userListeners?.port, let host = userListeners?.advertisedHost else {
            throw Failure(
                .failedPrecondition,
                "this manager does not listen for users (swarmd --users-address off): name another with --address, or "
                    + "use an SSH key")
        }
        let own = try UserAddress(host, defaultPort: port)
        let others = await cluster.knownManagers().compactMap { manager in
            try? UserAddress(UserAddress(manager.address, defaultPort: port).host, defaultPort: port)
        }
        return Array(([own] + others.filter { $0 != own }).prefix(UserLimits.invitationAddresses))
    }
}

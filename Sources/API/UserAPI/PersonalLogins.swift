package import Access
package import AccessSchema
package import ClusterModel
package import ClusterState
import EngineCore
import EnginePorts
package import Primitives

/// Logins by password. Each compares the state again when it writes, because a hash takes time.
extension UserAPI {
    /// - Parameter tables: by default this manager's own state, so that a wrong secret costs the leader nothing.
    package func holder(ofLink secret: String, in tables: ClusterTables? = nil) throws(Failure) -> (
        user: User, grant: Grant
    ) {
        let (digest, now) = (UserSecret.digest(of: secret.utf8), cluster.now())
        guard let user = (tables ?? appliedTables())?.users(where: { $0.link?.digest == digest }).first,
            let end = user.link?.expiresAt, now < end
        else {
            throw Failure(
                .unauthenticated,
                "the link was used or replaced, or has expired: an administrator prints a new one with "
                    + "\(Remedy.resetLogin("NAME"))")
        }
        return (user, try Grant(user, key: [], at: now))
    }

    /// - Returns: the session's grant, and the browser's token.
    package func setPassword(_ password: String, byLink secret: String, from origin: String) async throws -> (
        Grant, String
    ) {
        let (user, grant) = try holder(ofLink: secret)
        try PasswordRules.check(password, of: user.name)
        let hash = try await passwords.attempt(by: [.browser(UserSecret.digest(of: secret.utf8))]) {
            try await passwords.known.hash(password)
        }
        var login = PersonalLogin(passwordHash: hash, browserKey: UserSecret.key(bytes: 32), stamp: Self.freshStamp())
        login.lastUsedAt = cluster.now()
        try await keepingRecord(of: grant.caller(from: origin)).write { tables in
            var user = try holder(ofLink: secret, in: tables).user
            (user.login, user.link) = (login, nil)
            return [.update(.user(user), bySpec: true)]
        }
        return (Self.session(under: grant, login), login.token())
    }

    /// - Parameter address: the browser's, as the dashboard states it.
    /// - Returns: the session's grant, and the browser's token.
    package func logIn(_ name: String, _ request: AccessJSON.LoginRequest, at address: String, from origin: String)
        async throws -> (Grant, String)
    {
        var accounts: [GuessLimits.Account] = [
            .init(address: address), .strangers(name: UserSecret.digest(of: name.utf8)),
        ]
        var queue = passwords.strangers
        if let user = appliedTables()?.user(named: name), let browser = user.login?.browser(of: request.Browser) {
            (accounts, queue) = ([.browser(browser), .browsers(user.id)], passwords.known)
        }
        return try await passwords.attempt(by: accounts) {
            let user = try await managerTables().user(named: name)
            guard try await queue.verify(request.Password ?? "", against: user?.login?.passwordHash), let user,
                let login = user.login
            else { throw PasswordRefusal.wrongLogin }
            let grant = Self.session(under: try Grant(user, key: [], at: cluster.now()), login)
            try await update(login, under: grant, from: origin) { current in
                try current.use(code: request.Code, at: cluster.now())
                current.lastUsedAt = cluster.now()
            }
            return (grant, login.browser(of: request.Browser).map { login.token(of: $0) } ?? login.token())
        }
    }

    /// Checks the caller's own password, and then changes it or the second factor.
    func changeLogin(_ change: AccessJSON.LoginChange) async throws {
        guard let grant, let login = try await managerTables().users[grant.user]?.login else {
            throw Failure(
                .failedPrecondition,
                "\(caller.author.name) has no password: an administrator prints a link that sets one with "
                    + "\(Remedy.resetLogin("NAME"))")
        }
        if let password = change.NewPassword { try PasswordRules.check(password, of: grant.name) }
        let queue = passwords.known
        do {
            try await passwords.attempt(by: [.session(grant.user, grant.session?.id)]) {
                guard try await queue.verify(change.Password, against: login.passwordHash) else {
                    throw PasswordRefusal.wrongPassword
                }
                guard change.NewPassword != nil || change.FactorKey != nil else { return }
                var hash = login.passwordHash
                if let password = change.NewPassword { hash = try await queue.hash(password) }
                try await update(login, under: grant, from: caller.origin) { current in
                    if let key = change.FactorKey { try current.setFactor(key, code: change.Code, at: cluster.now()) }
                    current.passwordHash = hash
                    (current.stamp, current.changedBy) = (Self.freshStamp(), grant.session?.id ?? 0)
                }
            }
        } catch let refusal as PasswordRefusal {
            audit.add([AuditRecord(caller, "POST /whoami/login", stack: nil, refusal: refusal.description)])
            throw Failure(.permissionDenied, refusal.description)
        }
    }

    /// Writes a change of the login whose password was checked.
    private func update(
        _ checked: PersonalLogin, under grant: Grant, from origin: String, _ edit: (inout PersonalLogin) throws -> Void
    ) async throws {
        try await keepingRecord(of: grant.caller(from: origin)).write { tables in
            try grant.check(tables.users[grant.user], at: cluster.now())
            guard var user = tables.users[grant.user], var login = user.login, login.stamp == checked.stamp else {
                throw Failure(.failedPrecondition, "the login of \(grant.name) has just been changed: try again")
            }
            try edit(&login)
            user.login = login
            return [.update(.user(user), bySpec: false)]
        }
    }

    private static func freshStamp() -> UInt64 { .random(in: 1 ... .max) }

    private static func session(under grant: Grant, _ login: PersonalLogin) -> Grant {
        var grant = grant
        (grant.isOfDashboard, grant.session) = (true, Grant.Session(id: freshStamp(), stamp: login.stamp))
        return grant
    }
}

extension PersonalLogin {
    /// - Parameters:
    ///   - text: the new key in hexadecimal; empty to remove the factor.
    ///   - code: proves that the person holds the factor that is added or removed.
    mutating func setFactor(_ text: String, code: String?, at now: Timestamp) throws {
        guard text.isEmpty == hasFactor else {
            throw Failure(
                .failedPrecondition,
                hasFactor ? "you have a second factor: remove it first" : "you have no second factor")
        }
        if hasFactor {
            try use(code: code, at: now)
            (factorKey, usedStep) = ([], 0)
            return
        }
        let sizes = UserLimits.factorKeyBytes
        guard let key = Hexadecimal.bytes(of: text), sizes.contains(key.count) else {
            throw Failure(
                .invalidArgument, "FactorKey: not \(sizes.lowerBound) to \(sizes.upperBound) bytes in hexadecimal")
        }
        factorKey = key
        try use(code: code, at: now)
    }
}

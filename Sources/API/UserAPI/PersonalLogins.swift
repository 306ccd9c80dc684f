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

    /// - Parameter address: the browser's, as the dashboard states it.
    /// - Returns: the session's grant, and the browser's token.
    package func setPassword(
        byLink secret: String, _ request: AccessJSON.LoginRequest, at address: String, from origin: String
    ) async throws -> (Grant, String) {
        var (user, grant) = try holder(ofLink: secret)
        let password = request.Password ?? ""
        let wish = try SessionWish(request, at: address)
        try PasswordRules.check(password, of: user.name)
        let hash = try await passwords.attempt(by: [.browser(UserSecret.digest(of: secret.utf8))]) {
            try await passwords.known.hash(password)
        }
        var login = PersonalLogin(passwordHash: hash, browserKey: Self.freshBrowserKey(), stamp: Self.freshStamp())
        login.lastUsedAt = cluster.now()
        try await keepingRecord(of: grant.caller(from: origin)).write { tables in
            user = try holder(ofLink: secret, in: tables).user
            (user.login, user.link) = (login, nil)
            user.sessions = []
            grant = try user.openSession(wish, in: tables, at: cluster.now())
            return [.update(.user(user), bySpec: true)]
        }
        return (grant, login.token())
    }

    /// - Parameter address: the browser's, as the dashboard states it.
    /// - Returns: the session's grant, and the browser's token.
    package func logIn(_ name: String, _ request: AccessJSON.LoginRequest, at address: String, from origin: String)
        async throws -> (Grant, String)
    {
        let wish = try SessionWish(request, at: address)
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
            var grant = try Grant(user, key: [], at: cluster.now())
            let browser = login.browser(of: request.Browser)
            do {
                try await update(login, under: grant, from: origin) { user, tables in
                    guard user.login?.isLocked != true || browser != nil else { throw PasswordRefusal.locked }
                    try user.login?.use(code: request.Code, at: cluster.now())
                    user.login?.lastUsedAt = cluster.now()
                    grant = try user.openSession(wish, in: tables, at: cluster.now())
                }
            } catch let refusal as PasswordRefusal where refusal.isGuess {
                let reason = refusal == .locked ? "the login is locked for unknown browsers" : "the code is wrong"
                let text = "the password is right, but \(reason)"
                audit.add([AuditRecord(grant.caller(from: origin), "dashboard login", name, refusal: text)])
                throw refusal
            }
            return (grant, browser.map { login.token(of: $0) } ?? login.token())
        }
    }

    /// Checks the caller's own password, and then changes it, the second factor or the recovery codes.
    func changeLogin(_ change: AccessJSON.LoginChange) async throws -> AccessJSON.ChangedLogin {
        if let grant, let user = try await managerTables().users[grant.user], user.provider != nil {
            try confirm(change, ofProviderUser: user)
            return AccessJSON.ChangedLogin()
        }
        guard let grant, let login = try await managerTables().users[grant.user]?.login else {
            throw Failure(
                .failedPrecondition,
                "\(caller.author.name) has no password: an administrator prints a link that sets one with "
                    + "\(Remedy.resetLogin("NAME"))")
        }
        if let password = change.NewPassword { try PasswordRules.check(password, of: grant.name) }
        let queue = passwords.known
        var answer = AccessJSON.ChangedLogin()
        do {
            try await passwords.attempt(by: [.session(grant.user, grant.session?.id)]) {
                guard try await queue.verify(change.Password, against: login.passwordHash) else {
                    throw PasswordRefusal.wrongPassword
                }
                guard change.NewPassword != nil || change.FactorKey != nil || change.NewRecoveryCodes == true else {
                    return
                }
                var hash: String?
                if let password = change.NewPassword { hash = try await queue.hash(password) }
                try await update(login, under: grant, from: caller.origin) { user, tables in
                    guard var current = user.login else { return }
                    answer = try current.apply(change, hash: hash, in: tables, at: cluster.now())
                    (current.stamp, current.changedBy) = (Self.freshStamp(), grant.session?.id ?? 0)
                    user.login = current
                    user.sessions.removeAll { $0.id != grant.session?.id }
                }
            }
        } catch let refusal as PasswordRefusal {
            audit.add([AuditRecord(caller, "POST /whoami/login", stack: nil, refusal: refusal.description)])
            throw Failure(.permissionDenied, refusal.description)
        }
        return answer
    }

    /// Writes a change of the user whose password was checked. A wrong code is counted instead, in the same
    /// transaction, so that guesses at several managers gain nothing.
    private func update(
        _ checked: PersonalLogin, under grant: Grant, from origin: String,
        _ edit: (inout User, ClusterTables) throws -> Void
    ) async throws {
        var isWrongCode = false
        try await keepingRecord(of: grant.caller(from: origin)).write { tables in
            try grant.check(tables.users[grant.user], at: cluster.now())
            guard let stored = tables.users[grant.user], stored.login?.stamp == checked.stamp else {
                throw Failure(.failedPrecondition, "the login of \(grant.name) has just been changed: try again")
            }
            var user = stored
            isWrongCode = false
            do { try edit(&user, tables) } catch PasswordRefusal.wrongCode where checked.hasFactor && tables.isUpgraded
            {
                isWrongCode = true
                user = stored
                user.login?.noteWrongCode(from: origin, at: cluster.now())
            }
            return [.update(.user(user), bySpec: false)]
        }
        if isWrongCode { throw PasswordRefusal.wrongCode }
    }

    private static func freshStamp() -> UInt64 { .random(in: 1 ... .max) }

    fileprivate static func freshBrowserKey() -> [UInt8] { UserSecret.key(bytes: 32) }
}

extension PersonalLogin {
    /// - Parameter hash: of the new password, if there is one.
    fileprivate mutating func apply(
        _ change: AccessJSON.LoginChange, hash: String?, in tables: ClusterTables, at now: Timestamp
    ) throws -> AccessJSON.ChangedLogin {
        var answer = AccessJSON.ChangedLogin()
        if let key = change.FactorKey {
            try setFactor(key, code: change.Code, at: now)
        } else {
            try use(code: change.Code, at: now)
        }
        if change.NewRecoveryCodes == true, !hasFactor {
            throw Failure(.failedPrecondition, "recovery codes need a second factor, and you have none")
        }
        if change.NewRecoveryCodes == true || change.FactorKey != nil && hasFactor && tables.isUpgraded {
            answer.RecoveryCodes = renewRecoveryCodes()
        }
        guard let hash else { return answer }
        passwordHash = hash
        forgetWrongCodes()
        // Whoever knew the old password may have a known browser.
        browserKey = UserAPI.freshBrowserKey()
        answer.Browser = token()
        return answer
    }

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
            recoveryCodes = []
            forgetWrongCodes()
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

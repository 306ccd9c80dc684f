package import Access
import AccessSchema
import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import Primitives

/// The session that a login asks for.
struct SessionWish: Hashable, Sendable {
    /// Empty if the client has given no secret, and so cannot continue the session later.
    var digest: [UInt8]
    var isLasting: Bool
    var validity: Duration
    var address: String
    var client: String

    init(_ request: AccessJSON.LoginRequest, at address: String) throws(Failure) {
        let shortest = UserLimits.shortestSessionSecretBytes
        guard request.Session?.utf8.count ?? shortest >= shortest else {
            throw Failure(.invalidArgument, "Session: the secret needs at least \(shortest) bytes")
        }
        digest = request.Session.map { UserSecret.digest(of: $0.utf8) } ?? []
        isLasting = request.Stays == true
        validity = isLasting ? UserLimits.lastingValidity : UserLimits.sessionValidity
        self.address = address
        client = (request.Client ?? "").shortened(toScalars: UserLimits.commentScalars)
    }
}

extension User {
    /// Adds the session of a login whose proof has been checked. The caller stores the user.
    mutating func openSession(_ wish: SessionWish, in tables: ClusterTables, at now: Timestamp) throws(Failure) -> Grant
    {
        var grant = try Grant(self, key: [], at: now)
        let id = UInt64.random(in: 1 ... .max)
        guard login != nil || !wish.isLasting else {
            throw Failure(.invalidArgument, "only a login with a password can stay logged in")
        }
        // For 0.9.0: its managers would drop the session, which therefore ends with its connection.
        if let login, !tables.isUpgraded {
            guard !wish.isLasting else {
                throw Failure(.failedPrecondition, "you cannot stay logged in until all nodes are upgraded")
            }
            grant.session = Grant.Session(id: id, stamp: login.stamp)
            return grant
        }
        sessions.removeAll { !$0.isOpen(at: now) }
        if sessions.count >= UserLimits.browsersPerUser, let idlest = sessions.min(by: { $0.usedAt < $1.usedAt }) {
            sessions.removeAll { $0.id == idlest.id }
        }
        var session = LoginSession(id: id, digest: wish.digest, beganAt: now, expiresAt: now + wish.validity)
        session.isLasting = wish.isLasting
        session.address = wish.address
        session.client = wish.client
        sessions.append(session)
        grant.session = Grant.Session(id: id)
        return grant
    }
}

extension LoginSession {
    fileprivate var name: String { String(id, radix: 16) }
}

extension UserAPI {
    /// Continues the session that has this secret, and notes its use.
    ///
    /// - Throws: ``PasswordRefusal/sessionEnded``; other errors mean that this manager cannot tell.
    package func resumeSession(_ secret: String, from origin: String) async throws -> Grant {
        let grant = try await self.grant(ofSession: secret)
        let now = cluster.now()
        try await changeSessions(under: grant, from: origin) { sessions in
            for index in sessions.indices where sessions[index].id == grant.session?.id {
                if sessions[index].usedAt + UserLimits.useInterval <= now { sessions[index].usedAt = now }
            }
        }
        return grant
    }

    /// - Returns: the grant that has ended.
    package func endSession(_ secret: String, from origin: String) async throws -> Grant {
        let grant = try await self.grant(ofSession: secret)
        try await changeSessions(under: grant, from: origin) { $0.removeAll { $0.id == grant.session?.id } }
        revokeConnections()
        return grant
    }

    /// The caller's sessions, the latest first.
    func ownSessions() async throws -> [AccessJSON.Session] {
        guard let grant, let user = try await managerTables().users[grant.user] else { return [] }
        return user.sessions.filter { $0.isOpen(at: cluster.now()) }.reversed().map { session in
            var shown = AccessJSON.Session()
            shown.ID = session.name
            shown.BeganAt = session.beganAt.rfc3339
            shown.UsedAt = session.usedAt.rfc3339
            shown.ExpiresAt = session.expiresAt.rfc3339
            shown.Address = session.address
            shown.Client = session.client
            shown.IsCurrent = session.id == grant.session?.id
            return shown
        }
    }

    func endOwnSession(_ name: String) async throws {
        guard let grant, let session = try await ownSessions().first(where: { $0.ID == name }) else {
            throw Failure(.notFound, "you have no session \(name.debugDescription): it may have ended already")
        }
        guard !session.IsCurrent else {
            throw Failure(.failedPrecondition, "this is the session of your request: log out to end it")
        }
        try await changeSessions(under: grant, from: caller.origin) { $0.removeAll { $0.name == name } }
        revokeConnections()
    }

    private func grant(ofSession secret: String) async throws -> Grant {
        let digest = UserSecret.digest(of: secret.utf8)
        func holder(in tables: ClusterTables) throws(PasswordRefusal) -> Grant {
            let now = cluster.now()
            guard let user = tables.users(where: { $0.sessions.contains { $0.digest == digest } }).first,
                let session = user.sessions.first(where: { $0.digest == digest && $0.isOpen(at: now) }),
                var grant = try? Grant(user, key: [], at: now)
            else { throw .sessionEnded }
            grant.session = Grant.Session(id: session.id)
            return grant
        }
        // This manager's own state comes first, so that a wrong secret costs the leader nothing.
        if let own = appliedTables() { _ = try holder(in: own) }
        return try holder(in: try await managerTables())
    }

    private func changeSessions(
        under grant: Grant, from origin: String, _ edit: (inout [LoginSession]) -> Void
    ) async throws {
        try await keepingRecord(of: grant.caller(from: origin)).write { tables in
            guard var user = tables.users[grant.user] else { return [] }
            edit(&user.sessions)
            return user == tables.users[grant.user] ? [] : [.update(.user(user), bySpec: false)]
        }
    }
}

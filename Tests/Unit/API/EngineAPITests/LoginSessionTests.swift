import Access
import AccessSchema
import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import UserAPI

struct LoginSessionTests {
    private let start = Timestamp(nanoseconds: 1_790_000_000_000_000_000)

    private var ada: User {
        var user = User(id: UserID(value: 1), name: "ada")
        user.view = ["shop"]
        user.login = PersonalLogin(passwordHash: "", browserKey: [1], stamp: 1)
        return user
    }

    private func open(
        _ user: inout User, stays: Bool = false, after seconds: Int = 0, in tables: ClusterTables = ClusterTables()
    ) throws -> Grant {
        var request = AccessJSON.LoginRequest()
        request.Stays = stays
        return try user.openSession(SessionWish(request, at: "192.0.2.1"), in: tables, at: start + .seconds(seconds))
    }

    private func holds(_ grant: Grant, _ user: User, after seconds: Int = 0) -> Bool {
        (try? grant.check(user, at: start + .seconds(seconds))) != nil
    }

    @Test func `A session ends after an idle hour, and after a day of use`() throws {
        var user = ada
        let grant = try open(&user)
        #expect(holds(grant, user, after: 3599) && !holds(grant, user, after: 3600))
        user.sessions[0].usedAt = start + .seconds(86_000)
        #expect(holds(grant, user, after: 86_399) && !holds(grant, user, after: 86_400))
    }

    @Test func `A session that stays lasts for 30 days without a use, and needs a password`() throws {
        var user = ada
        let grant = try open(&user, stays: true)
        #expect(holds(grant, user, after: 30 * 86_400 - 1) && !holds(grant, user, after: 30 * 86_400))
        user.login = nil
        #expect(throws: Failure.self) { try open(&user, stays: true) }
    }

    @Test func `At the limit, the session that was used longest ago ends`() throws {
        var user = ada
        let grants = try (0..<UserLimits.browsersPerUser).map { try open(&user, after: $0) }
        user.sessions[0].usedAt = start + .seconds(100)
        _ = try open(&user, after: 100)
        #expect(grants.indices.filter { !holds(grants[$0], user, after: 100) } == [1])
    }

    @Test func `Other rights end the sessions, and a new expiry does not`() throws {
        var user = ada
        _ = try open(&user)
        var change = AccessJSON.UserChange()
        change.ExpiresInSeconds = 600
        try user.apply(change, invitation: [], in: ClusterTables(), at: start)
        #expect(user.sessions.count == 1)
        change.Admin = true
        try user.apply(change, invitation: [], in: ClusterTables(), at: start)
        #expect(user.sessions.isEmpty)
    }

    // For 0.9.0: its managers would drop a stored session.
    @Test func `During an upgrade, a login works but is not stored`() throws {
        var user = ada
        let tables = ClusterTables(format: StateFormat.lastRelease)
        let grant = try open(&user, in: tables)
        #expect(user == ada && holds(grant, user))
        #expect(throws: Failure.self) { try open(&user, stays: true, in: tables) }
        user.login?.stamp = 2
        #expect(!holds(grant, user))
    }
}

import AccessSchema
import DockerSchema
import Operations
import SwarmClient

/// The requests of the page's users and logins, below `/people`.
enum DashboardPeople: Hashable {
    case list, account
    case add(Wish), reset(Wish), remove(String)
    case sessions, endSession(String)

    struct Wish: Codable, Hashable {
        var name: String
        var admin: Bool?
        var deploy: [String]?
        var view: [String]?
        /// The caller's own, for whatever hands out an administrator's rights.
        var password: String?
        /// Whether the page goes on with ``DashboardRoles/admit(_:)``.
        var admits: Bool?
        /// Whether the user logs in through the OpenID Connect provider.
        var oidc: Bool?
    }

    private struct Account: Codable {
        var identity: AccessJSON.Identity
        /// Whether ``DashboardSeat/recheck(_:)`` wants a password.
        var asksPassword: Bool
    }

    private struct Link: Codable {
        var secret: String?
        /// The whole link, in place of a secret, for a user of the provider.
        var url: String?
        var until: String?
        /// Nil unless the dashboard is enabled.
        var base: String?
        var warnings: [String]
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        switch (method, words, try? DockerJSON.decode(Wish.self, from: body)) {
        case ("GET", [], _): self = .list
        case ("GET", ["account"], _): self = .account
        case ("POST", ["add"], let wish?): self = .add(wish)
        case ("POST", ["reset"], let wish?) where !wish.name.contains("/"): self = .reset(wish)
        case ("POST", ["remove"], let wish?) where !wish.name.contains("/"): self = .remove(wish.name)
        case ("GET", ["sessions"], _): self = .sessions
        case ("POST", _, _) where words.dropLast() == ["sessions"]: self = .endSession(words[1])
        default: return nil
        }
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine = seat.engine
        var change = AccessJSON.UserChange()
        switch self {
        case .list: return try .json(try await engine.get(["users"], as: [AccessJSON.User].self))
        case .account:
            let identity = try await engine.get(["whoami"], as: AccessJSON.Identity.self)
            let asksPassword = seat.session != nil && identity.IsByProvider != true
            return try .json(Account(identity: identity, asksPassword: asksPassword))
        case .add(let wish):
            if wish.admin == true { try await seat.recheck(wish.password ?? "") }
            (change.Admin, change.AddDeploy, change.AddView) = (wish.admin, wish.deploy, wish.view)
            let unprepared: [String] = wish.admits == true ? [] : wish.deploy ?? []
            return try await DashboardPeople.invite(wish, change, "create", engine, unprepared: unprepared)
        case .reset(let wish):
            if try await engine.get(["users", wish.name], as: AccessJSON.User.self).Admin {
                try await seat.recheck(wish.password ?? "")
            }
            change.RemoveLogin = true
            return try await DashboardPeople.invite(wish, change, "update", engine)
        case .remove(let name): try await engine.send("DELETE", ["users", name])
        case .sessions: return try .json(try await engine.get(["whoami", "sessions"], as: [AccessJSON.Session].self))
        case .endSession(let id): try await engine.send("DELETE", ["whoami", "sessions", id])
        }
        return try .json([String]())
    }

    /// - Parameter unprepared: the patterns of the stacks whose open steps are among the warnings.
    private static func invite(
        _ wish: Wish, _ change: AccessJSON.UserChange, _ verb: String, _ engine: EngineClient,
        unprepared: [String] = []
    ) async throws -> DashboardAnswer {
        var change = change
        if wish.oidc == true {
            change.ProviderLinkForSeconds = AccessJSON.UserChange.usualSeconds
        } else {
            change.LinkForSeconds = AccessJSON.UserChange.usualSeconds
        }
        let base = try await engine.dashboardURL()
        let answer = try await engine.changeUser(wish.name, change, verb)
        let steps: [String] = await StackAdmission.openSteps(for: wish.name, deploying: unprepared, engine)
        return try .json(
            Link(
                secret: answer.LinkSecret, url: answer.ProviderLink, until: answer.User.LinkUntil, base: base,
                warnings: answer.Warnings + steps)
        )
    }
}

extension DashboardSeat {
    /// Checks the password of this seat's login again, before something that a borrowed browser must not do.
    func recheck(_ password: String) async throws {
        guard session != nil else { return }
        try await engine.send("POST", ["whoami", "login"], [], AccessJSON.LoginChange(Password: password))
    }
}

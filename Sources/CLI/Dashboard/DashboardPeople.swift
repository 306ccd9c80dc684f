import AccessSchema
import DockerSchema
import Operations
import SwarmClient

/// The requests of the page's users and logins, below `/people`.
enum DashboardPeople: Hashable {
    case list, account
    case add(Wish), reset(String), remove(String)
    case changeLogin(AccessJSON.LoginChange)

    struct Wish: Codable, Hashable {
        var name: String
        var admin: Bool?
        var deploy: [String]?
        var view: [String]?
    }

    private struct Account: Codable {
        var identity: AccessJSON.Identity
        /// Whether ``DashboardSeat/recheck(_:)`` wants a password.
        var asksPassword: Bool
    }

    private struct Link: Codable {
        var secret: String?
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
        case ("POST", ["reset"], let wish?): self = .reset(wish.name)
        case ("POST", ["remove"], let wish?) where !wish.name.contains("/"): self = .remove(wish.name)
        case ("POST", ["account"], _):
            guard let change = try? DockerJSON.decode(AccessJSON.LoginChange.self, from: body) else { return nil }
            self = .changeLogin(change)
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
            let asksPassword = seat.session != nil || seat.checkSharedPassword != nil
            return try .json(Account(identity: identity, asksPassword: asksPassword))
        case .add(let wish):
            (change.Admin, change.AddDeploy, change.AddView) = (wish.admin, wish.deploy, wish.view)
            return try await DashboardPeople.invite(wish.name, change, "create", engine)
        case .reset(let name):
            change.RemoveLogin = true
            return try await DashboardPeople.invite(name, change, "update", engine)
        case .remove(let name): try await engine.send("DELETE", ["users", name])
        case .changeLogin(let change): try await engine.send("POST", ["whoami", "login"], [], change)
        }
        return try .json([String]())
    }

    private static func invite(
        _ name: String, _ change: AccessJSON.UserChange, _ verb: String, _ engine: EngineClient
    ) async throws -> DashboardAnswer {
        var change = change
        change.LinkForSeconds = AccessJSON.UserChange.usualSeconds
        let base = try await engine.dashboardURL()
        let answer = try await engine.changeUser(name, change, verb)
        return try .json(
            Link(secret: answer.LinkSecret, until: answer.User.LinkUntil, base: base, warnings: answer.Warnings))
    }
}

extension DashboardSeat {
    /// Checks the password of this seat's login again, before something that a borrowed browser must not do.
    func recheck(_ password: String) async throws {
        try checkSharedPassword?(password)
        guard session != nil else { return }
        try await engine.send("POST", ["whoami", "login"], [], AccessJSON.LoginChange(Password: password))
    }
}

import AccessSchema
import DockerSchema
import Operations
import SwarmClient

/// The requests of the settings of single sign-on, below `/provider`.
enum DashboardSignOn: Hashable {
    case inspect, test, remove
    case change(AccessJSON.ProviderChange, password: String)
    case unblock(String)

    private struct Wish: Codable {
        var change: AccessJSON.ProviderChange?
        /// The caller's own, because a group can be given an administrator's rights.
        var password: String?
        var name: String?
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ body: [UInt8]) {
        let wish: Wish? = try? DockerJSON.decode(Wish.self, from: body)
        switch (method, words, wish?.change, wish?.name) {
        case ("GET", [], _, _): self = .inspect
        case ("POST", [], let change?, _): self = .change(change, password: wish?.password ?? "")
        case ("POST", ["test"], _, _): self = .test
        case ("POST", ["remove"], _, _): self = .remove
        case ("POST", ["unblock"], _, let name?): self = .unblock(name)
        default: return nil
        }
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine: EngineClient = seat.engine
        switch self {
        case .inspect: return try .json(try await engine.signOn())
        case .test: return try .json(try await engine.testSignOn())
        case .remove: try await engine.removeSignOn()
        case .unblock(let name): try await engine.unblock(name)
        case .change(let change, let password):
            try await seat.recheck(password)
            return try .json(try await engine.changeSignOn(change))
        }
        return try .json([String]())
    }
}

extension DashboardServer {
    /// Passes a step of a login through the provider to the daemon, with the origin that the browser itself has stated.
    func answer(_ step: AccessJSON.ProviderStep, of caller: DashboardCaller) async throws -> DashboardAnswer {
        var step: AccessJSON.ProviderStep = step
        step.Dashboard = caller.origin
        if step.Step == .finish { return try await logIn(with: .provider(step), caller) }
        return try .json(try await UserSession.offer(for: step, from: caller.address, at: try socketForLogins()))
    }
}

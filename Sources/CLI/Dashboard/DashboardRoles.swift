import AccessSchema
import DockerSchema
import Operations
import SwarmClient

/// The requests below `/roles`, which change a user's role and prepare stacks for their deployers.
enum DashboardRoles: Hashable {
    case steps(patterns: [String])
    case admit(Admissions)
    case change(Role)

    struct Admissions: Codable, Hashable {
        var name: String
        var deploy: [String]
        /// The steps that the administrator has seen and confirmed.
        var stacks: [StackAdmission]
        var restarts: Bool
    }

    struct Role: Codable, Hashable {
        var name: String
        var admin: Bool?
        var deploy, view: [String]?
        /// The caller's own, for a new administrator.
        var password: String?
    }

    private struct Steps: Encodable {
        var admission: StackAdmission
        var lacks, notes: [String]
        var amountsToRoot: Bool
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        func read<Wish: Decodable>(_ type: Wish.Type) -> Wish? { try? DockerJSON.decode(type, from: body) }
        let request: DashboardRoles? =
            switch (method, words.joined(separator: "/")) {
            case ("GET", "steps"): .steps(patterns: (query["deploy"] ?? "").split(separator: ",").map(String.init))
            case ("POST", "admit"): read(Admissions.self).map { .admit($0) }
            case ("POST", "change"): read(Role.self).flatMap { $0.name.contains("/") ? nil : .change($0) }
            default: nil
            }
        guard let request else { return nil }
        self = request
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine: EngineClient = seat.engine
        switch self {
        case .steps(let patterns):
            let all: [StackAdmission] = try await StackAdmission.all(matching: patterns, engine)
            return try .json(
                all.map { Steps(admission: $0, lacks: $0.lackLines, notes: $0.notes, amountsToRoot: $0.amountsToRoot) })
        case .admit(let wish):
            // A browser that stops waiting must not end a restart halfway. Its waits have a timeout.
            try await Task {
                for stack in wish.stacks { try await stack.carryOut(restarts: wish.restarts, engine) }
            }.value
            return try .json(await StackAdmission.openSteps(for: wish.name, deploying: wish.deploy, engine))
        case .change(let role):
            let user: AccessJSON.User = try await engine.get(["users", role.name])
            if role.admin == true, !user.Admin { try await seat.recheck(role.password ?? "") }
            return try .json(try await engine.changeUser(role.name, role.change(from: user), "update").Warnings)
        }
    }
}

extension DashboardRoles.Role {
    fileprivate func change(from user: AccessJSON.User) -> AccessJSON.UserChange {
        var change: AccessJSON.UserChange = AccessJSON.UserChange()
        change.Admin = admin == true
        // An administrator loses all patterns anyway.
        if admin == true { return change }
        change.AddDeploy = (deploy ?? []).filter { !user.Deploy.contains($0) }
        change.RemoveDeploy = user.Deploy.filter { deploy?.contains($0) != true }
        change.AddView = (view ?? []).filter { !user.View.contains($0) }
        change.RemoveView = user.View.filter { view?.contains($0) != true }
        return change
    }
}

import Access
package import AccessSchema
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

/// The steps that a running stack needs before its deployers can deploy it and enter its tasks.
package struct StackAdmission: Codable, Hashable, Sendable {
    package let stack: String
    package let entry: StackEntry

    package init(stack: String, entry: StackEntry) {
        self.stack = stack
        self.entry = entry
    }

    /// Lists the stacks that match a pattern and need a step.
    package static func all(matching patterns: [String], _ engine: EngineClient) async throws -> [StackAdmission] {
        if patterns.isEmpty { return [] }
        let rights: Rights = .limited(deploy: patterns, view: [])
        var found: [StackAdmission] = []
        for stack in try await engine.stackNames() where rights.mayDeploy(stack) {
            let entry: StackEntry = try await engine.get(["stacks", stack, "entry"])
            if entry != StackEntry() { found.append(StackAdmission(stack: stack, entry: entry)) }
        }
        return found
    }

    /// Warnings for an administrator who has let a user deploy these patterns.
    package static func openSteps(for user: String, deploying patterns: [String], _ engine: EngineClient) async
        -> [String]
    {
        // The change of the user is made, so its link or invitation must not be lost to this request.
        ((try? await all(matching: patterns, engine)) ?? []).flatMap { $0.openSteps(for: user) }
    }

    private var lacks: [Allowance] { [Allowance](known: entry.Lacks) }

    /// A line for each missing exception.
    package var lackLines: [String] {
        lacks.map { allowance in
            allowance.description + (allowance.wayToRoot.map { ", which amounts to root: \($0)" } ?? "")
        }
    }

    package var amountsToRoot: Bool { lacks.contains { $0.wayToRoot != nil } }

    /// The consequences that no step changes.
    package var notes: [String] {
        entry.Refusals.map { "deployers cannot deploy \($0.Subject): \($0.Reason)" }
            + entry.LosesSocket.map {
                "service \($0) binds the API's socket, and its next tasks get one that only views"
            }
    }

    func openSteps(for user: String) -> [String] {
        // Only the tasks of a stack with a policy are confined, and this command creates one.
        let allow: String = "`swarmctl stack allow --as-it-runs \(stack)`"
        var steps: [String] = []
        if !lacks.isEmpty {
            steps.append("\(user) cannot deploy \(stack) until \(allow) allows \(lackLines.joined(separator: "; "))")
        }
        if !entry.Closed.isEmpty {
            steps.append(
                "\(user) gets no shell in \(stack) until its tasks are replaced: run \(allow), and then "
                    + "`swarmctl service restart \(entry.Closed.joined(separator: " "))`")
        }
        return steps
    }

    /// Adds exactly the listed exceptions, whatever the stack has come to use since they were listed.
    ///
    /// - Parameter restarts: whether the listed services are restarted, so that their new tasks are confined.
    package func carryOut(restarts: Bool, _ engine: EngineClient) async throws {
        try await engine.send("POST", ["stacks", stack, "policy"], [], PolicyChange(Add: entry.Lacks))
        guard restarts, !entry.Closed.isEmpty else { return }
        let services: [Docker.Service] = try await engine.services(ofStack: stack)
        try await Restart(of: services.filter { entry.Closed.contains($0.Spec.Name ?? "") }, engine).run(engine)
    }
}

package import Compose
import DockerSchema
package import SourceSchema
package import SwarmClient

/// The stored variables of stacks.
extension EngineClient {
    package func variableList(ofStack name: String) async throws -> StackVariableList {
        try await get(["stacks", name, "variables"], as: StackVariableList.self)
    }

    /// Empty for a user who may not list them.
    package func variables(ofStack name: String) async throws -> StoredVariables {
        // The compose reader says what is wrong with the name.
        guard ComposeLoader.isStackName(name) else { return StoredVariables() }
        let path = ["stacks", name, "variables"]
        do {
            // The audit log records each reading of values.
            if try await get(path, as: StackVariableList.self).Names.isEmpty { return StoredVariables() }
        } catch let failure as CommandFailure where failure.isForbidden {
            // The deployment's own requests report a lack of rights.
            return StoredVariables()
        }
        let answer: StackVariableValues = try await post(path + ["values"])
        return StoredVariables(answer.Values, untrusted: answer.Untrusted)
    }

    /// - Returns: sentences that say what has changed, and how the services get it.
    package func changeVariables(
        ofStack name: String, setting values: [String: String] = [:], removing removed: [String] = []
    ) async throws -> [String] {
        let (lines, next) = try await storeVariables(ofStack: name, setting: values, removing: removed)
        return lines + [next?.advice(forStack: name)].compactMap { $0 }
    }

    /// - Returns: sentences that say what has changed. The step is nil if nothing has.
    package func storeVariables(ofStack name: String, setting values: [String: String], removing removed: [String] = [])
        async throws -> (lines: [String], next: StackVariableList.Step?)
    {
        let change = StackVariableChange(Values: values, Remove: removed)
        let list: StackVariableList = try await post(["stacks", name, "variables"], [], change)
        var notes = list.Overridden.filter { values[$0] != nil }.map {
            "Commits keep the value that `git follow` has for \($0), until an administrator removes it there"
        }
        if let unused = list.Unused, let first = unused.first {
            notes.append(
                "No service gets \(unused.joined(separator: ", ")): name each variable in the compose file, as in "
                    + "`environment: [\(first)]`")
        }
        guard let next = list.Next else { return (["The variables of stack \(name) are unchanged"] + notes, nil) }
        var lines: [String] = []
        if !values.isEmpty { lines.append("Stored \(values.keys.sorted().joined(separator: ", ")) for stack \(name)") }
        if !removed.isEmpty { lines.append("Removed \(removed.sorted().joined(separator: ", ")) from stack \(name)") }
        return (lines + notes, next)
    }
}

extension StackVariableList.Step {
    package func advice(forStack name: String) -> String {
        switch self {
        case .wait: "The stack is deployed again: `swarmctl stack wait \(name)` waits for that"
        case .resume: "The stack is paused: `swarmctl git resume \(name)` deploys the change"
        case .sync: "The stack has been removed: `swarmctl git sync --deploy \(name)` deploys it again"
        case .push: "To deploy the change, run `git push` again; it needs no new commit"
        case .deploy: "To deploy the change, run `swarmctl stack deploy \(name)` with the stack's compose files"
        }
    }
}

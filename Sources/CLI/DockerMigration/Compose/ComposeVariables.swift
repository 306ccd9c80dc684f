import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Operations
import SourceSchema
import StackClient
import SwarmClient

/// Stored variables outlive a return to Compose, because one may be the only copy of a password. Compose does not read
/// them, but the next take-over does, in place of `.env`.
enum ComposeVariables {
    /// Names the variables that stay after `--back`; nil if the stack has none.
    static func note(onReturnOf stack: String, _ engine: EngineClient) async throws -> String? {
        let names: [String] = try await engine.variableList(ofStack: stack).Names
        guard !names.isEmpty else { return nil }
        return "the stored variables of \(stack) stay here: \(names.joined(separator: ", ")). Compose does not read "
            + "them, so copy the values that it needs from `swarmctl stack config --decrypt --stack \(stack)` to .env. "
            + "They override .env at the next take-over, unless you run `swarmctl stack env rm --all \(stack)`"
    }

    /// A sentence for each stored variable that gives a service another value than its container has. Pure.
    static func differences(of plan: StackPlan, _ comparisons: [ComposeDifferences]) -> [String] {
        plan.usedStoredVariables.sorted { $0.key < $1.key }.compactMap { name, value in
            let containers: [String] = comparisons.filter { comparison in
                let service = plan.services.first { $0.spec.name == comparison.container.serviceName }
                let isUsed: Bool = value.isEmpty || service?.storedValues.contains(value) == true
                return isUsed && comparison.differs(inValue: value, of: name)
            }.map(\.container.name)
            guard !containers.isEmpty else { return nil }
            return "the stored variable \(name) overrides .env, and differs from its value in "
                + "\(containers.joined(separator: ", ")): `swarmctl stack env rm \(plan.name) \(name)` removes it"
        }
    }
}

package import AccessSchema
import Compose
import SwarmClient

extension KeptStack {
    /// The stored variables with which the files are read. Setting them stores nothing.
    package var storedValues: [String: String] {
        get { stored.values }
        set { stored = StoredVariables(newValue) }
    }
}

extension StackDeployment {
    /// The parts of the plan that the managers would refuse a deployer of the stack, whoever asks.
    package func findingsForDeployers() async throws -> [PolicyFinding] {
        var muted = engine
        muted.output = CommandOutput { _ in }
        let placed = try await PlacedFolders(plan, policy, muted).plan
        return try await PolicyVerdict(on: placed, removing: [], ofAnyUser: true, engine)?.findings ?? []
    }
}

import ClusterModel
import ClusterState
public import EnginePorts
import LoopCore
import Orchestration
import Primitives

extension FakeCluster {
    /// Runs the leader's real loop for deployments while a plan, a retry or an ending is under way, until it is cancelled.
    /// It rests otherwise, so that the state changes only when a test asks for it.
    public func executePlans(check: @escaping ServiceCheck) async throws {
        var loop = DeploymentLoop(validate: { (spec: ServiceSpec, tables: ClusterTables) throws(Failure) in
            do { _ = try check(spec, tables) } catch { throw error as? Failure ?? Failure(.internal, "\(error)") }
        })
        var random = SeededRandom(seed: 1)
        let start = ContinuousClock.now
        for await _ in proposals.stream {
            while try needsLeader() {
                let output = loop.run(try tables(), changes: nil, now: now() + (.now - start), random: &random)
                // As in a real leader, a refused transaction is planned again.
                for transaction in output.transactions { _ = try? await propose(transaction) }
                try await Task.sleep(for: .milliseconds(output.transactions.isEmpty ? 20 : 0))
            }
        }
    }

    private func needsLeader() throws -> Bool {
        let tables = try tables()
        return tables.deployments.sorted.contains { deployment in
            guard !deployment.isFinished else {
                // The plan of a rollback that cannot be retried is deleted in the next run.
                return deployment.isRolledBack && tables.plan(of: deployment) != nil
                    && DeploymentQueue(ofStack: deployment.stack, in: tables).obstacle(toRetrying: deployment) != nil
            }
            let hasVerdict: Bool =
                deployment.cause != nil || deployment.steps.contains { $0.kind == .watch && $0.state == .done }
            return deployment.isExecuting || deployment.retries != nil || deployment.client == .detached && hasVerdict
        }
    }
}

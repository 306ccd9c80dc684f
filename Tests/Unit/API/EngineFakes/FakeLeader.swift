import ClusterModel
import ClusterState
public import EngineAPI
import Orchestration
import Primitives

extension FakeCluster {
    /// Runs the leader's real loop for deployments while a plan or a retry is under way, until it is cancelled. It rests
    /// otherwise, so that the state changes only when a test asks for it.
    public func executePlans(check: @escaping ServiceCheck) async throws {
        var loop = DeploymentLoop(validate: { (spec: ServiceSpec, tables: ClusterTables) throws(Failure) in
            do { _ = try check(spec, tables) } catch { throw error as? Failure ?? Failure(.internal, "\(error)") }
        })
        var random = SeededRandom(seed: 1)
        let start = ContinuousClock.now
        for await _ in proposals.stream {
            while try tables().deployments.sorted.contains(where: {
                $0.isExecuting || $0.retries != nil && !$0.isFinished
            }) {
                let output = loop.run(try tables(), changes: nil, now: now() + (.now - start), random: &random)
                // As in a real leader, a refused transaction is planned again.
                for transaction in output.transactions { _ = try? await propose(transaction) }
                try await Task.sleep(for: .milliseconds(output.transactions.isEmpty ? 20 : 0))
            }
        }
    }
}

import ClusterModel
import EnginePorts
import LinuxSystem
import NodeExchange
import Primitives
import Problems

/// The nodes' answers about their volumes.
struct VolumeSurvey {
    /// By node and volume name. A node that did not answer is missing.
    var readings: [NodeID: [String: VolumeReading]] = [:]
    var warnings: [String] = []

    fileprivate mutating func note(_ answer: Result<[VolumeReading], any Error>, of node: Node) {
        switch answer {
        case .success(let found): readings[node.id] = Dictionary(found.map { ($0.name, $0) }) { first, _ in first }
        case .failure(let error):
            let reason = (error as? Failure)?.message ?? "\(error)"
            warnings.append("node \(node.hostname) has not told the sizes and users of its volumes: \(reason)")
        }
    }
}

extension ClusterAPI {
    func survey(_ nodes: [Node], measures: Bool) async -> VolumeSurvey {
        let timeout = measures ? EngineLimits.volumeSizeTimeout : EngineLimits.volumeSurveyTimeout
        let answers = await ask(nodes, within: timeout) { try await $0.survey($1, measures: measures, timeout: $2) }
        return answers.reduce(into: VolumeSurvey()) { $0.note($1.1, of: $1.0) }
    }

    /// Asks the nodes concurrently. One deadline covers all of them, so that silent nodes do not add up.
    func ask<Item: Sendable>(
        _ nodes: [Node], within timeout: Duration,
        _ question: @escaping @Sendable (any ClusterVolumePort, Node, Duration) async throws -> [Item]
    ) async -> [(Node, Result<[Item], any Error>)] {
        guard let port = clusterVolumes else { return [] }
        let deadline = ContinuousClock.now + timeout
        @Sendable func ask(_ node: Node) async -> Result<[Item], any Error> {
            guard node.status.state == .ready else { return .failure(Failure(.unavailable, "it is \(node.absence)")) }
            let left = deadline - ContinuousClock.now
            guard left > .zero else { return .failure(Failure(.deadlineExceeded, "other nodes took all the time")) }
            do { return .success(try await question(port, node, left)) } catch { return .failure(error) }
        }
        return Array(zip(nodes, await nodes.concurrentMap(limit: EngineLimits.surveyedNodesAtOnce, ask)))
    }
}

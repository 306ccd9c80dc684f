import ClusterModel
import Primitives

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

extension Node {
    /// The word of `node ls` for a node that is not ready.
    var absence: String { status.state == .disconnected ? "disconnected" : "down" }
}

extension EngineAPI {
    /// Asks the nodes concurrently. One deadline covers all of them, so that silent nodes do not add up.
    func survey(_ nodes: [Node], measures: Bool) async -> VolumeSurvey {
        guard let port = clusterVolumes else { return VolumeSurvey() }
        let deadline =
            ContinuousClock.now + (measures ? EngineLimits.volumeSizeTimeout : EngineLimits.volumeSurveyTimeout)
        @Sendable func ask(_ node: Node) async -> Result<[VolumeReading], any Error> {
            guard node.status.state == .ready else { return .failure(Failure(.unavailable, "it is \(node.absence)")) }
            let left = deadline - ContinuousClock.now
            guard left > .zero else { return .failure(Failure(.deadlineExceeded, "other nodes took all the time")) }
            do { return .success(try await port.survey(node, measures: measures, timeout: left)) } catch {
                return .failure(error)
            }
        }
        return await withTaskGroup(of: (Node, Result<[VolumeReading], any Error>).self) { group in
            var survey = VolumeSurvey()
            for (index, node) in nodes.enumerated() {
                if index >= EngineLimits.surveyedNodesAtOnce, let (done, answer) = await group.next() {
                    survey.note(answer, of: done)
                }
                group.addTask {
                    let answer = await ask(node)
                    return (node, answer)
                }
            }
            for await (node, answer) in group { survey.note(answer, of: node) }
            return survey
        }
    }
}

public import ClusterModel
public import Primitives

/// Turns a node's samples into conditions that change rarely, because the managers store each change.
public struct ConditionTracker: Sendable {
    public enum Transition: Hashable, Sendable {
        case reported(NodeCondition)
        case ended(NodeCondition.Kind)
    }

    private enum Phase {
        case suspected(since: Instant)
        case present(NodeCondition, text: String, wellSince: Instant?)
    }

    private var phases: [NodeCondition.Kind: Phase] = [:]
    private let start: Instant
    private var isSettled = false
    /// Gives the conditions of the disk their present figures and their users.
    public var diskReport: DiskReport?

    public init(now: Instant) { start = now }

    /// Sorted by kind. Nil while it is too early to say that the node has none.
    public var conditions: [NodeCondition]? {
        guard isSettled else { return nil }
        return phases.values.compactMap { phase -> NodeCondition? in
            guard case .present(var condition, let text, _) = phase else { return nil }
            if let diskReport, condition.kind == .disk || condition.kind == .inodes {
                condition.measured = "\(text) (\(diskReport.figures(of: condition.kind)))"
                condition.diskUsers = diskReport.largestUsers(of: condition.kind)
            }
            return condition
        }.sorted { $0.kind < $1.kind }
    }

    /// Whether a shortage of space or inodes is suspected or present.
    public var isDiskShort: Bool { phases[.disk] != nil || phases[.inodes] != nil }

    /// - Parameter samples: kinds that are missing stay as they are.
    public mutating func onSamples(_ samples: [NodeCondition.Kind: ConditionSample], now: Instant) -> [Transition] {
        let transitions = samples.sorted { $0.key < $1.key }.compactMap { take($0.value, of: $0.key, now: now) }
        if !isSettled {
            // An early report would end the stored conditions that are only suspected so far.
            let areAllPresent = phases.values.allSatisfy { if case .present = $0 { true } else { false } }
            isSettled = !phases.isEmpty && areAllPresent || now >= start + ConditionLimits.settlingTime
        }
        return transitions
    }

    private mutating func take(_ sample: ConditionSample, of kind: NodeCondition.Kind, now: Instant) -> Transition? {
        switch (phases[kind] ?? .suspected(since: now), sample) {
        case (.suspected, .well), (.suspected, .undecided): phases[kind] = nil
        case (.suspected(let since), .sick) where now < since + ConditionLimits.onset(of: kind):
            phases[kind] = .suspected(since: since)
        case (.present(_, _, let since?), .well) where now >= since + ConditionLimits.recoveryTime:
            phases[kind] = nil
            return .ended(kind)
        case (.present(var condition, let text, let since), .well):
            if kind == .overlay || kind == .networkProcess { condition.isRecovering = true }
            phases[kind] = .present(condition, text: text, wellSince: since ?? now)
        case (.present(let condition, let text, _), .undecided):
            phases[kind] = .present(condition, text: text, wellSince: nil)
        case (.present(var condition, let known, _), .sick(let text, _, let peers, let isRecovering))
        where text == known && peers.sorted() == condition.silentPeers:
            condition.isRecovering = isRecovering
            phases[kind] = .present(condition, text: text, wellSince: nil)
        case (_, .sick(let text, let figures, let peers, let isRecovering)):
            var condition = NodeCondition(
                kind: kind, measured: figures.map { "\(text) (\($0))" } ?? text, silentPeers: peers.sorted())
            condition.isRecovering = isRecovering
            phases[kind] = .present(condition, text: text, wellSince: nil)
            return .reported(condition)
        }
        return nil
    }
}

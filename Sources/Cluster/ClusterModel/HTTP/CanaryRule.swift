public import Primitives

/// Tries a service's new version with a share of the front door's requests before the update replaces any task.
///
/// Configured with service labels: `swarm.canary` is the share, and `swarm.canary.KEY` are the other settings.
public struct CanaryRule: Hashable, Sendable {
    /// Stacks use the same words, with `_` for `-`.
    public enum Key: String, Hashable, Sendable, CaseIterable {
        case share, header
        case promoteAfter = "promote-after"
        case maxErrors = "max-errors"
        case maxLatency = "max-latency"

        public var label: String { self == .share ? CanaryRule.label : "\(CanaryRule.label).\(rawValue)" }
    }

    public static let label = OwnLabel.canary.name

    /// The share of the requests that go to the canary, 0 to 99.
    public var percent: UInt64 = 0
    /// The name of a request header whose value `always` or `never` decides instead of the share.
    public var header: String?
    /// Nil waits for a user.
    public var promoteAfter: Duration? = ModelLimits.canaryTime
    /// How much larger than the old tasks' its share of failed requests may be, 0 to 1.
    public var maxErrors = ModelLimits.canaryErrors
    /// How many times as long as the old tasks it may take for an answer.
    public var maxLatency = ModelLimits.canaryLatency

    /// Whether the name has the prefix of these labels. Unknown labels count too, so that they are rejected.
    public static func isLabel(_ name: String) -> Bool { OwnLabel.canary.covers(name) }

    /// - Returns: nil for a service without these labels.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public init?(labels: [String: String]) throws(Failure) {
        let own = labels.keys.filter(CanaryRule.isLabel)
        if own.isEmpty { return nil }
        let known = Key.allCases.map(\.label)
        if let unknown = own.filter({ !known.contains($0) }).min() {
            throw Failure(
                .invalidArgument, "the label \(unknown) is not known: there are \(known.joined(separator: ", "))")
        }
        for key in Key.allCases {
            guard let text = labels[key.label], let expected = set(key, to: text) else { continue }
            throw Failure(label: key.label, "\(text.debugDescription) is not \(expected)")
        }
        if percent == 0, header == nil {
            throw Failure(
                label: CanaryRule.label, "no request would reach the canary: give a share, such as 10%, or a header")
        }
    }

    /// - Returns: what was expected, if the text is invalid.
    private mutating func set(_ key: Key, to text: String) -> String? {
        func thousandths(before unit: Character) -> Int64? {
            text.last == unit ? Int64(decimal: String(text.dropLast()), times: 1000) : nil
        }
        switch key {
        case .share:
            guard text.last == "%", let number = UInt64(text.dropLast()), number < 100 else {
                return "a share from 0% to 99%"
            }
            percent = number
        case .header:
            guard HTTPRoute.Header.isName(text), text.utf8.count <= ModelLimits.objectNameCharacters else {
                return "the name of a header, such as X-Canary"
            }
            header = text
        case .promoteAfter:
            promoteAfter = Duration(goNotation: text)
            guard text == "manual" || promoteAfter.map(ModelLimits.trafficTimes.contains) == true else {
                return "manual, or a duration from 1s to 720h, such as 5m"
            }
        case .maxErrors:
            guard let share = thousandths(before: "%"), (0...100_000).contains(share) else {
                return "a share, such as 1% or 0.1%"
            }
            maxErrors = Double(share) / 100_000
        case .maxLatency:
            guard let factor = thousandths(before: "x"), factor >= 1000 else { return "a factor, such as 2x or 1.5x" }
            maxLatency = Double(factor) / 1000
        }
        return nil
    }

    /// The number of canary tasks, so that none gets more requests than an old task did.
    public func tasks(among replicas: Int) -> Int { max(1, (replicas * Int(percent) + 99) / 100) }
}

extension ServiceSpec {
    /// Ignores errors, because stored specs have been validated.
    public var canary: CanaryRule? { hasRoutes ? try? CanaryRule(labels: labels) : nil }
}

extension Service {
    /// Whether its update waits for the verdict on its canary tasks.
    public var isTestingCanary: Bool { update?.state == .updating && update?.isCanary == true }
}

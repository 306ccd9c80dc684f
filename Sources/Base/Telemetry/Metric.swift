/// A metric's type, name and help text.
public struct MetricDefinition: Hashable, Sendable {
    public enum Kind: String, Hashable, Sendable {
        case counter, gauge, histogram
    }

    public let kind: Kind
    public let name: String
    let help: String

    private init(_ kind: Kind, _ name: String, _ help: String) {
        self.kind = kind
        self.name = name
        self.help = help
    }

    /// - Parameter name: ends with `_total`.
    static func counter(_ name: String, _ help: String) -> Self { Self(.counter, name, help) }
    static func gauge(_ name: String, _ help: String) -> Self { Self(.gauge, name, help) }
    /// - Parameter name: ends with `_seconds`.
    static func histogram(_ name: String, _ help: String) -> Self { Self(.histogram, name, help) }
}

/// The metrics of one subject. Only conforming types can be exported, so that ``Metrics/all`` is complete.
public protocol Metric: Sendable {
    var definition: MetricDefinition { get }
}

/// The metrics of this program.
public enum Metrics {
    public static let all: [MetricDefinition] = [
        EngineMetric.allCases.map(\.definition), ClusterMetric.allCases.map(\.definition),
        RaftMetric.allCases.map(\.definition), NetworkMetric.allCases.map(\.definition),
        UsageMetric.allCases.map(\.definition), TrafficMetric.allCases.map(\.definition),
        PressureMetric.allCases.map(\.definition), LimitMetric.allCases.map(\.definition),
    ].flatMap { $0 }
}

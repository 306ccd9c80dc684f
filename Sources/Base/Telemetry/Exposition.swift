import Primitives

/// The response to a Prometheus scrape. Each metric appears once, with all its samples.
///
/// https://prometheus.io/docs/instrumenting/exposition_formats/ and https://prometheus.io/docs/specs/om/open_metrics_spec/
public struct Exposition: Sendable {
    public enum Format: Sendable {
        case prometheus
        /// Nearly identical. Prometheus prefers it.
        case openMetrics

        /// Selects the format with the highest weight, or on a tie the first one listed.
        ///
        /// - Parameter accept: the request's `Accept` header.
        public init(accept: String?) {
            self = .prometheus
            var most = 0.0
            for choice in (accept ?? "").lowercased().split(separator: ",") {
                let words = choice.split(separator: ";").map { $0.filter { $0 != " " && $0 != "\t" } }
                let weight = words.dropFirst().first { $0.hasPrefix("q=") }.map { Double($0.dropFirst(2)) ?? 0 } ?? 1
                guard weight > most else { continue }
                switch words.first {
                case "application/openmetrics-text": (self, most) = (.openMetrics, weight)
                case "text/plain": (self, most) = (.prometheus, weight)
                default: continue
                }
            }
        }

        public var contentType: String {
            switch self {
            case .prometheus: "text/plain; version=0.0.4; charset=utf-8"
            case .openMetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8"
            }
        }
    }

    private let format: Format
    private var bytes: [UInt8] = []

    public init(_ format: Format, reserving count: Int = 0) {
        self.format = format
        bytes.reserveCapacity(count)
    }

    /// - Parameter body: adds all samples of the metric. A metric without samples is omitted.
    public mutating func add(_ metric: some Metric, _ body: (inout Samples) -> Void) {
        var samples = Samples(metric.definition, format)
        swap(&samples.bytes, &bytes)
        body(&samples)
        swap(&samples.bytes, &bytes)
    }

    /// Adds a metric with a single sample.
    public mutating func add(_ metric: some Metric, _ value: UInt64, _ labels: MetricLabels = [:]) {
        add(metric) { $0.add(value, labels) }
    }

    public mutating func add(_ metric: some Metric, _ value: Bool) { add(metric, value ? 1 : 0) }
    public mutating func add(_ metric: some Metric, _ histogram: Histogram) { add(metric) { $0.add(histogram) } }

    public consuming func finish() -> [UInt8] {
        if format == .openMetrics { bytes += "# EOF\n".utf8 }
        return bytes
    }
}

/// The samples of one metric, one per line.
public struct Samples: Sendable {
    private let definition: MetricDefinition
    private let format: Exposition.Format
    fileprivate var bytes: [UInt8] = []
    private var isBegun = false

    fileprivate init(_ definition: MetricDefinition, _ format: Exposition.Format) {
        self.definition = definition
        self.format = format
    }

    public mutating func add(_ value: UInt64, _ labels: MetricLabels = [:]) {
        begin(labels)
        bytes.append(decimal: value)
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Writes the value in seconds, the unit of all time metrics.
    public mutating func add(nanoseconds: UInt64, _ labels: MetricLabels = [:]) {
        begin(labels)
        bytes.append(seconds: nanoseconds)
        bytes.append(UInt8(ascii: "\n"))
    }

    public mutating func add(_ histogram: Histogram, _ labels: MetricLabels = [:]) {
        let reading = histogram.reading
        for (bound, count) in reading.buckets {
            var text: [UInt8] = []
            text.append(seconds: bound, isWholeMarked: true)
            add(count, labels.with("le", String(decoding: text, as: UTF8.self)), "_bucket")
        }
        add(reading.count, labels.with("le", "+Inf"), "_bucket")
        begin(labels, "_sum")
        bytes.append(seconds: reading.sumNanoseconds)
        bytes.append(UInt8(ascii: "\n"))
        add(reading.count, labels, "_count")
    }

    private mutating func add(_ value: UInt64, _ labels: MetricLabels, _ part: String) {
        begin(labels, part)
        bytes.append(decimal: value)
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Writes a line up to its value. The first line is preceded by the metric's HELP and TYPE.
    private mutating func begin(_ labels: MetricLabels, _ part: String = "") {
        if !isBegun {
            isBegun = true
            // In OpenMetrics, `_total` belongs to the sample's name but not to the counter's.
            let isCut = format == .openMetrics && definition.kind == .counter
            let name = isCut ? definition.name.dropLast("_total".count) : definition.name[...]
            bytes += "# HELP \(name) \(definition.help)\n# TYPE \(name) \(definition.kind.rawValue)\n".utf8
        }
        bytes += definition.name.utf8
        bytes += part.utf8
        if !labels.bytes.isEmpty {
            bytes.append(UInt8(ascii: "{"))
            bytes += labels.bytes
            bytes.append(UInt8(ascii: "}"))
        }
        bytes.append(UInt8(ascii: " "))
    }
}

extension [UInt8] {
    /// Writes exact seconds without floating point: `1500000000` becomes `1.5`.
    ///
    /// - Parameter isWholeMarked: writes `1.0` for one second, as OpenMetrics requires in labels.
    fileprivate mutating func append(seconds nanoseconds: UInt64, isWholeMarked: Bool = false) {
        append(decimal: nanoseconds / 1_000_000_000)
        var rest = nanoseconds % 1_000_000_000
        if rest == 0 {
            if isWholeMarked { self += ".0".utf8 }
            return
        }
        append(UInt8(ascii: "."))
        var place: UInt64 = 100_000_000
        while rest > 0 {
            append(UInt8(ascii: "0") + UInt8(rest / place))
            rest %= place
            place /= 10
        }
    }
}

import Foundation
import Testing

@testable import Telemetry

/// The dashboard and alerts in `deploy/examples/observe` query only metrics that exist.
@Suite struct ObserveTests {
    private static let folder = URL(fileURLWithPath: "deploy/examples/observe").absoluteURL

    /// Returns all values of this key, at any depth.
    private static func texts(named key: String, in value: Any) -> [String] {
        switch value {
        case let object as [String: Any]:
            ((object[key] as? String).map { [$0] } ?? []) + object.values.flatMap { texts(named: key, in: $0) }
        case let list as [Any]: list.flatMap { texts(named: key, in: $0) }
        default: []
        }
    }

    private static func board() throws -> [String] {
        let data = try Data(contentsOf: folder.appendingPathComponent("board.json"))
        let board = try JSONSerialization.jsonObject(with: data)
        return texts(named: "expr", in: board) + texts(named: "definition", in: board)
    }

    private static func alerts() throws -> [String] {
        let lines = try String(contentsOf: folder.appendingPathComponent("alerts.yml"), encoding: .utf8)
            .split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) }
        let queries = lines.filter { $0.hasPrefix("expr: ") }.map { String($0.dropFirst("expr: ".count)) }
        #expect(queries.count == lines.count { $0.hasPrefix("- alert: ") })
        return queries
    }

    /// Returns the metric names in a PromQL query. Skips text in quotes, braces and brackets, the labels of `by (…)`
    /// and similar clauses, functions and operators.
    static func metrics(in query: String) -> Set<String> {
        var text = query
        for pattern in [
            #""[^"]*""#, #"\{[^}]*\}"#, #"\[[^\]]*\]"#,
            #"\b(by|without|on|ignoring|group_left|group_right) *\([^)]*\)"#, #"\b(and|or|unless|bool|offset)\b"#,
            #", *[a-z]+ *\)$"#, #"[a-z_]+ *\("#, #"\b[0-9][0-9a-z.]*"#,
        ] { text = text.replacingOccurrences(of: pattern, with: " ", options: .regularExpression) }
        return Set(text.split { !($0.isLetter || $0.isNumber || $0 == "_" || $0 == ":") }.map(String.init))
    }

    @Test func `Names of metrics are found in queries`() {
        let query = #"max by (node) (rate(a_total{b="c}",d=~"e"}[5m])) / on (node) f > 0.5 and time() - g < 7 * 86400"#
        #expect(Self.metrics(in: query) == ["a_total", "f", "g"])
        #expect(Self.metrics(in: "label_values(swarm_node_info, node)") == ["swarm_node_info"])
    }

    /// `promtool test rules` does not report alerts that no test expects.
    @Test func `Each alert is expected in a test of the rules`() throws {
        func lines(_ path: String) throws -> [Substring] {
            try String(contentsOf: Self.folder.appendingPathComponent(path).standardizedFileURL, encoding: .utf8)
                .split(separator: "\n")
        }
        let tests = try lines("../../../Tests/peers/prometheus/alerts.yml")
        let prefix = "- alert: "
        let alerts = try lines("alerts.yml").map { $0.drop { $0 == " " } }.filter { $0.hasPrefix(prefix) }
        #expect(alerts.count > 15)
        for name in alerts.map({ $0.dropFirst(prefix.count) }) {
            let forms = ["alertname: \(name)", "alertname=\"\(name)\""]
            #expect(tests.contains { line in forms.contains { line.contains($0) } }, "\(name)")
        }
    }

    @Test func `Every metric that the dashboard and alerts query exists`() throws {
        let told = Set(
            Metrics.all.flatMap { metric in
                metric.kind == .histogram ? ["_bucket", "_sum", "_count"].map { metric.name + $0 } : [metric.name]
            })
        let queries = try Self.board() + Self.alerts()
        #expect(queries.count > 40)
        for query in queries {
            // `up` is Prometheus' own metric.
            let unknown = Self.metrics(in: query).subtracting(told).subtracting(["up"])
            #expect(unknown.isEmpty, "\(unknown.sorted()) in \(query)")
        }
    }
}

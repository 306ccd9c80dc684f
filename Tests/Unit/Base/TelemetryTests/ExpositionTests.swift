import Primitives
import Testing

@testable import Telemetry

@Suite struct ExpositionTests {
    private static func text(_ format: Exposition.Format = .prometheus, _ body: (inout Exposition) -> Void) -> String {
        var exposition = Exposition(format)
        body(&exposition)
        return String(decoding: exposition.finish(), as: UTF8.self)
    }

    @Test func `A metric is described once, before its samples`() {
        let text = Self.text { exposition in
            exposition.add(ClusterMetric.nodes) { samples in
                samples.add(2, ["state": "ready"])
                samples.add(1, ["state": "down", "more": ""])
            }
            exposition.add(ClusterMetric.services) { _ in }
            exposition.add(ClusterMetric.leader, true)
        }
        #expect(
            text == """
                # HELP swarm_manager_nodes Nodes of the cluster by state.
                # TYPE swarm_manager_nodes gauge
                swarm_manager_nodes{state="ready"} 2
                swarm_manager_nodes{state="down"} 1
                # HELP swarm_manager_leader Whether this manager is the Raft leader (1) or not (0).
                # TYPE swarm_manager_leader gauge
                swarm_manager_leader 1

                """)
    }

    @Test func `OpenMetrics omits _total from counter metadata and ends with EOF`() {
        let text = Self.text(.openMetrics) { $0.add(EngineMetric.failedPulls, 3) }
        #expect(
            text == """
                # HELP swarm_image_pull_failures Pulls of images that failed.
                # TYPE swarm_image_pull_failures counter
                swarm_image_pull_failures_total 3
                # EOF

                """)
    }

    /// The second and third headers are those that Prometheus 2 and 3 send.
    @Test(
        arguments: [
            ("application/openmetrics-text", Exposition.Format.openMetrics),
            ("application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", .openMetrics),
            (
                "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,text/plain;version=0.0.4;q=0.3,*/*;q=0.2",
                .openMetrics
            ), ("text/plain; version=0.0.4; q=0.6, Application/OpenMetrics-Text; q=0.5", .prometheus),
            ("application/openmetrics-text;q=0", .prometheus), ("text/plain,application/openmetrics-text", .prometheus),
            ("*/*", .prometheus), ("", .prometheus), (nil, .prometheus),
        ] as [(String?, Exposition.Format)])
    func `The format is negotiated from the Accept header`(accept: String?, format: Exposition.Format) {
        #expect(Exposition.Format(accept: accept) == format)
    }

    @Test(arguments: [
        (UInt64(0), "0"), (1, "0.000000001"), (1_500_000_000, "1.5"), (60_000_000_000, "60"),
        (12_000_000_340, "12.00000034"), (UInt64.max, "18446744073.709551615"),
    ])
    func `Durations are written in seconds without rounding`(nanoseconds: UInt64, seconds: String) {
        let text = Self.text { $0.add(EngineMetric.processTime) { $0.add(nanoseconds: nanoseconds) } }
        #expect(text.hasSuffix("\nprocess_cpu_seconds_total \(seconds)\n"))
    }

    @Test func `Histogram buckets are cumulative`() throws {
        let histogram = Histogram(.latency)
        for milliseconds in [-5, 0, 1, 1, 2, 20_000] { histogram.note(.milliseconds(milliseconds)) }
        let lines = Self.text { $0.add(RaftMetric.syncLatency, histogram) }.split(separator: "\n").dropFirst(2)
        let name = "swarm_raft_sync_latency_seconds"
        #expect(lines.first == "\(name)_bucket{le=\"0.0001\"} 2")
        #expect(lines.contains("\(name)_bucket{le=\"0.001\"} 4"))
        #expect(lines.contains("\(name)_bucket{le=\"1.0\"} 5"))
        #expect(
            lines.suffix(4) == [
                "\(name)_bucket{le=\"10.0\"} 5", "\(name)_bucket{le=\"+Inf\"} 6", "\(name)_sum 20.004",
                "\(name)_count 6",
            ])
    }

    @Test func `Label values are escaped`() {
        let text = Self.text { $0.add(ClusterMetric.services, 1, ["name": "a\"} 7\nb\\n{"]) }
        #expect(text.hasSuffix("\nswarm_manager_services_total{name=\"a\\\"} 7\\nb\\\\n{\"} 1\n"))
    }

    @Test func `A long label value is truncated at a character boundary`() {
        let labels: MetricLabels = ["name": "a" + String(repeating: "é", count: 400)]
        #expect(String(decoding: labels.bytes, as: UTF8.self) == "name=\"a" + String(repeating: "é", count: 255) + "\"")
    }

    @Test func `Containers' labels are named as cAdvisor does, and Docker's come first`() {
        var labels = MetricLabels()
        var given = Dictionary(uniqueKeysWithValues: (10..<60).map { ("a\($0)", "x") })
        given["com.docker.swarm.service.name"] = "web"
        given["com.docker-swarm.service.name"] = "other"
        given["empty"] = ""
        labels.add(containerLabels: given)
        let text = String(decoding: labels.bytes, as: UTF8.self)
        #expect(text.hasPrefix("container_label_com_docker_swarm_service_name=\"web\",container_label_a10=\"x\""))
        #expect(text.split(separator: ",").count == TelemetryLimits.containerLabels)
        #expect(!text.contains("other"))
    }
}

@Suite struct MetricTests {
    @Test func `Every metric has a unique, conventional name and a help text`() {
        let names = Metrics.all.map(\.name)
        #expect(Set(names).count == names.count)
        for metric in Metrics.all {
            #expect(
                metric.name.utf8.allSatisfy { $0 == UInt8(ascii: "_") || (97...122).contains($0) }, "\(metric.name)")
            #expect(!metric.help.isEmpty && !metric.help.contains("\n"), "\(metric.name)")
            // Some of Docker's gauges also end in `_total`.
            if metric.kind == .counter { #expect(metric.name.hasSuffix("_total")) }
            if metric.kind == .histogram { #expect(metric.name.hasSuffix("_seconds")) }
        }
    }
}

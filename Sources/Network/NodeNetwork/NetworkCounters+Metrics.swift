public import Telemetry

extension NetworkCounters {
    /// Writes the counters as metrics, omitting those that a network process of an older version lacks.
    public func write(to exposition: inout Exposition) {
        if let sessions = values["sessions"] { exposition.add(NetworkMetric.sessions, sessions) }
        add(.frames, "direction", [("frames_sealed", "sent"), ("frames_opened", "received")], to: &exposition)
        add(.bytes, "direction", [("bytes_sealed", "sent"), ("bytes_opened", "received")], to: &exposition)
        add(.drops, "reason", under: NetworkCounters.dropped, to: &exposition)
        if let failures = failedSends { exposition.add(NetworkMetric.failedSends, failures) }
        add(
            .handshakes, "role", [("sessions_initiated", "initiator"), ("sessions_answered", "responder")],
            to: &exposition)
        if let queries = values["dns_queries"] { exposition.add(NetworkMetric.queries, queries) }
        add(.answers, "code", under: "dns_answers_", to: &exposition)
        if let forwarded = values["dns_forwarded"] { exposition.add(NetworkMetric.forwarded, forwarded) }
    }

    private func add(
        _ metric: NetworkMetric, _ label: String, _ names: [(counter: String, value: String)],
        to exposition: inout Exposition
    ) {
        exposition.add(metric) { samples in
            for (counter, value) in names {
                if let count = values[counter] { samples.add(count, [label: value]) }
            }
        }
    }

    /// Adds all counters with the prefix. The rest of each name is the label's value.
    private func add(
        _ metric: NetworkMetric, _ label: String, under prefix: String, to exposition: inout Exposition
    ) {
        let names = values.keys.filter { $0.hasPrefix(prefix) }.sorted()
        add(metric, label, names.map { ($0, String($0.dropFirst(prefix.count))) }, to: &exposition)
    }
}

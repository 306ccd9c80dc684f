import DockerSchema

extension NetworkReport {
    var paths: [Docker.NetworkCheck.Path] {
        guard case .found(let check, _) = answer else { return [] }
        return check.Paths ?? []
    }

    /// A line for each node that has answered the check, and so is up, but is silent on the overlay.
    static func brokenPaths(in reports: [NetworkReport]) -> [String] {
        let silent = reports.flatMap { report in
            report.paths.filter { $0.kind == .silent }.map { (caller: report.hostname, path: $0) }
        }
        let byNode = Dictionary(grouping: silent) { $0.path.NodeID }
        return reports.compactMap { report in
            guard case .found(let check, _) = report.answer, let calls = byNode[check.NodeID] else { return nil }
            let callers = calls.map { $0.caller }.joined(separator: ", ")
            return "\(report.hostname) is up, but does not answer \(callers) at \(calls[0].path.Address)/udp: "
                + "let UDP pass between these nodes, in both directions"
        }
    }
}

extension Docker.NetworkCheck.Path {
    /// The path's line in the output of `network check`.
    var checkLine: String {
        let route =
            switch kind {
            case .relayed: "relayed" + (Relay.map { " by \($0)" } ?? "")
            case .silent: "no answer at \(Address)/udp"
            case .untested: "not tested yet"
            case .direct, nil: State
            }
        var parts = [route]
        if let nanoseconds = RoundTrip {
            let tenths = max(1, (nanoseconds / 50_000 + 1) / 2)
            parts.append("round trip \(tenths / 10).\(tenths % 10) ms")
        }
        if let probes = Probes, let lost = Lost { parts.append("loss \(lost) of \(probes)") }
        if let bytes = MTU {
            parts.append("MTU \(bytes) " + (Narrow == true ? "(larger packets are split)" : "or more"))
        }
        return "path to \(Hostname): " + parts.joined(separator: ", ")
    }
}

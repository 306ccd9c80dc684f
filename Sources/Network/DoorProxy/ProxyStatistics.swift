/// An answer to HAProxy's `show stat`: a row of counters for each frontend, backend or server.
struct ProxyStatistics: Sendable {
    struct Row: Sendable {
        fileprivate let columns: [Substring: Int]
        fileprivate let values: [Substring]

        /// The name of the frontend or backend.
        var proxy: String { String(values[0]) }
        var server: String { String(values[1]) }

        var isDisabled: Bool { columns["status"].map { values[$0] == "MAINT" } ?? false }

        /// Zero if the counter does not apply to the row.
        subscript(column: Substring) -> UInt64 { columns[column].flatMap { UInt64(values[$0]) } ?? 0 }
    }

    let rows: [Row]
    /// The failed gRPC calls by `BACKEND/SERVER`.
    private(set) var failedCalls: [String: UInt64] = [:]

    /// - Returns: nil if the answer is no table, or is cut off.
    init?(_ answer: String) {
        let lines = answer.utf8.split(separator: UInt8(ascii: "\n")).map { line in
            line.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false).map { Substring($0) }
        }
        guard let head = lines.first, head.starts(with: ["# pxname", "svname"]),
            lines.allSatisfy({ $0.count >= head.count })
        else { return nil }
        let columns = Dictionary(zip(head, head.indices)) { first, _ in first }
        rows = lines.dropFirst().map { Row(columns: columns, values: $0) }
    }

    /// - Parameter table: the answer to ``ProxyCommands/showFailedCalls``.
    mutating func readFailedCalls(_ table: String) { failedCalls = ProxyStatistics.counters(inTable: table) }

    /// The `gpc0` of each key in an answer to `show table`, whose lines are like
    /// `0x55: key=web.1/10.0.1.2:80 use=0 exp=3599999 gpc0=2`.
    static func counters(inTable table: String) -> [String: UInt64] {
        var counters: [String: UInt64] = [:]
        for line in table.split(separator: "\n") {
            let words = line.split(separator: " ")
            func value(_ name: String) -> Substring? { words.first { $0.hasPrefix(name) }?.dropFirst(name.count) }
            if let key = value("key=") { counters[String(key)] = value("gpc0=").flatMap { UInt64($0) } }
        }
        return counters
    }

    /// The responses of each route by their class, such as `2xx`, in the answer to ``ProxyCommands/showProxies``.
    /// A held request passes its backend once more for each time that it passes the hold frontend.
    func responses(of routes: [ProxyPlan.Route]) -> [(route: ProxyPlan.Route, counts: [String: UInt64])] {
        let proxies = Dictionary(rows.map { ($0.proxy, $0) }) { first, _ in first }
        return routes.map { route in
            var counts: [String: UInt64] = [:]
            for code in 1...5 where proxies[route.backend] != nil {
                func count(_ proxy: String) -> UInt64 { proxies[proxy]?["hrsp_\(code)xx"] ?? 0 }
                let passes = (route.stableBackends + route.canaryBackends).map(count).reduce(0, +)
                counts["\(code)xx"] = passes - min(passes, count(route.holdFrontend))
            }
            return (route, counts)
        }
    }
}

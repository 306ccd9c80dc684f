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

    /// - Parameter table: the answer to ``ProxyCommands/showFailedCalls``, whose lines are like
    ///   `0x55: key=web.1/10.0.1.2:80 use=0 exp=3599999 gpc0=2`.
    mutating func readFailedCalls(_ table: String) {
        for line in table.split(separator: "\n") {
            let words = line.split(separator: " ")
            func value(_ name: String) -> Substring? { words.first { $0.hasPrefix(name) }?.dropFirst(name.count) }
            if let key = value("key=") { failedCalls[String(key)] = value("gpc0=").flatMap { UInt64($0) } }
        }
    }

    /// The responses of each route by their class, such as `2xx`, in the answer to ``ProxyCommands/showBackends``.
    func responses(of routes: [ProxyPlan.Route]) -> [(route: ProxyPlan.Route, counts: [String: UInt64])] {
        let backends = Dictionary(grouping: rows, by: \.proxy)
        return routes.map { route in
            var counts: [String: UInt64] = [:]
            for row in [route.backend, route.canaryBackend].flatMap({ backends[$0] ?? [] }) {
                for code in 1...5 { counts["\(code)xx", default: 0] += row["hrsp_\(code)xx"] }
            }
            return (route, counts)
        }
    }
}

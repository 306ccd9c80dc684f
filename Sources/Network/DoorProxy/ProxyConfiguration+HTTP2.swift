/// The settings that keep HTTP/2 streams from blocking each other.
///
/// HAProxy renews a stream's window when data arrives, not when it is passed on. Once a stream's buffer is full, it stops
/// reading the whole connection. So each stream gets its own connection to a task, and ``SplitConnection`` gives it one
/// from its client.
extension ProxyConfiguration {
    /// The first version that limits the streams to tasks separately from those of clients.
    private static let separateLimitsVersion = "2.8"
    /// The first version that sizes each window by its free buffers.
    private static let dynamicWindowsVersion = "3.1"

    /// Adds the lines of the global section.
    mutating func addStreamSettings() {
        add("tune.h2.initial-window-size \(ProxyLimits.uploadWindowBytes)", before: Self.dynamicWindowsVersion)
        guard plan.hasHTTP2Tasks else { return }
        add(".if version_atleast(\(Self.separateLimitsVersion))\ntune.h2.be.max-concurrent-streams 1\n.endif")
    }

    /// The keywords of a server that speaks HTTP/2. HAProxy shares a connection only between requests with equal `sni`,
    /// even without TLS. By default it keeps only as many idle connections as were in use at once.
    static let http2Options = "proto h2 sni var(txn.slot) pool-low-conn \(ProxyLimits.idleSlots)"
    private static let slotTable = "slots"

    mutating func addSlotTable() {
        guard plan.hasHTTP2Tasks else { return }
        section("backend \(Self.slotTable)")
        add("stick-table type string len \(ProxyLimits.serverKeyBytes) size \(ProxyLimits.descriptors) store conn_cur")
    }

    /// Gives a stream a slot that no other open stream has, and with it a connection of its own, which later streams in
    /// that slot reuse. A stream that draws no free slot gets a new connection.
    mutating func addSlotRules(of route: ProxyPlan.Route) {
        let draw = "http-request set-var(txn.slot) rand,mod(txn.slots),concat(:\(route.backend))"
        let redraw = "\(draw) if { var(txn.slot),table_conn_cur(\(Self.slotTable)) gt 0 }"
        add(
            """
            http-request set-var(txn.slots) be_conn,mul(\(ProxyLimits.slotsPerStream))
            \(([draw] + Array(repeating: redraw, count: ProxyLimits.slotRedraws)).joined(separator: "\n"))
            http-request track-sc2 var(txn.slot) table \(Self.slotTable)
            http-request set-var(txn.slot) uuid if { var(txn.rated) -m found } || !{ sc_conn_cur(2) eq 1 }
            """, before: Self.separateLimitsVersion)
    }
}

/// The detour that buffers some megabytes of a streamed request which its HTTP/2 task does not read.
///
/// HAProxy buffers only 64 KiB of it, and then stops reading the client's connection, including the window updates that
/// a two-way stream needs to go on. So such a request returns to its backend through a local HTTP/1.1 connection, and
/// waits in the kernel's socket buffers, as one for an HTTP/1.1 task does. `tcp_wmem` and `tcp_rmem` limit them for a
/// stream, and `tcp_mem` for all together.
extension ProxyConfiguration {
    static let spoolServer = "spool"
    /// Unix sockets have too small buffers. Requests here skip the guards, so the frontend checks their source: the node's
    /// namespace may inherit `route_localnet` from the host.
    private static let spoolAddress = "127.0.0.1:81"
    /// Carries what HTTP/1.1 would lose: `BACKEND/SCHEME` in a request, and `TASK/CONTENT-LENGTH` in a response.
    private static let spoolHeader = "swarm-spool"
    /// Later versions may frame a response regardless of the rules for `content-length`, which would corrupt it.
    private static let fixedFramingVersion = "2.7"

    /// A response is chunked, so that its trailers pass, unless it ends with its headers, as a failed gRPC call does.
    /// Only the other end times out or closes an idle connection, because it cannot repeat a request.
    mutating func addSpoolFrontend() {
        guard hasHTTP2Tasks else { return }
        let header = Self.spoolHeader
        add(
            """
            frontend \(Self.spoolServer)
            bind \(Self.spoolAddress)
            tcp-request connection reject unless { src 127.0.0.1 }
            option idle-close-on-response
            timeout client \(ProxyLimits.tunnelSilenceSeconds)s
            timeout http-keep-alive \(ProxyLimits.tunnelSilenceSeconds)s
            http-request set-var(txn.held) str(released)
            http-request set-var(txn.backend) req.fhdr(\(header)),field(1,/)
            http-request set-uri %[req.fhdr(\(header)),field(2,/)]://%[req.fhdr(host)]%[pathq]
            http-request del-header \(header)
            http-request disable-l7-retry
            http-response set-header \(header) %[srv_name]/%[res.fhdr(content-length)]
            http-response del-header content-length
            http-response set-header content-length 0 \
            if { internal.htx.has_eom } { internal.htx_blk.type(tail) -m str HTX_BLK_HDR HTX_BLK_EOH }
            use_backend %[var(txn.backend)]
            """, before: Self.fixedFramingVersion)
    }

    private static func spooling(if condition: String) -> String {
        """
        http-request set-var(txn.spooled) bool(true) if \(condition)
        http-request set-header \(spoolHeader) %[be_name]/%[url,field(1,:)] if \(condition)
        """
    }

    /// Adds the first rules of a backend. A request that ends with its first bytes, as most calls do, takes no detour.
    /// A stream that was held takes it again, because its connection to the hold frontend would block too.
    mutating func addDirectCallRules() {
        add(
            """
            acl is_direct internal.htx.has_eom
            acl is_direct fc_http_major 1
            acl is_direct req.fhdr(content-length) -m found
            acl is_direct req.fhdr(upgrade) -m found
            acl is_direct url_beg / *
            tcp-request inspect-delay \(ProxyLimits.directCallMilliseconds)ms
            tcp-request content accept if is_direct || { req.body_len ge \(ProxyLimits.directCallBytes) } || WAIT_END
            \(Self.spooling(if: "{ var(txn.held) -m str released } !is_direct"))
            """, before: Self.fixedFramingVersion)
    }

    /// Adds the last rules of a backend, after its guards.
    mutating func addSpoolRules() {
        let (header, isSpooled) = (Self.spoolHeader, "{ var(txn.spooled) -m found }")
        let hasReturned = "\(isSpooled) { res.fhdr(\(header)) -m found }"
        add(
            """
            server \(Self.spoolServer) \(Self.spoolAddress) backup weight 0 maxconn \(ProxyLimits.descriptors)
            option http-no-delay
            \(Self.spooling(if: "!is_direct"))
            use-server \(Self.spoolServer) if \(isSpooled)
            http-response set-var(txn.task) res.fhdr(\(header)),field(1,/) if \(hasReturned)
            http-response del-header content-length if \(hasReturned)
            http-response set-header content-length %[res.fhdr(\(header)),field(2,/)] \
            if \(hasReturned) !{ res.fhdr(\(header)) -m end / }
            http-response del-header \(header) if \(isSpooled)
            """, before: Self.fixedFramingVersion)
    }
}

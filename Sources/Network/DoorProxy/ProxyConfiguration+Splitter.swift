import ClusterModel
import Primitives

/// The way of a client's HTTP/2 connection through the splitter, whose lanes lead back to the same frontend.
///
/// On a node with routes to HTTP/2 tasks, connections begin in TCP mode. Those for other hosts switch to HTTP at once.
extension ProxyConfiguration {
    static let splitterBackend = "splitter"
    /// The name of the frontend's listener for lanes.
    static let laneListener = "lane"
    private static let isLane = "{ so_name \(ProxyConfiguration.laneListener) }"

    /// HTTP/2 without TLS names no host in advance, so all of it is split. It is mostly gRPC.
    mutating func addSplitterChoice(_ backends: Backends) {
        guard plan.hasHTTP2Tasks else { return }
        let streaming = Set(plan.routes.filter(\.settings.usesHTTP2).map(\.backend))
        let hosts = file(
            "split.map", backends.map { "\($0.key) \($0.value.values.contains(where: streaming.contains) ? 1 : 0)" })
        let (rule, isHTTP2) = ("tcp-request content", "{ var(sess.split) -m found }")
        let preface = StreamFrame.preface.prefix(4)
        // HAProxy evaluates the content rules again for each request. After a switch to HTTP/2, it would wait
        // for the first byte far longer than for a head.
        add(
            """
            mode tcp
            bind abns@\(SplitterLoop.laneAddress) name \(Self.laneListener) accept-proxy
            tcp-request session set-var(sess.scheme) str(https) if \(Self.isLane) { dst_port \(FrontDoor.ports[1]) }
            tcp-request inspect-delay \(ProxyLimits.headSeconds)s
            \(rule) switch-mode http if { var(sess.is_http1) -m found }
            \(rule) reject unless { req.len gt 0 }
            \(rule) set-var(sess.split) int(0) if \(Self.isLane)
            \(rule) set-var(sess.split) ssl_fc_sni,lower,map_str_int(\(hosts)) if { ssl_fc_alpn h2 }
            \(rule) set-var(sess.split) 'ssl_fc_sni,lower,\(Self.toWildcard),map_str_int(\(hosts),0)' \
            if { ssl_fc_alpn h2 } !\(isHTTP2)
            \(rule) set-var(sess.split) int(1) \
            if !\(isHTTP2) !{ ssl_fc } { req.payload(0,\(preface.count)) -m bin \(Hexadecimal.text(of: preface)) }
            \(rule) accept if { var(sess.split) -m int 1 } { fe_conn lt \(SplitterLimits.proxyConnections) }
            \(rule) set-var(sess.is_http1) int(0)
            \(rule) switch-mode http proto h2 if \(isHTTP2)
            \(rule) set-var(sess.is_http1) int(1)
            \(rule) switch-mode http
            """)
    }

    /// Adds the frontend's last rule, and the backend. The port in the PROXY header tells the lanes whether the client
    /// uses TLS. Without a splitter, the whole connection is one lane.
    mutating func addSplitterBackend() {
        guard plan.hasHTTP2Tasks else { return }
        add("default_backend \(Self.splitterBackend)")
        section("backend \(Self.splitterBackend)")
        // The check expects the type, flags and stream of a SETTINGS frame.
        add(
            """
            mode tcp
            no option abortonclose
            retry-on conn-failure
            tcp-request content set-dst-port ssl_fc,iif(\(FrontDoor.ports[1]),\(FrontDoor.ports[0]))
            option tcp-check
            tcp-check expect binary 040000000000
            timeout check \(SplitterLimits.checkTimeoutSeconds)s
            server splitter abns@\(SplitterLoop.clientAddress) send-proxy-v2 check inter \(SplitterLimits.checkSeconds)s \
            rise 1 fall 1 observe layer4 error-limit 1 on-error mark-down
            server direct abns@\(SplitterLoop.laneAddress) send-proxy-v2 backup
            """)
    }
}

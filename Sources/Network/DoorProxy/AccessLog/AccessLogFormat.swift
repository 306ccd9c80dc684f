package import ClusterModel

/// The lines of the access log. HAProxy writes their JSON, and sends each in a datagram.
package enum AccessLogFormat {
    /// The receiver in the node's network namespace, whose loopback neither the host nor a container reaches. A Unix
    /// socket would queue as few as 10 datagrams, and HAProxy raises an alert when one is missing.
    static let address = "127.0.0.1"
    static let port: UInt16 = 514

    /// The rules for a frontend, before any that answers a request. A request is gone when its line is written, so
    /// variables keep its parts. `error-log-format` is for requests that HAProxy cannot parse, which pass no rule.
    static func rules(inTCPMode: Bool) -> String {
        // In TCP mode, HAProxy 2.6 has no `%Ta`, and no status for a request that it cannot parse.
        let (start, duration, failure, failureDuration) =
            inTCPMode
            ? (
                "http-request set-var(txn.log_start) date(0,ms)", "%[date(0,ms),sub(txn.log_start)]",
                "%[var(sess.is_http1,0)]", "%Tu"
            )
            : ("", "%Ta", "%ST", "%Ta")
        return """
            log \(address):\(port) len \(AccessLogLimits.lineBytes) format raw local0
            option dontlognull
            \(start)
            http-request set-var(txn.log_host) req.fhdr(host),lower,field(1,:),rtrim(.),bytes(0,\(AccessLogLimits.hostBytes))
            http-request set-var(txn.log_method) method,concat(),bytes(0,\(AccessLogLimits.methodBytes))
            http-request set-var(txn.log_path) path,bytes(0,\(AccessLogLimits.pathBytes))
            http-request set-var(txn.log_version) req.ver
            http-request set-var(txn.log_agent) req.fhdr(user-agent),bytes(0,\(AccessLogLimits.agentBytes))
            log-format '\(format(client: "%[var(txn.client)]", status: "%ST", duration: duration))'
            error-log-format '\(format(client: "%ci", status: failure, duration: failureDuration))'
            """
    }

    /// `-M` leaves a missing value empty. The converter `json` gives printable ASCII for any bytes. Without a backend,
    /// `be_name` is the frontend's name.
    private static func format(client: String, status: String, duration: String) -> String {
        #"""
        %{-M}o{"time":"%[date,utime(%Y-%m-%dT%H:%M:%S)].%[date_us,add(1000000),concat(),bytes(1,3)]Z",\#
        "client":"\#(client)","host":"%[var(txn.log_host),json]","method":"%[var(txn.log_method),json]",\#
        "path":"%[var(txn.log_path),json]","status":\#(status),"bytes":%B,"duration_ms":\#(duration),\#
        "service":"%[be_name,regsub("^door$|[.][0-9]+([.][a-z]+)*$",)]","task":"%[srv_name]",\#
        "http":"%[var(txn.log_version),json]","user_agent":"%[var(txn.log_agent),json]"}
        """#
    }

    private static let end = Array("\"}\n".utf8)
    private static let endWithoutRequest = Array(#""http":"","user_agent":""}"#.utf8) + [UInt8(ascii: "\n")]
    private static let noStatus = Array(#""status":0,"#.utf8)
    /// Stands for the status of an HTTP/1 request that HAProxy could not parse in TCP mode.
    private static let unparsedStatus = Array(#""status":1,"#.utf8)
    private static let durationKey = Array(#""duration_ms":"#.utf8)

    /// Gives a line without a parsed request its status.
    ///
    /// - Returns: nil if the line is about a connection, and not about a request.
    private static func completed(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        guard !line.contains(noStatus), let key = line.firstRange(of: durationKey),
            let milliseconds = Int(
                String(decoding: line[key.upperBound...].prefix { $0 != UInt8(ascii: ",") }, as: UTF8.self))
        else { return nil }
        // HAProxy's timeout may begin a moment before the logged duration does.
        let hasTimedOut = (milliseconds + 500) / 1000 >= ProxyLimits.headSeconds
        return line.replacing(unparsedStatus, with: #""status":\#(hasTimedOut ? 408 : 400),"#.utf8)
    }

    /// Appends the line in a datagram, with `/` for HAProxy's `\/`, so that grep finds paths. Leaves out HAProxy's
    /// notices, and connections that have failed before a request, as in the TLS handshake.
    static func append(_ datagram: ArraySlice<UInt8>, to lines: inout [UInt8]) {
        guard datagram.first == UInt8(ascii: "{"), datagram.suffix(end.count) == end[...] else { return }
        let hasRequest = datagram.suffix(endWithoutRequest.count) != endWithoutRequest[...]
        guard var rest = hasRequest ? datagram : completed(datagram) else { return }
        while let escape = rest.firstIndex(of: UInt8(ascii: "\\")) {
            lines += rest[..<escape]
            if rest[escape + 1] != UInt8(ascii: "/") { lines.append(rest[escape]) }
            lines.append(rest[escape + 1])
            rest = rest[(escape + 2)...]
        }
        lines += rest
    }

    /// Whether a line is about this host or, for a wildcard, about one that it stands for.
    package static func isLine(_ line: ArraySlice<UInt8>, of host: HostName) -> Bool {
        // The host follows the 11th quote, and a client has no say in what precedes it.
        let parts = line.split(separator: UInt8(ascii: "\""), maxSplits: 12, omittingEmptySubsequences: false)
        guard parts.count > 12 else { return false }
        guard host.isWildcard else { return parts[11].elementsEqual(host.description.utf8) }
        return parts[11].drop { $0 != UInt8(ascii: ".") }.elementsEqual(host.description.utf8.dropFirst())
    }
}

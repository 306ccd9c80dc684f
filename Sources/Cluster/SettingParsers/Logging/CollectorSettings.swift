import ClusterModel

/// The address of a log collector.
public enum CollectorAddress: Hashable, Sendable {
    case udp(host: String, port: UInt16)
    case tcp(host: String, port: UInt16)
    case tls(host: String, port: UInt16)
    /// A stream socket.
    case unix(path: String)
    /// A datagram socket.
    case unixDatagram(path: String)

    /// Parses `SCHEME://HOST[:PORT]` and `unix:///PATH`; nil for anything else.
    ///
    /// - Parameter port: the default port; nil makes the port mandatory.
    init?(_ text: String, defaultPort port: UInt16?) {
        guard let separator = text.firstRange(of: "://") else { return nil }
        let scheme = text[..<separator.lowerBound]
        let rest = text[separator.upperBound...]
        if scheme == "unix" || scheme == "unixgram" {
            guard rest.hasPrefix("/") else { return nil }
            self = scheme == "unix" ? .unix(path: String(rest)) : .unixDatagram(path: String(rest))
            return
        }
        guard let (host, port) = CollectorAddress.hostPort(rest, port) else { return nil }
        switch scheme {
        case "udp": self = .udp(host: host, port: port)
        case "tcp": self = .tcp(host: host, port: port)
        case "tcp+tls", "tls": self = .tls(host: host, port: port)
        default: return nil
        }
    }

    /// `host:port`, `host`, `[::1]:port`.
    static func hostPort(_ text: Substring, _ usual: UInt16?) -> (host: String, port: UInt16)? {
        var host = text
        var port = usual
        let name = text.first == "[" ? text.drop { $0 != "]" } : text
        if let colon = name.lastIndex(of: ":") {
            host = text[..<colon]
            port = UInt16(text[text.index(after: colon)...])
        }
        if host.first == "[", host.last == "]" { host = host.dropFirst().dropLast() }
        guard let port, port > 0, !host.isEmpty, !host.contains("/") else { return nil }
        return (String(host), port)
    }
}

/// The driver `syslog`.
public struct SyslogSettings: Hashable, Sendable {
    public enum Format: String, Hashable, Sendable, CaseIterable {
        /// The C library's format, without the hostname.
        case local = ""
        case rfc3164
        case rfc5424
        /// With microseconds.
        case rfc5424micro
    }

    /// Paths of files on the node, and whether to accept unverified certificates.
    public struct TLS: Hashable, Sendable {
        public var authority: String?
        public var certificate: String?
        public var key: String?
        public var skipsVerification: Bool
    }

    /// Nil means this machine's standard syslog socket.
    public var address: CollectorAddress?
    /// 0 to 23 (RFC 5424 §6.2.1).
    public var facility: Int
    public var format: Format
    public var tls: TLS

    static let facilities = [
        "kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp",
        "security", "console", "clock", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
    ]

    init(_ options: inout LogOptionReader) throws(LogDriver.Fault) {
        address = nil
        if let text = options.text("syslog-address") {
            guard let parsed = CollectorAddress(text, defaultPort: 514) else {
                throw options.fault(
                    "syslog-address", text,
                    "of the form udp://HOST[:PORT], tcp://…, tcp+tls://…, unix:///PATH or unixgram:///PATH")
            }
            address = parsed
        }
        let facility = options.text("syslog-facility") ?? "daemon"
        guard let number = SyslogSettings.facilities.firstIndex(of: facility) ?? Int(facility), 0...23 ~= number else {
            throw options.fault("syslog-facility", facility, "a facility such as daemon or local0, or its number")
        }
        self.facility = number
        let name = options.text("syslog-format") ?? ""
        guard let format = Format(rawValue: name) else {
            throw options.fault("syslog-format", name, "one of rfc3164, rfc5424, rfc5424micro")
        }
        self.format = format
        tls = TLS(
            authority: options.text("syslog-tls-ca-cert"), certificate: options.text("syslog-tls-cert"),
            key: options.text("syslog-tls-key"), skipsVerification: try options.flag("syslog-tls-skip-verify") ?? false)
    }
}

/// The driver `gelf`, which Graylog and Logstash read.
public struct GELFSettings: Hashable, Sendable {
    public var address: CollectorAddress
    /// The gzip level for datagrams, 1 to 9; nil disables compression.
    public var compressionLevel: Int?

    init(_ options: inout LogOptionReader) throws(LogDriver.Fault) {
        let text = options.text("gelf-address") ?? ""
        guard let parsed = CollectorAddress(text, defaultPort: nil) else {
            throw options.fault(
                "gelf-address", text, "of the form udp://HOST:PORT or tcp://HOST:PORT, which gelf needs")
        }
        address = parsed
        compressionLevel = nil
        switch parsed {
        case .udp:
            let kind = options.text("gelf-compression-type") ?? "gzip"
            if kind == "zlib" { options.ignore("gelf-compression-type", "gzip takes the place of zlib") }
            guard ["gzip", "zlib", "none"].contains(kind) else {
                throw options.fault("gelf-compression-type", kind, "gzip or none")
            }
            let level = try options.number("gelf-compression-level", -1...9) ?? 1
            if kind != "none", level != 0 { compressionLevel = level < 0 ? 6 : level }
        case .tcp:
            // Accepted but ignored: sending is retried indefinitely, because the lines are buffered in the node's log
            // file.
            _ = try options.number("gelf-tcp-max-reconnect", 0...(.max))
            _ = try options.number("gelf-tcp-reconnect-delay", 0...(.max))
        case .tls, .unix, .unixDatagram:
            throw options.fault("gelf-address", text, "of the form udp://HOST:PORT or tcp://HOST:PORT")
        }
    }
}

/// The driver `fluentd`, which Fluent Bit reads too (forward protocol, version 1).
public struct FluentdSettings: Hashable, Sendable {
    public var address: CollectorAddress
    public var hasSubSecondPrecision: Bool

    static let port: UInt16 = 24224

    init(_ options: inout LogOptionReader) throws(LogDriver.Fault) {
        let text = options.text("fluentd-address") ?? "127.0.0.1"
        let parsed =
            text.contains("://")
            ? CollectorAddress(text, defaultPort: FluentdSettings.port)
            : CollectorAddress.hostPort(text[...], FluentdSettings.port).map { .tcp(host: $0.host, port: $0.port) }
        switch parsed {
        case .tcp, .tls, .unix: address = parsed ?? .tcp(host: "127.0.0.1", port: FluentdSettings.port)
        case .udp, .unixDatagram, nil:
            throw options.fault("fluentd-address", text, "of the form HOST[:PORT], tcp://…, tls://… or unix:///PATH")
        }
        hasSubSecondPrecision = try options.flag("fluentd-sub-second-precision") ?? false
        // Accepted but ignored: containers never wait for the collector, and sending is retried indefinitely.
        for name in ["fluentd-async", "fluentd-async-connect"] { _ = try options.flag(name) }
        _ = try options.size("fluentd-buffer-limit")
        _ = try options.number("fluentd-max-retries", 0...(.max))
        for name in [
            "fluentd-retry-wait", "fluentd-async-reconnect-interval", "fluentd-write-timeout", "fluentd-read-timeout",
        ] { _ = options.text(name) }
        if try options.flag("fluentd-request-ack") == true {
            options.ignore("fluentd-request-ack", "the collector is not asked to confirm lines")
        }
    }
}

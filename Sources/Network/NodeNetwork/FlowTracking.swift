import LinuxSystem

/// Conntrack settings for the namespaces that translate addresses.
///
/// By default conntrack treats TCP segments outside the receiver's window, such as late or duplicated ones, as invalid
/// and does not translate them. Their receiver then knows no such connection and resets it. With `tcp_be_liberal` they
/// are translated too, and TCP handles them.
///
/// Conntrack also expires idle connections, and with them their translation. Its default timeouts are shorter than
/// clients are prepared to wait:
///
/// | state | default | here | idle party |
/// | --- | --- | --- | --- |
/// | close_wait | 1 min | 5 d, as established | a server that is still working after its client has half-closed |
/// | fin_wait, last_ack | 2 min, 30 s | 5 min | TCP between two retransmissions: up to 2 min |
/// | UDP in both directions | 2 min | 5 min | an idle client (RFC 4787 section 4.3) |
///
/// Unanswered UDP flows keep the default of 30 s. Otherwise a service that gets thousands of single datagrams per
/// second would fill the table.
enum FlowTracking {
    /// The sysctls. They are per namespace, and exist once a rule there uses conntrack. Longer timeouts are left alone.
    static let settings: [KernelSetting] =
        [KernelSetting(liberalPath, "1", isOptional: true)]
        + [
            ("tcp_timeout_close_wait", 432_000), ("tcp_timeout_fin_wait", 300), ("tcp_timeout_last_ack", 300),
            ("udp_timeout_stream", NetworkLimits.datagramFlowSeconds),
        ].map { KernelSetting(folder + $0, String($1), isOptional: true, isLeast: true) }

    private static let folder = "/proc/sys/net/netfilter/nf_conntrack_"
    fileprivate static let liberalPath = folder + "tcp_be_liberal"

    /// Whether the calling thread's namespace is known to have no flow.
    static var isEmpty: Bool { count == 0 }
    /// Whether it is known to have at most ``NetworkLimits/fewFlows``.
    static var areFew: Bool { count ?? .max <= NetworkLimits.fewFlows }

    private static var count: Int? {
        (try? File.readText(folder + "count")).flatMap { Int($0.prefix(while: \.isNumber)) }
    }

    /// Applies the settings in the calling thread's namespace. Errors are ignored, so that nothing else fails because
    /// of them.
    static func adapt() {
        for setting in settings where setting.difference != nil { try? setting.apply() }
    }
}

/// In the host's namespace the settings affect all programs, so their previous values are recorded.
extension KernelNetwork {
    /// A file that exists once a setting was changed, with one line per setting: its path and previous value.
    private var trackingRecord: String { folder + "/host-tracking" }

    private func formerTracking() throws -> [String: String] {
        guard File.exists(trackingRecord) else { return [:] }
        let lines = try File.readText(trackingRecord).split(separator: "\n").map { $0.split(separator: " ") }
        // An empty file comes from an older version, which changed only `tcp_be_liberal`.
        if lines.isEmpty { return [FlowTracking.liberalPath: "0"] }
        var former: [String: String] = [:]
        for words in lines where words.count == 2 { former[String(words[0])] = String(words[1]) }
        return former
    }

    func trackForContainers() {
        let changing = FlowTracking.settings.filter { $0.difference != nil }
        guard !changing.isEmpty, var former = try? formerTracking() else { return }
        for setting in changing where former[setting.path] == nil { former[setting.path] = setting.present }
        let record = former.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)\n" }.joined()
        // Write the record first, so that the change can be undone even after a crash.
        guard (try? File.replace(trackingRecord, with: Array(record.utf8))) != nil else { return }
        FlowTracking.adapt()
    }

    /// Restores the previous values.
    func restoreTracking() throws {
        for (path, value) in try formerTracking().sorted(by: { $0.key < $1.key }) {
            try KernelSetting(path, value, isOptional: true).apply()
        }
        if File.exists(trackingRecord) { try File.remove(trackingRecord) }
    }
}

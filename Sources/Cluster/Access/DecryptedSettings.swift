public import ClusterModel

/// The settings that hold values of encrypted files, as a deployment lists them in a label, by their compose names.
///
/// The service's label lists all. The container's repeats those that a node has to hide, because workers do not know
/// services.
public struct DecryptedSettings: Hashable, Sendable {
    public static let label = ServiceSpec.encryptedLabel

    /// Labels that the cluster, proxies and scrapers work by. Hiding a host name in one would take its site down.
    private static let publicLabels = ["com.docker.", OwnLabel.prefix, "traefik.", "caddy", "prometheus"]
    /// Settings that ``hide(in:)`` covers, or that a node may quote in an error. Each stands for its members too.
    private static let quoted: Set<Substring> = [
        "hostname", "user", "working_dir", "group_add", "dns", "dns_search", "dns_opt", "extra_hosts", "sysctls",
        "volumes", "command", "entrypoint", "logging", "domainname",
    ]

    /// The names, each between commas. A name may contain commas itself.
    private let list: String

    /// - Parameter labels: those of services or containers.
    public init(_ labels: [String: String]...) {
        list = labels.compactMap { $0[Self.label] }.map { ",\($0)," }.joined()
    }

    /// Whether a setting belongs into the container's label.
    public static func isOfContainer(_ name: String) -> Bool { name.hasPrefix("labels.") || isQuoted(name[...]) }

    private static func isQuoted(_ name: Substring) -> Bool { quoted.contains(name.prefix { $0 != "." }) }

    public func contains(_ name: String) -> Bool { !list.isEmpty && list.firstRange(of: ",\(name),") != nil }

    func hides(label name: String) -> Bool {
        if name == OwnHostLines.domainLabel, contains("domainname") { return true }
        guard !list.isEmpty, contains("labels.\(name)") || contains("deploy.labels.\(name)") else { return false }
        return HTTPRoute.isAccessLabel(name) || !Self.publicLabels.contains(where: name.lowercased().hasPrefix)
    }

    /// A task's error, or a message that may end with one, as a viewer sees it.
    ///
    /// - Parameter quotedBytes: see `TaskStatus.quotedBytes`.
    public func outline(ofError text: String, quotedBytes: UInt16 = 0) -> String {
        if !text.isEmpty, list.split(separator: ",").contains(where: Self.isQuoted) { return HiddenLabels.value }
        return quotedBytes == 0 ? text.outline : text.hiding(lastBytes: Int(quotedBytes)).withoutVersions
    }

    /// Hides the listed settings, except for labels and for those that no viewer sees anyway.
    public func hide(in container: inout ContainerSpec) {
        if list.isEmpty { return }
        if contains("hostname") { container.hostname = HiddenLabels.value }
        if contains("user") { container.user = HiddenLabels.value }
        if contains("working_dir") { container.workingDirectory = HiddenLabels.value }
        if contains("group_add") { container.groups = [] }
        if contains("dns") { container.dns.nameservers = [] }
        if contains("dns_search") { container.dns.search = [] }
        if contains("dns_opt") { container.dns.options = [] }
        if contains("extra_hosts") { container.hosts = [] }
        container.sysctls = container.sysctls.filter { !contains("sysctls.\($0.key)") }
        for (index, mount) in container.mounts.enumerated() where contains("volumes.\(mount.target)") {
            guard case .bind(_, let propagation, let creates) = mount.source else { continue }
            container.mounts[index].source = .bind(
                path: HiddenLabels.value, propagation: propagation, createsSource: creates)
        }
    }
}

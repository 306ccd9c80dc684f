import ClusterModel

extension Allowance {
    /// Capabilities whose effects end at the container's namespaces and cgroup, or are mere nuisances.
    private static let boundedCapabilities: Set<String> = [
        "NET_ADMIN", "NET_BROADCAST", "IPC_LOCK", "IPC_OWNER", "SYS_NICE", "SYS_PTRACE", "LEASE", "LINUX_IMMUTABLE",
    ]
    /// Folders with the machine's programs, settings, credentials, sockets or devices.
    private static let systemPaths = [
        "/bin", "/boot", "/dev", "/etc", "/home", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin", "/sys", "/tmp",
        "/usr", "/var/lib", "/var/run", "/var/spool", "/var/tmp",
    ].compactMap(HostPath.init)
    private static let plainDevices = ["/dev/net/tun", "/dev/fuse", "/dev/dri", "/dev/snd"].compactMap(HostPath.init)

    /// How deployers can use the exception to become root on a node; nil if no way is known.
    public var wayToRoot: String? {
        switch kind {
        case .unconfined: return "its tasks get the whole API through the socket, and follow links in bound folders"
        case .bind:
            let isReadOnly = value.hasSuffix(Self.readOnlySuffix)
            guard let path = HostPath(String(value.dropLast(isReadOnly ? Self.readOnlySuffix.count : 0))),
                Self.systemPaths.contains(where: { $0.contains(path) || path.contains($0) })
            else { return nil }
            return "it may hold the machine's " + (isReadOnly ? "credentials or sockets" : "programs or settings")
        case .capability:
            return Self.boundedCapabilities.contains(value) || Confinement.defaultCapabilities.contains(value)
                ? nil : "the capability reaches beyond the container"
        case .device:
            guard value.hasPrefix("/") || value.hasPrefix("*") else { return nil }
            let isPlain = HostPath(value).map { path in Self.plainDevices.contains { $0.contains(path) } } ?? false
            return isPlain ? nil : "a device such as a disk gives access to the whole machine"
        case .network:
            return Rights.pattern(value, matches: PredefinedNetwork.host.rawValue)
                ? "tasks reach the node's local services, and can read its traffic" : nil
        case .volumeDriver:
            return value.hasPrefix("nfs") || value.hasPrefix("cifs")
                ? nil : "the node mounts what the deployer names, and follows links"
        case .logDriver: return "the daemon connects to any address or socket that the deployer names"
        case .volume: return value == "*" ? "volumes of other stacks may hold their programs or credentials" : nil
        case .setting:
            switch HostSetting(rawValue: value) {
            case .ulimits, .outOfMemory, .priority, .subnet, .uts, nil: return nil
            case .privileged, .pid, .ipc, .sysctls, .propagation, .securityOptions, .deviceRules, .cgroupParent,
                .networkOptions:
                return "it lifts the container's isolation from the machine"
            }
        case .host, .port, .secret, .config, .image, .service, .alias, .name, .label, .backup, .managers, .replicas,
            .memory, .userns, .pids, .egress:
            return nil
        }
    }
}

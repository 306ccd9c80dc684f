/// Names of Linux constants and interfaces.
public enum KernelNames {
    /// Names of capabilities(7), without `CAP_`, in the order of linux/capability.h.
    public static let capabilities = [
        "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP",
        "LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER",
        "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE",
        "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP",
        "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF",
        "CHECKPOINT_RESTORE",
    ]

    /// Resource names of setrlimit(2), in lower case and without `RLIMIT_`, in the order of asm-generic/resource.h.
    public static let resourceLimits = [
        "cpu", "fsize", "data", "stack", "core", "rss", "nproc", "nofile", "memlock", "as", "locks", "sigpending",
        "msgqueue", "nice", "rtprio", "rttime",
    ]

    /// Validates a capability as users write it (`CAP_NET_ADMIN`, `net_admin` or `ALL`). Returns an error message, or
    /// nil if it exists.
    public static func fault(ofCapability text: String) -> String? {
        var name = text.uppercased()
        if name.hasPrefix("CAP_") { name.removeFirst(4) }
        if name == "ALL" || capabilities.contains(name) { return nil }
        return "\"\(text)\" is not a capability" + advice(for: name, among: capabilities, "capabilities(7)")
    }

    /// Validates a resource limit name such as `nofile`. Returns an error message, or nil if it exists.
    public static func fault(ofResourceLimit name: String) -> String? {
        if resourceLimits.contains(name) { return nil }
        return "\"\(name)\" is not a limit of processes" + advice(for: name, among: resourceLimits, "setrlimit(2)")
    }

    /// Name prefixes of the interfaces that container engines and hypervisors create.
    private static let innerLinks = [
        "cali", "cilium_", "cni", "docker", "flannel", "incusbr", "kube-", "lxcbr", "lxdbr", "mpqemubr", "nerdctl",
        "podman", "swarm", "vboxnet", "veth", "virbr", "vmnet", "vnet",
    ]

    /// Whether the interface leads to this machine's containers or VMs, and not to other machines. Docker's bridges are
    /// named `br-` plus 12 digits of an ID. Other bridges, such as `br-lan`, may carry the machine's address.
    public static func isInner(link: String) -> Bool {
        innerLinks.contains { link.hasPrefix($0) }
            || link.hasPrefix("br-") && link.count == 15 && link.dropFirst(3).allSatisfy(\.isHexDigit)
    }

    private static func advice(for name: String, among known: [String], _ page: String) -> String {
        let near = Misspelling.near(name, among: known)
        return near.isEmpty ? "; \(page) has their names" : "; did you mean \(near.joined(separator: " or "))?"
    }
}

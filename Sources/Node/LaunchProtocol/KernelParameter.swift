/// Kernel parameters, by the names of sysctl(8).
public enum KernelParameter {
    private static let ofInterProcess: Set<String> = [
        "kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem", "kernel.shmall", "kernel.shmmax",
        "kernel.shmmni", "kernel.shm_rmid_forced",
    ]

    /// Whether the parameter belongs to a namespace private to the container. Setting any other would affect the host,
    /// or a container that shares the namespace.
    public static func isOwn(_ name: String, _ namespaces: ContainerNamespaces = ContainerNamespaces()) -> Bool {
        if ofInterProcess.contains(name) || name.hasPrefix("fs.mqueue.") { return namespaces.interProcess == .own }
        return name.hasPrefix("net.") && namespaces.network == .own
    }

    /// The parameter's path below /proc/sys; nil for a name that would lead elsewhere.
    ///
    /// Dots and slashes are swapped, as in net.ipv4.conf.eth0/1.forwarding.
    public static func path(of name: String) -> String? {
        let path = String(name.map { $0 == "." ? "/" : $0 == "/" ? "." : $0 })
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        return parts.contains { $0.isEmpty || $0 == "." || $0 == ".." } ? nil : path
    }
}

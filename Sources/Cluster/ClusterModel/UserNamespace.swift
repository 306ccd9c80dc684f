public import Primitives

/// How firmly a container asks for a user namespace, in which its root is not the node's.
public enum UserNamespace: String, Hashable, Sendable, CaseIterable {
    /// The node's namespace. Managers store this as the absence of the label.
    case host
    /// A default: the container runs without one where it does not fit, and its log says so.
    case preferred
    /// Like ``preferred``, but the client gets a warning too.
    case auto
    /// The container does not run without one.
    case required

    /// A container label, so that all clients can read and state it.
    public static let label = OwnLabel.userNamespace.name
    public static let choices = "host, preferred, auto or required"

    /// The error for a ``required`` namespace that cannot be given.
    public static func refusal(of subject: String, _ obstacle: String) -> Failure {
        Failure(
            .invalidArgument,
            "\(subject) requires a user namespace, and cannot have one: \(obstacle); change that, or set "
                + "userns_mode (--userns) to host")
    }

    /// The capabilities that have an effect in a user namespace, and Docker's other defaults.
    fileprivate static let capabilities: Set<String> = [
        "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "IPC_OWNER", "KILL", "MKNOD",
        "NET_ADMIN", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID",
        "SYS_CHROOT", "SYS_PTRACE",
    ]
}

extension ContainerSpec {
    public var userNamespace: UserNamespace {
        get { labels[UserNamespace.label].flatMap { UserNamespace(rawValue: $0) } ?? .host }
        set { labels[UserNamespace.label] = newValue == .host ? nil : newValue.rawValue }
    }

    /// Why the container cannot work in a user namespace, such as "it is privileged"; nil if the spec shows no reason.
    /// Its node may find others, in its kernel and file systems.
    public func userNamespaceObstacle(isInHostNetwork: Bool) -> String? {
        let host = host
        if host.isPrivileged { return "it is privileged" }
        if (startSteps + startHooks + stopHooks).contains(where: \.isPrivileged) { return "it has a privileged hook" }
        if !host.devicePermissions.isEmpty { return "it creates devices, by device_cgroup_rules" }
        if !neededDevices.isEmpty { return "it has a GPU or another device from a CDI file" }
        if isInHostNetwork { return "it is in the network host" }
        if host.sharesProcesses || host.sharesHostname || host.interProcess == .host {
            return "its pid, ipc or uts is host"
        }
        let added = capabilitiesAdded.map { $0.uppercased() }.map {
            $0.hasPrefix("CAP_") ? String($0.dropFirst(4)) : $0
        }
        if let name = added.first(where: { !UserNamespace.capabilities.contains($0) }) {
            return "it adds the capability \(name)"
        }
        return mounts.compactMap(\.userNamespaceObstacle).first
    }
}

extension TaskSpec {
    public var userNamespaceObstacle: String? {
        container.userNamespaceObstacle(isInHostNetwork: predefinedNetwork == .host)
    }
}

extension Mount {
    fileprivate var userNamespaceObstacle: String? {
        switch source {
        case .bind(let path, let propagation, _):
            let names = path.pathNames
            if names.last == "docker.sock" || names.last == "swarm.sock" { return "it mounts the API socket" }
            if ["dev", "proc", "sys"].contains(names.first ?? "dev") { return "it mounts \(path) of its node" }
            // Mounts that arrive later would show the node's ids.
            return propagation == .private || propagation == .rprivate ? nil : "mounts propagate to its \(target)"
        case .volume(_, _, let definition):
            guard let type = definition.options["type"], ["nfs", "nfs4", "cifs", "smb3"].contains(type) else {
                return nil
            }
            return "its \(target) is on \(type)"
        case .tmpfs, .image: return nil
        }
    }
}

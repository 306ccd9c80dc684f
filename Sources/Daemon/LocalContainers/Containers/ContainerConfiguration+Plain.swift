import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import LaunchProtocol
import LinuxSystem
import Primitives
import SettingParsers

/// Settings that only plain containers have.
extension ContainerConfiguration {
    /// - Throws: ``Failure`` naming a feature that this node lacks.
    mutating func apply(_ definition: Docker.ContainerCreate, _ neighbours: Neighbours) throws(Failure) {
        let config = definition.config
        domainName = config.Domainname ?? ""
        endsInputWithClient = config.StdinOnce ?? false
        if let size = definition.HostConfig?.ConsoleSize, size.count == 2, size != [0, 0] {
            terminalSize = TerminalSize(columns: size[1], rows: size[0])
        }
        try applyTmpfs(definition)
        try namespaces.join(definition, neighbours)
        // Per-interface sysctls are set when the interfaces are created.
        if LocalNetworks.Mode(definition) == .own { sysctls = InterfaceParameter.others(in: sysctls) }
        if let label = try Docker.SecurityOptions(definition.HostConfig?.SecurityOpt ?? []).label,
            File.exists("/sys/fs/selinux/enforce")
        {
            throw Failure(
                .invalidArgument,
                "SecurityOpt \"\(label)\": containers of this node have no SELinux label: use label=disable")
        }
    }

    /// Applies the remaining tmpfs options. Size and mode are already set, in the same way as for a service.
    private mutating func applyTmpfs(_ definition: Docker.ContainerCreate) throws(Failure) {
        let texts = try definition.tmpfsTexts()
        for index in mounts.indices {
            guard case .tmpfs(let size, let mode, _) = mounts[index].kind, let text = texts[mounts[index].target] else {
                continue
            }
            var settings = LaunchMount.TmpfsSettings()
            settings.allowsExecution = text.allowsExecution
            settings.allowsSetUserID = text.allowsSetUserID
            settings.allowsDevices = text.allowsDevices
            settings.user = text.user
            settings.group = text.group
            settings.accessTimes =
                switch text.accessTimes {
                case .relative: .relative
                case .never: .never
                case .always: .always
                }
            settings.hasFolderAccessTimes = text.hasFolderAccessTimes
            settings.options = text.others.sorted { $0.key < $1.key }.map { KeyValue($0.key, $0.value) }
            mounts[index].kind = .tmpfs(sizeBytes: size, mode: mode, settings)
        }
    }
}

extension ContainerNamespaces {
    /// Joins the namespaces of other containers and the host network. The other host namespaces are set by the code
    /// shared with tasks.
    fileprivate mutating func join(_ definition: Docker.ContainerCreate, _ neighbours: Neighbours) throws(Failure) {
        let host = definition.HostConfig
        func neighbour(_ mode: String?) throws(Failure) -> Source? {
            guard let name = mode.flatMap(ContainerNamespaces.container) else { return nil }
            guard let neighbour = neighbours[name] else { throw ContainerNames.unknown(name) }
            return .ofProcess(neighbour.pid)
        }
        if let source = try neighbour(host?.PidMode) { process = source }
        if let source = try neighbour(host?.IpcMode) { interProcess = source }
        switch LocalNetworks.Mode(definition) {
        case .own, .none: network = .own
        case .host: network = .host
        case .container: network = try neighbour(host?.NetworkMode) ?? .own
        }
    }

    /// Returns NAME for a mode of the form `container:NAME`.
    static func container(_ mode: String) -> String? {
        mode.hasPrefix("container:") ? String(mode.dropFirst("container:".count)) : nil
    }
}

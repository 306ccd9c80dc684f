import LaunchProtocol
import LinuxSystem
import Primitives

extension LaunchConfiguration {
    /// Builds the supervisor's configuration from the caller's.
    init(_ container: ContainerConfiguration, paths: ContainerPaths) {
        var process = ProcessConfiguration(arguments: container.arguments, environment: container.environment)
        func has(_ name: String) -> Bool { container.environment.contains { $0.hasPrefix(name + "=") } }
        if !container.hostname.isEmpty, !has("HOSTNAME") {
            process.environment.insert("HOSTNAME=" + container.hostname, at: 0)
        }
        if !has("PATH") { process.environment.insert(ContainerDefaults.path, at: 0) }
        process.user = container.user
        process.groups = container.additionalGroups
        process.workingDirectory = container.workingDirectory
        process.capabilities = container.capabilities.rawValue
        process.noNewPrivileges = container.noNewPrivileges
        process.seccompFilter = container.seccompFilter
        process.limits = container.resourceLimits
        process.outOfMemoryScoreAdjustment = container.outOfMemoryScoreAdjustment

        self.init(
            id: container.id, stateFolder: paths.stateFolder, runFolder: paths.runFolder,
            rootfs: .overlay(
                lower: container.layers + (container.hasMarkers ? [paths.markerLayer] : []),
                upper: paths.stateFolder + "/upper", work: paths.stateFolder + "/work"),
            process: process)
        cgroups = paths.placement
        rootIsReadOnly = container.rootIsReadOnly
        rootIsTransient = container.isTransient
        mounts = container.mounts + LaunchConfiguration.ownFiles(container, paths) + container.driverMounts
        hooks = container.hooks
        files = container.files
        devices = container.devices + container.tunDevices
        hostname = container.hostname
        domainName = container.domainName
        sysctls = LaunchConfiguration.parameters(of: container)
        maskedPaths = container.maskedPaths
        readOnlyPaths = container.readOnlyPaths
        sharedMemoryBytes = container.sharedMemoryBytes
        usesInit = container.usesInit
        if container.terminal {
            streams = .terminal(container.terminalSize, takesInput: container.keepsInputOpen)
        } else if container.keepsInputOpen {
            streams = .pipes(container.endsInputWithClient ? .ofFirstClient : .open)
        }
        namespaces = container.namespaces
        // The runtimes of tasks and of plain containers have run directories with the same parent.
        if container.hasUserNamespace { idRanges = paths.runFolder + "/../../id-ranges" }
        notice = container.notice
        hasWritableSystem = container.hasWritableSystem
        appArmorProfile = container.appArmorProfile
        log = LogConfiguration(
            path: container.keepsLog ? paths.logPath : LogConfiguration.nowhere,
            maximumBytes: container.logMaximumBytes,
            maximumFiles: container.logMaximumFiles)
        if let outer = OuterNamespace.current { fit(into: outer) }
    }

    /// Omits the default network sysctls if the container shares another network namespace.
    private static func parameters(of container: ContainerConfiguration) -> [KeyValue] {
        let isOwn = container.namespaces.network == .own
        // VPN servers rely on the forwarding that containers inherit from a machine with Docker. It comes first, because
        // it overwrites other parameters, such as `net.ipv4.conf.all.forwarding`.
        let forwarding = KeyValue("net.ipv4.ip_forward", "1")
        let forwards = isOwn && container.managesNetwork && container.sysctls[forwarding.key] == nil
        return (forwards ? [forwarding] : [])
            + container.sysctls.sorted { $0.key < $1.key }
            .filter { isOwn || ContainerDefaults.sysctls[$0.key] != $0.value }
            .map { KeyValue($0.key, $0.value) }
    }

    /// The generated files in /etc, by name. A user mount at the same path takes precedence.
    static func ownFileTexts(_ container: ContainerConfiguration) -> [KeyValue] {
        var texts: [KeyValue] = []
        if let hosts = container.hostsFile { texts.append(KeyValue("hosts", hosts)) }
        if !container.hostname.isEmpty { texts.append(KeyValue("hostname", container.hostname + "\n")) }
        if let resolver = container.resolverFile { texts.append(KeyValue("resolv.conf", resolver)) }
        let taken = container.mountTargets
        return texts.filter { !taken.contains(["etc", $0.key[...]]) }
    }

    private static func ownFiles(_ container: ContainerConfiguration, _ paths: ContainerPaths) -> [LaunchMount] {
        ownFileTexts(container).map {
            LaunchMount(
                .bind(source: paths.filesFolder + "/" + $0.key, propagation: .private, isRecursive: false),
                target: "/etc/" + $0.key)
        }
    }
}

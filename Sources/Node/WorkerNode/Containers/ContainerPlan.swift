public import ClusterModel
import ContainerRuntime
public import ImageStore
import LaunchProtocol
import LinuxSystem
import Primitives
import SettingParsers
import VolumeStore

/// Builds a container's configuration from a task's spec, with defaults from its image. A plain container is a task
/// without a service.
public struct ContainerPlan: Sendable {
    let task: ClusterTask
    private let image: ImageConfig
    let containerID: String
    let layers: [String]
    private let mountedImages: [String: [String]]
    private let node: NodeNames?
    private let sockets: APISockets
    private let domainName: String
    private let secrets: [Secret]
    private let configs: [Config]

    private var spec: ContainerSpec { task.spec.container }
    private var processUser: String { spec.user.isEmpty ? image.user : spec.user }

    /// - Parameters:
    ///   - layers: the image's layer directories, the uppermost first.
    ///   - mountedImages: the layers of each mounted image, by target path.
    ///   - domainName: appended to the hostname in /etc/hosts; a task has its own in a label.
    ///   - node: the node's values for templates; nil disables template expansion.
    public init(
        task: ClusterTask, image: ImageConfig, containerID: String, layers: [String],
        mountedImages: [String: [String]] = [:], sockets: APISockets, domainName: String = "",
        node: NodeNames? = nil, secrets: [Secret] = [], configs: [Config] = []
    ) {
        self.task = task
        self.image = image
        self.containerID = containerID
        self.layers = layers
        self.mountedImages = mountedImages
        self.sockets = sockets
        let labelled = task.spec.container.labels[OwnHostLines.domainLabel] ?? ""
        self.domainName = domainName.isEmpty && OwnHostLines.isDomain(labelled) ? labelled : domainName
        self.node = node
        self.secrets = secrets
        self.configs = configs
    }

    /// Creates missing volumes, fills them with the image's content, and mounts them for the container.
    ///
    /// - Throws: ``Failure`` naming the part of the spec that cannot be met; volumes may stay mounted in that case.
    func configuration(with volumes: NodeVolumes, for user: VolumeUser) async throws -> ContainerConfiguration {
        let wishes = (spec.mounts + imageVolumes).compactMap { VolumeRequest($0, of: task) }
        try await volumes.claim(wishes, for: user)
        volumes.note(task, declared: image.volumes)
        let folders = try await volumes.mount(
            for: user.id, filling: layers, runningAs: processUser, isConfined: task.spec.isConfined)
        try await volumes.countAsWritten(at: task.protectedTargets, of: user.id)
        var result: ContainerConfiguration = try configuration(volumes, folders)
        result.files = try await copyIntoVolumes(result.files, folders)
        return result
    }

    /// Copies the files that the label `swarm.copied-files` names into the writable volumes at their targets.
    ///
    /// - Returns: the other files, which are mounted.
    private func copyIntoVolumes(_ files: [MemoryFile], _ folders: [String: String]) async throws -> [MemoryFile] {
        let copied: [[Substring]] = (spec.labels[OwnLabel.copiedFiles.name] ?? "").split(separator: ":")
            .map { String($0).pathNames }
        var mounted: [MemoryFile] = []
        for file in files {
            let names: [Substring] = file.target.pathNames
            let around: [ClusterModel.Mount] = spec.mounts.filter { names.starts(with: $0.target.pathNames) }
            guard copied.contains(names),
                let mount = around.max(by: { $0.target.pathNames.count < $1.target.pathNames.count }),
                !mount.readOnly, let folder = folders[mount.target]
            else {
                mounted.append(file)
                continue
            }
            let path: [Substring] = mount.subpath.pathNames + names.dropFirst(mount.target.pathNames.count)
            let copy = CopiedFile(path: path.joined(separator: "/"), contents: file.contents, mode: file.mode | 0o200)
            try await OwnThread.run("volumes") { [processUser, layers] in
                try copy.place(in: folder, for: processUser, of: layers)
            }
        }
        return mounted
    }

    func checkCommand() throws {
        guard !arguments.isEmpty else {
            throw Failure(
                .invalidArgument,
                "\(CauseText.noCommand)neither the service nor the image \(spec.image) says what to run")
        }
    }

    /// - Parameter folders: the directories of the mounted volumes, by target path.
    /// - Throws: ``Failure`` naming the part of the spec that cannot be met.
    private func configuration(_ volumes: NodeVolumes, _ folders: [String: String]) throws -> ContainerConfiguration {
        try checkCommand()
        var result = ContainerConfiguration(id: containerID, layers: layers, arguments: arguments)
        result.rootIsReadOnly = spec.readOnly
        result.hasMarkers = true
        result.environment = environment
        result.terminal = spec.terminal
        result.keepsInputOpen = spec.openStdin
        result.endsInputWithClient = task.isOfCommand
        result.workingDirectory = first(spec.workingDirectory, image.workingDirectory, "/")
        result.user = processUser
        result.additionalGroups = spec.groups
        result.hostname =
            spec.host.sharesHostname
            ? ContainerConfiguration.hostnameOfNode
            : first(expanded(spec.hostname), OwnHostLines.hostname(ofContainer: containerID))
        result.domainName = domainName
        result.mounts = try (spec.mounts + imageVolumes).map { try launchMount($0, volumes, folders) }
        result.files = try files()
        result.hostsFile = hostsFile(result.hostname)
        result.limits = try CgroupLimits(task.spec)
        result.resourceLimits = spec.ulimits.map { ulimit in
            ResourceLimit(
                name: ulimit.name, soft: ContainerPlan.limit(ulimit.soft), hard: ContainerPlan.limit(ulimit.hard))
        }
        if !spec.ulimits.contains(where: { $0.name == "nofile" }) {
            result.resourceLimits.append(ContainerPlan.openFiles)
        }
        result.capabilities = try .forContainer(
            adding: spec.capabilitiesAdded, dropping: spec.capabilitiesDropped)
        result.noNewPrivileges = spec.noNewPrivileges
        result.sysctls.merge(parameters) { $1 }
        result.outOfMemoryScoreAdjustment = OutOfMemoryPolicy(task.spec).initialScore
        result.usesInit = spec.initProcess
        let log = LogSettings(stored: task.spec.logDriver)
        result.keepsLog = log.destination != .nowhere
        result.logMaximumBytes = log.rotation.maximumBytes
        result.logMaximumFiles = log.rotation.maximumFiles
        try result.apply(host)
        return result
    }

    /// The sysctls to set before the container has its interfaces. A plain container gets all of them, because its spec
    /// does not say whether it will have interfaces.
    private var parameters: [String: String] {
        let isPlain = task.serviceID.value == 0
        return isPlain || !task.spec.hasInterfaces ? spec.sysctls : InterfaceParameter.others(in: spec.sysctls)
    }

    /// The spec's host settings, plus the devices of the task's generic resources.
    private var host: HostSettings {
        let own = Set(spec.host.devices.map(\.target))
        let shared = task.genericResources.flatMap(\.devices).filter { !own.contains($0.target) }
        if shared.isEmpty { return spec.host }
        var host = spec.host
        host.devices += shared
        return host
    }

    var deviceRequests: [DeviceRequest] { task.deviceRequests(environment: environment) }

    /// The command line, by Docker's rule: the service's command replaces both the image's entrypoint and its command;
    /// `[""]` removes only the entrypoint.
    private var arguments: [String] {
        if spec.command == [""] { return spec.arguments.isEmpty ? image.command : spec.arguments }
        if !spec.command.isEmpty { return spec.command + spec.arguments }
        return image.entrypoint + (spec.arguments.isEmpty ? image.command : spec.arguments)
    }

    /// The image's variables, overridden by the service's, and then by those for the task's generic resources. Ordered
    /// by first appearance.
    private var environment: [String] {
        var values: [String: String] = [:]
        var order: [String] = []
        let resources = task.genericResources.map(\.environmentVariable)
        for text in image.environment + spec.environment.map(expanded) + resources {
            let name = String(text.prefix { $0 != "=" })
            if values.updateValue(text, forKey: name) == nil { order.append(name) }
        }
        // `NAME` without a value unsets the variable.
        return order.compactMap { values[$0] }.filter { $0.contains("=") }
    }

    // MARK: Files

    private func launchMount(
        _ mount: ClusterModel.Mount, _ volumes: NodeVolumes, _ folders: [String: String]
    ) throws -> LaunchMount {
        switch mount.source {
        case .bind(let path, _, false) where DockerFolder.isAbsent(path):
            return LaunchMount(.tmpfs(sizeBytes: 0, mode: 0o755), target: mount.target, isReadOnly: true)
        case .bind(let wanted, let propagation, let createsSource):
            let path = sockets.source(ofBind: wanted, isConfined: task.spec.isConfined)
            let followsLinks = ConfinedBind.followsLinks(in: wanted, isReadOnly: mount.readOnly, of: task.spec)
            if !followsLinks {
                try ConfinedBind.prepare(path, creates: createsSource)
            } else if createsSource, !File.exists(path) {
                do {
                    try File.createFolders(path)
                } catch { throw Failure(.failedPrecondition, "cannot make the folder \(path) to mount: \(error)") }
            }
            if let advice = volumes.advice(onMissingBind: path), !File.exists(path) {
                throw Failure(.failedPrecondition, "bind source path does not exist: \(path): \(advice)")
            }
            // A read-only mount still lets clients connect, but keeps them from changing the shared socket's mode.
            var bind = LaunchMount(
                .bind(
                    source: path, propagation: .init(volumes.propagation(propagation, ofBind: path)),
                    isRecursive: mount.recursion != .disabled),
                target: mount.target, isReadOnly: mount.readOnly || path == sockets.view)
            bind.hasWritableMounts = mount.readOnly && mount.recursion == .writable
            bind.followsLinks = followsLinks
            return bind
        case .volume(let name, _, _):
            guard let folder = folders[mount.target] else {
                throw Failure(.internal, "the volume for \(mount.target) is not mounted")
            }
            var volume = LaunchMount(
                mount.subpath.isEmpty
                    ? .bind(source: folder, propagation: .private, isRecursive: true)
                    : .part(of: folder, path: mount.subpath), target: mount.target, isReadOnly: mount.readOnly)
            // An anonymous volume yields to another mount at the same place. For example, an image declares
            // /var/run/db, where /var/run links to /run, and the user mounts /run/db.
            volume.yields = name.isEmpty && !ContainerPlan.isOfRuntime(mount.target.pathNames)
            return volume
        case .tmpfs(let size, let mode):
            return LaunchMount(
                .tmpfs(sizeBytes: UInt64(clamping: size), mode: mode == 0 ? 0o1777 : mode), target: mount.target,
                isReadOnly: mount.readOnly)
        case .image(let reference):
            guard let layers = mountedImages[mount.target] else {
                throw Failure(
                    .internal,
                    "cannot mount the image \(reference) at \(mount.target): its layers have "
                        + "not been prepared on this node"
                )
            }
            return LaunchMount(.image(layers: layers, path: mount.subpath), target: mount.target, isReadOnly: true)
        }
    }

    private var imageVolumes: [ClusterModel.Mount] { spec.imageVolumes(image.volumes) }

    /// Whether a path is the root, or in a directory that the runtime mounts itself.
    public static func isOfRuntime(_ path: [Substring]) -> Bool {
        path.first.map { ["dev", "proc", "sys"].contains($0) } ?? true
    }

    private func files() throws -> [MemoryFile] {
        let template = PayloadTemplate(spec, secrets: secrets, configs: configs) { expanded($0) }
        let secretFiles = try spec.secrets.map { reference in
            guard let secret = secrets.first(where: { $0.id == reference.id }) else {
                throw Failure(.notFound, "the secret \(reference.name) did not reach this node")
            }
            let target = reference.target.hasPrefix("/") ? reference.target : "/run/secrets/\(reference.target)"
            return MemoryFile(
                target: target,
                contents: try secret.isTemplate
                    ? template.filled(secret.data, of: "secret \(secret.name)") : secret.data,
                mode: reference.mode, user: reference.uid, group: reference.gid)
        }
        let configFiles = try spec.configs.map { reference in
            guard let config = configs.first(where: { $0.id == reference.id }) else {
                throw Failure(.notFound, "the config \(reference.name) did not reach this node")
            }
            let target = reference.target.hasPrefix("/") ? reference.target : "/\(reference.target)"
            return MemoryFile(
                target: target,
                contents: try config.isTemplate
                    ? template.filled(config.data, of: "config \(config.name)") : config.data,
                mode: reference.mode, user: reference.uid, group: reference.gid)
        }
        return secretFiles + configFiles
    }

    private func hostsFile(_ hostname: String) -> String {
        var lines = ["127.0.0.1\tlocalhost", "::1\tlocalhost ip6-localhost ip6-loopback"]
        lines += [
            "fe00::0\tip6-localnet", "ff00::0\tip6-mcastprefix", "ff02::1\tip6-allnodes", "ff02::2\tip6-allrouters",
        ]
        lines += spec.hosts.map { $0.split(separator: " ", maxSplits: 1).joined(separator: "\t") }
        let names = OwnHostLines.names(hostname: hostname, domainName: domainName)
        lines += task.networks.map { OwnHostLines.line($0.address, names: names) }
        return lines.joined(separator: "\n") + "\n"
    }

    // MARK: Templates

    private func expanded(_ text: String) -> String {
        node.map { task.expanded(text, on: $0) } ?? text
    }

    private func first(_ texts: String...) -> String { texts.first { !$0.isEmpty } ?? "" }

    /// The default of systemd services: soft 1,024, hard up to 524,288. The daemon's own limit is not inherited,
    /// because some programs close every possible descriptor number.
    static let openFiles: ResourceLimit = {
        let hard = min((try? CurrentProcess.openFilesMaximum()) ?? 1024, 524_288)
        return ResourceLimit(name: "nofile", soft: min(1024, hard), hard: hard)
    }()

    private static func limit(_ value: Int64) -> UInt64 { value < 0 ? .max : UInt64(value) }
}

extension LaunchMount.Propagation {
    /// Recursive and non-recursive modes are equivalent here: submounts always get the same propagation.
    init(_ propagation: BindPropagation) {
        switch propagation {
        case .rprivate, .private: self = .private
        case .rslave, .slave: self = .slave
        case .rshared, .shared: self = .shared
        }
    }
}

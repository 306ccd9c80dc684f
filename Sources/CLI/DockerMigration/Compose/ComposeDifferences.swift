import ClusterModel
import DockerSchema
import Operations
import Primitives

/// Compares a container of Compose with a service's spec. The result names settings, but no value that may be a
/// password. Pure.
struct ComposeDifferences {
    let container: Docker.Container
    /// The settings of the container's image, which Docker has merged into the container's own.
    private let image: Docker.ImageConfig
    private let anonymousTargets: Set<String>
    private let spec: ServiceSpec
    /// The targets of the service's secrets and configs, which Compose provides as binds.
    private let fileTargets: [String]
    /// The names of the service's networks.
    private let networks: [String]

    /// - Returns: nil if Docker no longer has the container's image.
    init?(
        _ container: Docker.Container, _ docker: MigrationCluster, _ spec: ServiceSpec, fileTargets: [String],
        networks: [String] = []
    ) {
        guard let image = docker.machines[docker.manager]?.images[container.Image] else { return nil }
        (self.container, self.image, self.spec) = (container, image.Config, spec)
        (self.fileTargets, self.networks) = (fileTargets, networks)
        anonymousTargets = Set(docker.anonymousVolumes(of: container).keys)
    }

    private var own: ContainerSpec { spec.task.container }
    private var config: Docker.ContainerConfig { container.Config }
    private var host: Docker.HostConfig { container.HostConfig }

    /// The settings on which the data or its format may depend.
    var ofProgram: [String] {
        Self.keys("environment", Self.variables(config.Env ?? []), Self.variables((image.Env ?? []) + own.environment))
            + (hasSameCommand ? [] : ["command"]) + Self.keys("volumes", containerMounts, specMounts)
    }

    var summary: String? {
        all.isEmpty ? nil : "container \(container.name) differs from its files in " + all.joined(separator: ", ")
    }

    /// The reasons for which the service would miss the container's data, or might convert it. No option accepts these.
    var lostData: [String] {
        if host.VolumesFrom?.isEmpty == false {
            return ["container \(container.name) has volumes_from, which stacks lack: list its volumes instead"]
        }
        if TaggedImage(config.Image ?? "").name != TaggedImage(own.image).name, !hasBuiltName, container.State.Running {
            return [
                "container \(container.name) has another image than its files: change them back, or run `docker compose up -d` first"
            ]
        }
        let mounted = specMounts
        let written = containerMounts.filter { !$1.hasSuffix(":ro") && mounted[$0]?.replacing(":ro", with: "") != $1 }
        let replaced = anonymousTargets.filter { mounted[$0] != nil }
        return (written.map { "\($0) in \($1)" } + replaced.map { "\($0) in an anonymous volume" }).sorted()
            .map {
                "container \(container.name) keeps \($0), which its files do not mount there: make the files say so"
            }
    }

    /// Whether a setting of the files has a variable's value where the container has something else.
    func differs(inValue value: String, of variable: String) -> Bool {
        guard summary != nil || !lostData.isEmpty else { return false }
        let running: [String: String] = Self.variables(config.Env ?? [])
        let planned: [String: String] = Self.variables(own.environment)
        if planned[variable] == value, running[variable] != value { return true }
        if value.isEmpty { return false }
        var texts: [(old: String?, new: String)] = planned.map { (running[$0.key], $0.value) }
        texts += Self.usersLabels(own.labels).map { (config.Labels?[$0.key], $0.value) }
        texts += specMounts.map { (containerMounts[$0.key], $0.value) }
        texts += [(config.Image, own.image), (config.User, own.user), (config.Hostname, own.hostname)]
        texts.append((config.WorkingDir, own.workingDirectory))
        let words: [String] = (config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? [])
        texts.append((words.joined(separator: " "), (own.command + own.arguments).joined(separator: " ")))
        let test: [String] = own.healthcheck?.test ?? []
        texts.append((config.Healthcheck?.Test?.joined(separator: " "), test.joined(separator: " ")))
        if !hasSamePorts {
            let bound: [String] = (host.PortBindings ?? [:]).values.flatMap { $0 ?? [] }.compactMap(\.HostPort)
            texts += spec.ports.map { "\($0.publishedPort)" }.filter { !bound.contains($0) }.map { (nil, $0) }
        }
        return texts.contains { old, new in
            new == value ? old != value : new.contains(value) && old?.contains(value) != true
        }
    }

    private var all: [String] {
        let capabilities = { (names: [String]) in Set(names.map { $0.uppercased().replacing("CAP_", with: "") }) }
        let hosts = Set(
            (host.ExtraHosts ?? []).map { entry in
                // `NAME:ADDRESS`, where the spec has a line of /etc/hosts.
                entry.split(separator: ":", maxSplits: 1).reversed().joined(separator: " ")
            })
        let folder: String = own.workingDirectory.nonEmpty ?? image.WorkingDir ?? ""
        let user: String = own.user.nonEmpty ?? image.User ?? ""
        let check: [String] =
            (own.healthcheck?.test.isEmpty == false ? own.healthcheck?.test : image.Healthcheck?.Test) ?? []
        let devices: [String] = (host.Devices ?? []).compactMap(\.PathOnHost)
        let equalities: [(setting: String, isEqual: Bool)] = [
            ("network_mode", (host.NetworkMode == "host") == networks.contains("host")),
            ("mem_limit", host.Memory ?? 0 == spec.task.limits.memoryBytes),
            ("user", config.User ?? "" == user),
            ("working_dir", (config.WorkingDir ?? "").plainPath == folder.plainPath),
            ("hostname", own.hostname.isEmpty || own.hostname == config.Hostname),
            ("healthcheck", config.Healthcheck?.Test ?? [] == check),
            ("privileged", host.Privileged ?? false == own.host.isPrivileged),
            ("cap_add", capabilities(host.CapAdd?.list ?? []) == capabilities(own.capabilitiesAdded)),
            ("devices", Set(devices) == Set(own.host.devices.map(\.path))),
            ("gpus", hasSameDeviceRequests),
            ("extra_hosts", hosts == Set(own.hosts)),
            ("ports", hasSamePorts),
        ]
        let labels = own.labels.merging(image.Labels ?? [:]) { own, _ in own }
        var settings = equalities.filter { !$0.isEqual }.map(\.setting) + ofProgram
        settings += Self.keys("labels", Self.usersLabels(config.Labels), Self.usersLabels(labels))
        return settings + container.networks.subtracting(networks).sorted().map { "networks.\($0)" }
    }

    private var hasSameDeviceRequests: Bool {
        var requests: [DeviceRequest] = (host.DeviceRequests ?? []).flatMap { (try? $0.translated()) ?? [] }
        if host.Runtime == DeviceRequest.runtimeName { requests.addRuntime() }
        return Set(requests) == Set(own.host.deviceRequests)
    }

    /// Older versions of Compose name the image of a service without `image` with an underscore.
    private var hasBuiltName: Bool {
        own.image == "\(container.project)-\(container.service)".lowercased()
            && config.Image == "\(container.project)_\(container.service)".lowercased()
    }

    private var hasSameCommand: Bool {
        let entrypoint = own.command.isEmpty ? image.Entrypoint ?? [] : own.command
        let arguments = own.arguments.isEmpty && own.command.isEmpty ? image.Cmd ?? [] : own.arguments
        let running = (config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? [])
        return running.drop(while: \.isEmpty) == (entrypoint + arguments).drop(while: \.isEmpty)
    }

    private var hasSamePorts: Bool {
        // Docker keeps the ports of a container in the host's network, without effect.
        if host.NetworkMode == "host" { return true }
        let address = { (text: String?) in ["0.0.0.0", "::"].contains(text) ? "" : text ?? "" }
        let bound = (host.PortBindings ?? [:]).flatMap { port, bindings in
            (bindings ?? []).map {
                [address($0.HostIp), $0.HostPort?.split(separator: "-").first.map(String.init) ?? "0", port]
            }
        }
        return Set(bound)
            == Set(
                spec.ports.map {
                    [address($0.hostAddress), "\($0.publishedPort)", "\($0.targetPort)/\($0.protocol.dockerName)"]
                })
    }

    /// The sources of binds and named volumes, by target.
    private var containerMounts: [String: String] {
        let files = Set(fileTargets.flatMap { $0.hasPrefix("/") ? [$0.plainPath] : ["/run/secrets/\($0)", "/\($0)"] })
        var sources: [String: String] = [:]
        for mount in container.Mounts where !files.union(anonymousTargets).contains(mount.Destination.plainPath) {
            guard let source = ["bind": mount.Source.plainPath, "volume": mount.Name ?? ""][mount.mountType] else {
                continue
            }
            sources[mount.Destination.plainPath] = source + (mount.RW ? "" : ":ro")
        }
        return sources
    }

    private var specMounts: [String: String] {
        var sources: [String: String] = [:]
        for mount in own.mounts {
            guard let source = mount.boundPath?.plainPath ?? mount.volumeName else { continue }
            sources[mount.target] = source + (mount.readOnly ? ":ro" : "")
        }
        return sources
    }

    private static func keys(_ setting: String, _ one: [String: String], _ other: [String: String]) -> [String] {
        Set(one.keys).union(other.keys).filter { one[$0] != other[$0] }.sorted().map { "\(setting).\($0)" }
    }

    /// A name without `=` unsets the variable.
    private static func variables(_ entries: [String]) -> [String: String] {
        var values: [String: String] = [:]
        for entry in entries {
            let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            values[parts[0]] = parts.dropFirst().first
        }
        return values
    }

    private static func usersLabels(_ labels: [String: String]?) -> [String: String] {
        (labels ?? [:]).filter { label, _ in !["com.docker.", OwnLabel.prefix].contains(where: label.hasPrefix) }
    }
}

extension Mount {
    /// Nil unless it mounts a volume by its name.
    var volumeName: String? { if case .volume(let name, _, _) = source { name.nonEmpty } else { nil } }
}

extension String {
    fileprivate var nonEmpty: String? { isEmpty ? nil : self }
}

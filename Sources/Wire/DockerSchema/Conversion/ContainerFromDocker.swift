import ClusterModel
import Primitives
import SettingParsers

extension ClusterModel.ContainerSpec {
    init(_ docker: Docker.ContainerSpec, field: String, resolving references: References) throws(Failure) {
        guard let image = docker.Image?.nonEmpty else {
            throw Failure(.invalidArgument, "\(field).Image is missing")
        }
        self.init(image: image)
        labels = docker.Labels ?? [:]
        command = docker.Command ?? []
        arguments = docker.Args ?? []
        environment = docker.Env ?? []
        capabilitiesAdded = docker.CapabilityAdd ?? []
        capabilitiesDropped = docker.CapabilityDrop ?? []
        sysctls = docker.Sysctls ?? [:]
        noNewPrivileges = docker.Privileges?.NoNewPrivileges ?? false
        stopGracePeriod = try FieldCheck.duration(
            docker.StopGracePeriod, default: stopGracePeriod, "\(field).StopGracePeriod")
        hosts = docker.Hosts ?? []
        var docker = docker
        for setting in ContainerSettings.all { setting.copy(&docker, into: &self) }
        healthcheck = try docker.Healthcheck.map { check throws(Failure) in
            try Healthcheck(check, field: "\(field).Healthcheck")
        }
        if let isolation = docker.Isolation?.nonEmpty, isolation != "default" {
            throw Failure(.invalidArgument, "\(field).Isolation: \"\(isolation)\" exists on Windows only")
        }
        try readHost(docker, field: field)
        try readLists(docker, field: field, resolving: references)
    }

    private mutating func readLists(
        _ docker: Docker.ContainerSpec, field: String, resolving references: References
    ) throws(Failure) {
        for (index, limit) in (docker.Ulimits ?? []).enumerated() {
            guard let name = limit.Name?.nonEmpty else {
                throw Failure(.invalidArgument, "\(field).Ulimits[\(index)].Name is missing")
            }
            ulimits.append(Ulimit(name: name, soft: limit.Soft ?? 0, hard: limit.Hard ?? 0))
        }
        for (index, mount) in (docker.Mounts ?? []).enumerated() {
            mounts.append(try Mount(mount, field: "\(field).Mounts[\(index)]"))
        }
        for (index, hook) in (docker.PreStart ?? []).enumerated() {
            startSteps.append(try ContainerHook(hook, field: "\(field).PreStart[\(index)]", isStep: true))
        }
        for (index, hook) in (docker.PostStart ?? []).enumerated() {
            startHooks.append(try ContainerHook(hook, field: "\(field).PostStart[\(index)]"))
        }
        for (index, hook) in (docker.PreStop ?? []).enumerated() {
            stopHooks.append(try ContainerHook(hook, field: "\(field).PreStop[\(index)]"))
        }
        for (index, reference) in (docker.Secrets ?? []).enumerated() {
            let path = "\(field).Secrets[\(index)]"
            guard let wanted = reference.SecretID?.nonEmpty ?? reference.SecretName?.nonEmpty else {
                throw Failure(.invalidArgument, "\(path).SecretID is missing")
            }
            let secret = try references.secret(wanted)
            secrets.append(
                try FileReference(reference.File, id: secret.id, name: secret.name, defaultTarget: secret.name, path))
        }
        for (index, reference) in (docker.Configs ?? []).enumerated() {
            let path = "\(field).Configs[\(index)]"
            guard let wanted = reference.ConfigID?.nonEmpty ?? reference.ConfigName?.nonEmpty else {
                throw Failure(.invalidArgument, "\(path).ConfigID is missing")
            }
            let config = try references.config(wanted)
            configs.append(
                try FileReference(
                    reference.File, id: config.id, name: config.name, defaultTarget: "/" + config.name, path))
        }
    }
}

extension ClusterModel.FileReference {
    fileprivate init(
        _ file: Docker.FileTarget?, id: ID, name: String, defaultTarget: String, _ field: String
    ) throws(Failure) {
        self.init(
            id: id, name: name, target: file?.Name?.nonEmpty ?? defaultTarget,
            uid: try FieldCheck.userID(file?.UID, "\(field).File.UID"),
            gid: try FieldCheck.userID(file?.GID, "\(field).File.GID"), mode: file?.Mode ?? 0o444)
    }
}

extension ClusterModel.Healthcheck {
    init(_ docker: Docker.HealthConfig, field: String) throws(Failure) {
        self.init(
            test: docker.Test ?? [],
            interval: try FieldCheck.duration(docker.Interval, default: .zero, "\(field).Interval"),
            timeout: try FieldCheck.duration(docker.Timeout, default: .zero, "\(field).Timeout"),
            startPeriod: try FieldCheck.duration(docker.StartPeriod, default: .zero, "\(field).StartPeriod"),
            startInterval: try FieldCheck.duration(docker.StartInterval, default: .zero, "\(field).StartInterval"),
            retries: try FieldCheck.notNegative(docker.Retries, "\(field).Retries"))
    }
}

extension ClusterModel.Mount {
    init(_ docker: Docker.Mount, field: String) throws(Failure) {
        guard let target = docker.Target?.nonEmpty, target.hasPrefix("/") else {
            throw Failure(.invalidArgument, "\(field).Target: \"\(docker.Target ?? "")\" is not an absolute path")
        }
        self.init(
            source: try Self.source(docker, field), target: target, readOnly: docker.ReadOnly ?? false,
            subpath: try Self.subpath(docker, field), recursion: try Self.recursion(docker, field))
    }

    private static func recursion(_ docker: Docker.Mount, _ field: String) throws(Failure) -> BindRecursion {
        guard docker.mountType == "bind", let options = docker.BindOptions else { return .enabled }
        func check(_ option: String, _ conflict: String, _ isWrong: Bool) throws(Failure) {
            guard isWrong else { return }
            throw Failure(
                .invalidArgument, "\(field): mount options conflict: \(conflict) && BindOptions.\(option)")
        }
        let isWritable = docker.ReadOnly != true
        if options.ReadOnlyForceRecursive == true {
            let name = "ReadOnlyForceRecursive"
            try check(name, "!ReadOnly", isWritable)
            try check(name, "BindOptions.NonRecursive", options.NonRecursive == true)
            try check(name, "BindOptions.ReadOnlyNonRecursive", options.ReadOnlyNonRecursive == true)
            let propagation = options.Propagation?.nonEmpty ?? "rprivate"
            try check(name, "BindOptions.Propagation != rprivate", propagation != "rprivate")
            return .readonly
        }
        if options.ReadOnlyNonRecursive == true { try check("ReadOnlyNonRecursive", "!ReadOnly", isWritable) }
        return options.NonRecursive == true ? .disabled : options.ReadOnlyNonRecursive == true ? .writable : .enabled
    }

    private static func subpath(_ docker: Docker.Mount, _ field: String) throws(Failure) -> String {
        let options = [
            ("VolumeOptions", docker.VolumeOptions?.Subpath), ("ImageOptions", docker.ImageOptions?.Subpath),
        ]
        let kind = docker.mountType?.nonEmpty ?? "volume"
        var result = ""
        for (name, subpath) in options {
            guard let subpath = subpath?.nonEmpty else { continue }
            guard name.lowercased() == kind + "options" else {
                throw Failure(.invalidArgument, "\(field).\(name).Subpath has no effect on a mount of type \(kind)")
            }
            // Reject absolute paths and `..`: a plain relative path can reach everything within the mount.
            guard !subpath.hasPrefix("/"), !subpath.split(separator: "/").contains("..") else {
                throw Failure(
                    .invalidArgument,
                    "\(field).\(name).Subpath: \"\(subpath)\" is not a relative path within the \(kind)"
                )
            }
            result = subpath
        }
        return result
    }

    private static func source(_ docker: Docker.Mount, _ field: String) throws(Failure) -> Source {
        let name = docker.Source ?? ""
        switch docker.mountType?.nonEmpty ?? "volume" {
        case "bind":
            guard name.hasPrefix("/") else {
                throw Failure(.invalidArgument, "\(field).Source: \"\(name)\" is not an absolute path of the node")
            }
            let propagation = try BindPropagation(
                dockerName: docker.BindOptions?.Propagation, default: .rprivate,
                field: "\(field).BindOptions.Propagation")
            return .bind(
                path: name, propagation: propagation, createsSource: docker.BindOptions?.CreateMountpoint ?? false)
        case "volume":
            let definition = VolumeDefinition(docker.VolumeOptions)
            do throws(Failure) {
                try definition.check()
            } catch {
                throw Failure(error.code, "\(field).VolumeOptions.DriverConfig.Options: \(error.message)")
            }
            return .volume(
                name: name, copiesImageContent: !(docker.VolumeOptions?.NoCopy ?? false), definition: definition)
        case "tmpfs":
            guard name.isEmpty else {
                throw Failure(.invalidArgument, "\(field).Source: a tmpfs has none")
            }
            let size = try FieldCheck.notNegative(docker.TmpfsOptions?.SizeBytes, "\(field).TmpfsOptions.SizeBytes")
            return .tmpfs(sizeBytes: size, mode: docker.TmpfsOptions?.Mode ?? MountDefaults.tmpfsMode)
        case "image":
            guard !name.isEmpty else { throw Failure(.invalidArgument, "\(field).Source: no image is named") }
            return .image(name)
        case let other:
            throw Failure(.invalidArgument, "\(field).Type: \"\(other)\" is not one of bind, volume, tmpfs, image")
        }
    }
}

extension VolumeDefinition {
    init(_ docker: Docker.VolumeOptions?) {
        self.init(
            driver: docker?.DriverConfig?.Name ?? "", options: docker?.DriverConfig?.Options ?? [:],
            labels: docker?.Labels ?? [:])
    }
}

extension Docker.Driver {
    /// nil for a plain directory volume on the node.
    init?(_ definition: VolumeDefinition) {
        guard !definition.isFolder else { return nil }
        self.init(Name: definition.driverName, Options: definition.options.nonEmpty)
    }
}

enum MountDefaults {
    /// Docker's default mode for a tmpfs.
    static let tmpfsMode: UInt32 = 0o1777
}

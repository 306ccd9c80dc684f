public import Primitives

extension Docker.ContainerCreate {
    /// All mounts of the container. Its own binds, mounts and tmpfs must have distinct targets. For the same target,
    /// they override mounts of other containers, which override anonymous volumes (`-v /data`, the image's `VOLUME`).
    ///
    /// - Parameter inherited: mounts of other containers (`--volumes-from`).
    /// - Throws: ``Failure`` with code `invalidArgument`, quoting what is wrong.
    public func mounts(inherited: [Docker.Mount] = []) throws(Failure) -> [Docker.Mount] {
        let host = HostConfig ?? Docker.HostConfig()
        var own: [Docker.Mount] = []
        for bind in host.Binds ?? [] { own.append(try Docker.Mount(bind: bind, driver: host.VolumeDriver)) }
        own += host.Mounts ?? []
        for (target, options) in (host.Tmpfs ?? [:]).sorted(by: { $0.key < $1.key }) {
            own.append(try Docker.Mount(tmpfs: target, options: options))
        }
        var targets: Set<String> = []
        for index in own.indices {
            let target = try Docker.Mount.cleaned(own[index].Target ?? "")
            own[index].Target = target
            guard targets.insert(target).inserted else {
                throw Failure(.invalidArgument, "Duplicate mount point: \(target)")
            }
        }
        let others = inherited.filter { !targets.contains($0.Target ?? "") }
        targets.formUnion(others.compactMap(\.Target))
        for target in try volumeTargets() where targets.insert(target).inserted {
            var volume = Docker.Mount(mountType: "volume", Target: target)
            if let driver = host.VolumeDriver?.nonEmpty {
                volume.VolumeOptions = Docker.VolumeOptions(DriverConfig: Docker.Driver(Name: driver))
            }
            own.append(volume)
        }
        return others + own
    }

    /// Targets of the anonymous volumes that the request or the image declares.
    public func volumeTargets() throws(Failure) -> [String] {
        var targets: [String] = []
        for target in (config.Volumes ?? [:]).keys.sorted() { targets.append(try Docker.Mount.cleaned(target)) }
        return targets
    }
}

extension Docker.Mount {
    /// Parses `SOURCE:TARGET[:OPTIONS]`, or `TARGET` alone for an anonymous volume.
    init(bind text: String, driver: String?) throws(Failure) {
        func invalid(_ reason: String) -> Failure {
            Failure(.invalidArgument, "invalid volume specification: '\(text)': \(reason)")
        }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard (1...3).contains(parts.count), !parts.contains("") else {
            throw invalid("use SOURCE:TARGET or SOURCE:TARGET:OPTIONS")
        }
        let source = parts.count == 1 ? "" : parts[0]
        let target = parts.count == 1 ? parts[0] : parts[1]
        guard target.hasPrefix("/") else { throw invalid("the target \"\(target)\" is not an absolute path") }
        let isBind = source.hasPrefix("/")
        guard isBind || !source.contains("/") else {
            throw invalid("\"\(source)\" is neither an absolute path nor a volume's name")
        }
        self.init(mountType: isBind ? "bind" : "volume", Source: source, Target: target)
        // A missing source directory is created, unlike with `--mount`.
        var bindOptions = Docker.BindOptions(CreateMountpoint: true)
        var volumeOptions = Docker.VolumeOptions()
        if let driver = driver?.nonEmpty { volumeOptions.DriverConfig = Docker.Driver(Name: driver) }
        for option in parts.count == 3 ? parts[2].split(separator: ",").map(String.init) : [] {
            switch option {
            case "ro": ReadOnly = true
            case "rw": ReadOnly = false
            // Ignored: SELinux labels, which are not supported, and hints for Docker Desktop.
            case "z", "Z", "consistent", "cached", "delegated", "default": break
            case "nocopy" where !isBind: volumeOptions.NoCopy = true
            case "private", "rprivate", "shared", "rshared", "slave", "rslave":
                guard isBind else { throw invalid("the propagation \(option) is for paths of the node") }
                bindOptions.Propagation = option
            default: throw invalid("invalid mode: \(option)")
            }
        }
        if isBind { BindOptions = bindOptions } else { VolumeOptions = volumeOptions }
    }

    /// Parses `--tmpfs /run:size=64m,mode=1777`. A mount holds only size, mode and `ro`;
    /// ``Docker/ContainerCreate/tmpfsTexts()`` returns all options.
    init(tmpfs target: String, options text: String) throws(Failure) {
        self.init(mountType: "tmpfs", Target: target)
        let options = try Docker.TmpfsText(text, at: target)
        if options.isReadOnly { ReadOnly = true }
        TmpfsOptions = Docker.TmpfsOptions(SizeBytes: options.sizeBytes, Mode: options.mode)
    }

    /// Normalizes an absolute path: no dot components, repeated slashes or trailing slash.
    static func cleaned(_ path: String) throws(Failure) -> String {
        guard path.hasPrefix("/") else {
            throw Failure(.invalidArgument, "invalid mount path: '\(path)' mount path must be absolute")
        }
        let names = path.pathNames
        guard !names.isEmpty else {
            throw Failure(.invalidArgument, "invalid specification: destination can't be '/'")
        }
        if let name = names.first(where: { $0.utf8.count > SchemaLimits.fileNameBytes }) {
            throw Failure(
                .invalidArgument,
                "invalid mount path: \"\(name.prefix(40))…\" is above \(SchemaLimits.fileNameBytes) characters")
        }
        return "/" + names.joined(separator: "/")
    }
}

import ClusterModel

extension KubernetesWorkload {
    /// Volumes have no size here, and a claim needs one.
    private static let claimSize = "1Gi"
    private static let nodeVolumeFolder = "/var/lib/stack-volumes"

    /// Returns the container's `volumeMounts`, and fills ``volumes`` and ``claimTemplates``.
    mutating func takeMounts() -> ManifestValue? {
        var mounts: [ManifestValue] = []
        var known: [String: String] = [:]
        for mount in exchange(&container.mounts, with: []) {
            var left = mount
            (left.readOnly, left.subpath) = (false, "")
            var (volume, plain) = ("mount-\(mounts.count + 1)", mount.source)
            var propagation: ManifestValue?
            switch mount.source {
            case .bind(let path, let mode, let creates):
                let isShared = [.shared, .rshared].contains(mode) && spec.task.container.host.isPrivileged
                if mode != .private, mode != .rprivate { propagation = isShared ? "Bidirectional" : "HostToContainer" }
                // Only a privileged container may pass its mounts on to the node.
                if !isShared, [.shared, .rshared].contains(mode) {
                    plain = .bind(path: path, propagation: .rprivate, createsSource: creates)
                }
                // `DirectoryOrCreate` would refuse a file or a socket, so the container runtime decides.
                add(volume, "hostPath", ["path": .text(withServiceName(path))])
            case .tmpfs(let size, _):
                plain = .tmpfs(sizeBytes: size, mode: 0o1777)
                add(volume, "emptyDir", ["medium": "Memory", "sizeLimit": .bytes(size)])
            case .image(let image): add(volume, "image", ["reference": .text(image)])
            case .volume("", _, let definition): addAnonymous(volume, definition, at: mount.target)
            case .volume(let source, _, let definition):
                // A pod that lists one claim twice does not start.
                if let first = known[source] { volume = first } else { addNamed(volume, source, definition) }
                known[source] = volume
            }
            var texts = [mount.target, mount.subpath]
            if case .bind(let path, _, _) = mount.source { texts.append(path) }
            if texts.contains(where: { Self.hasPlaceholder(withServiceName($0)) }) {
                note("the placeholder in volumes.\(mount.target) is not expanded")
            }
            if left != Mount(source: plain, target: mount.target) {
                // The volume's own note names its options, without their values, which may be passwords.
                if case .volume(let name, let copies, _) = left.source {
                    left.source = .volume(name: name, copiesImageContent: copies)
                }
                container.mounts.append(left)
            }
            mounts.append([
                "name": .text(volume), "mountPath": .text(withServiceName(mount.target)),
                "subPath": .nonEmpty(withServiceName(mount.subpath)), "readOnly": .flag(mount.readOnly),
                "mountPropagation": propagation,
            ])
        }
        if !spec.task.container.mounts.contains(where: { $0.target == "/dev/shm" }),
            let size = ManifestValue.bytes(exchange(&container.host.sharedMemoryBytes, with: 0))
        {
            add("shm", "emptyDir", ["medium": "Memory", "sizeLimit": size])
            mounts.append(["name": "shm", "mountPath": "/dev/shm"])
        }
        for use in exchange(&container.secrets, with: []) {
            let source = ("secretName", objects.secret(use.name))
            mounts.append(file(use, "secret", source, below: "/run/secrets/"))
            if !Self.isWritten(use) { container.secrets.append(use) }
        }
        for use in exchange(&container.configs, with: []) {
            let source = ("name", objects.config(use.name))
            mounts.append(file(use, "configMap", source, below: "/"))
            if !Self.isWritten(use) { container.configs.append(use) }
        }
        return .list(mounts)
    }

    private mutating func add(_ volume: String, _ type: String, _ source: ManifestValue) {
        volumes.append(ManifestValue([("name", .text(volume)), (type, source)]))
    }

    // MARK: Secrets and configs

    private static func isWritten<ID>(_ use: FileReference<ID>) -> Bool {
        use == FileReference(id: use.id, name: use.name, target: use.target, mode: use.mode & 0o777)
    }

    private mutating func file<ID>(
        _ use: FileReference<ID>, _ type: String, _ source: (key: String, name: String), below folder: String
    ) -> ManifestValue {
        let volume = "file-\(volumes.count + 1)"
        add(
            volume, type, ManifestValue([(source.key, .text(source.name)), ("defaultMode", .number(use.mode & 0o777))]))
        return [
            "name": .text(volume), "mountPath": .text(use.target.hasPrefix("/") ? use.target : folder + use.target),
            "subPath": .text(KubernetesObjects.contentKey), "readOnly": .bool(true),
        ]
    }

    // MARK: Volumes

    private static func settings(of definition: VolumeDefinition) -> [String] {
        (definition.driver.isEmpty ? [] : ["driver"]) + definition.options.keys.sorted().map { "driver_opts." + $0 }
            + KubernetesObjects.names(ofLabels: definition.labels)
    }

    private mutating func addAnonymous(_ volume: String, _ definition: VolumeDefinition, at target: String) {
        let subject = "service \(spec.name): volumes.\(target)"
        guard definition.options["type"] == "tmpfs" else {
            add(volume, "emptyDir", [:])
            objects.note("\(subject) starts empty, without the image's files")
            return objects.noteLost(Self.settings(of: definition), of: subject)
        }
        add(volume, "emptyDir", ["medium": "Memory"])
        objects.noteLost((definition.options["o"] ?? "").split(separator: ",").map(String.init), of: subject)
    }

    private mutating func addNamed(_ volume: String, _ written: String, _ definition: VolumeDefinition) {
        let source = withServiceName(written)
        let subject = "volume \(source)"
        let empty = "without its data or the image's files"
        objects.noteLost(Self.settings(of: definition), of: subject)
        let isNew = !objects.claims.has(source)
        let claim = objects.claims.name(for: source)
        if objects.nodeVolumes.contains(written) {
            let path = "\(Self.nodeVolumeFolder)/\(claim)"
            objects.note("\(subject): becomes the folder \(path) of each node, \(empty)")
            return add(volume, "hostPath", ["path": .text(path), "type": "DirectoryOrCreate"])
        }
        let request: ManifestValue = [
            "accessModes": .texts([definition.isFolder ? "ReadWriteOnce" : "ReadWriteMany"]),
            "resources": ["requests": ["storage": .text(Self.claimSize)]],
        ]
        if kind == .statefulSet, Self.hasPlaceholder(source) {
            objects.note("\(subject): becomes a claim of \(Self.claimSize) for each pod of \(name), \(empty)")
            return claimTemplates.append(["metadata": ["name": .text(volume)], "spec": request])
        }
        objects.note("\(subject): becomes the claim \(claim) of \(Self.claimSize), \(empty)")
        if isNew { objects.add("PersistentVolumeClaim", "v1", name: claim, [("spec", request)]) }
        if definition.isFolder, spec.reasonForSeveralTasks != nil {
            note("all its pods share the claim \(claim), which only one node can mount")
        }
        add(volume, "persistentVolumeClaim", ["claimName": .text(claim)])
    }
}

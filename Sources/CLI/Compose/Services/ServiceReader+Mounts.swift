import ClusterModel

extension ServiceReader {
    /// The mounts of `volumes`, ordered by path.
    mutating func mounts(_ list: Field) throws(ComposeError) -> [Mount] {
        var found: [String: Mount] = [:]
        for item in try list.items() {
            let mount = item.element.isMap ? try longMount(item) : try shortMount(item)
            // As in Compose, the last mount at a path counts.
            if let other = found.updateValue(mount, forKey: mount.target), other != mount {
                stack.diagnostics.warn("\(item.path) replaces an earlier mount at \(mount.target)", at: item.place)
                relativeBinds[mount.target] = nil
                shortBinds.remove(mount.target)
                unsavedTargets.remove(mount.target)
            }
            try noteIfRelative(mount, item)
            if item.declinesBackups || stack.unsavedVolumes.contains(mount.folderName ?? "") {
                unsavedTargets.insert(mount.target)
            }
            if item.asksForBackups { savedTargets.insert(mount.target) }
            if case .bind = mount.source, !item.element.isMap { shortBinds.insert(mount.target) }
        }
        return found.values.sorted { $0.target < $1.target }
    }

    private mutating func noteIfRelative(_ mount: Mount, _ item: Field) throws(ComposeError) {
        guard case .bind(let path, _, _) = mount.source, (item["source"] ?? item).element.isRelativePath else { return }
        try stack.checkInside(path, item)
        let options = item.element.text?.split(separator: ":").dropFirst(2).first?.split(separator: ",") ?? []
        let names = stack.names(ofFolder: path)
        relativeBinds[mount.target] = RelativeBind(
            target: mount.target, path: path, shownPath: stack.project.folder.shown(path),
            writtenPath: names.written, volume: names.volume,
            asksToWrite: !mount.readOnly && (options.contains("rw") || item.written("read_only") != nil),
            place: item.place)
    }

    /// `[SOURCE:]PATH[:OPTION,…]`.
    private mutating func shortMount(_ item: Field) throws(ComposeError) -> Mount {
        let text = try item.nonEmptyText()
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 3, !parts.contains("") else {
            throw item.error("must be [SOURCE:]PATH[:OPTIONS], not \"\(text)\"")
        }
        guard parts.count > 1 else {
            return Mount(source: .volume(name: "", copiesImageContent: true), target: try target(parts[0], item))
        }
        var mount = Mount(
            source: try shortSource(parts[0], item), target: try target(parts[1], item))
        for option in parts.dropFirst(2).flatMap({ $0.split(separator: ",") }) {
            switch (String(option), mount.source) {
            case ("ro", _): mount.readOnly = true
            case ("rw", _): mount.readOnly = false
            case ("nocopy", .volume(let name, _, let definition)):
                mount.source = .volume(name: name, copiesImageContent: false, definition: definition)
            // Ignored: file sharing hints for other platforms, and SELinux labels, which containers do not have here.
            case ("cached", _), ("delegated", _), ("consistent", _), ("z", _), ("Z", _): break
            case (let name, .bind(let path, _, let creates)) where Self.propagation(name) != nil:
                mount.source = .bind(
                    path: path, propagation: Self.propagation(name) ?? .rprivate, createsSource: creates)
            case (let name, _):
                stack.diagnostics.warn("\(item.path): the option \(name) is not supported and ignored", at: item.place)
            }
        }
        return mount
    }

    private mutating func shortSource(_ source: String, _ item: Field) throws(ComposeError) -> Mount.Source {
        if source.hasPrefix("/") || source.hasPrefix(".") || source.hasPrefix("~") {
            return .bind(
                path: try stack.absolutePath(source, of: item), propagation: .rprivate, createsSource: false)
        }
        return try volume(source, item)
    }

    private mutating func volume(_ key: String, _ field: Field) throws(ComposeError) -> Mount.Source {
        guard let volume = stack.volumes[key] else {
            try stack.miss(field.error("names the volume \"\(key)\", which is not declared under volumes"))
            return .volume(name: key, copiesImageContent: true)
        }
        // Each mount carries the volume's definition.
        for (key, value) in [volume.definition.labels, volume.definition.options].joined() {
            try stack.diagnostics.budget.spend(values: 1, bytes: key.utf8.count + value.utf8.count, at: field.place)
        }
        return .volume(name: volume.name, copiesImageContent: true, definition: volume.definition)
    }

    private static func propagation(_ name: String) -> BindPropagation? {
        BindPropagation.allCases.first { String(describing: $0) == name }
    }

    private func target(_ path: String, _ field: Field) throws(ComposeError) -> String {
        guard path.hasPrefix("/") else { throw field.error("\"\(path)\" is not an absolute path in the container") }
        return "/" + path.split(separator: "/").joined(separator: "/")
    }

    private mutating func longMount(_ item: Field) throws(ComposeError) -> Mount {
        guard let targetField = item["target"] else { throw item.error("has no target") }
        let target = try target(try targetField.nonEmptyText(), targetField)
        stack.diagnostics.misplacedPolicies(in: item)
        let type = try item["type"]?.text() ?? "volume"
        // As in Compose, an empty source is none.
        let source = item["source"]?.isNullOrEmpty == false ? try item["source"]?.text() : nil
        var mount: Mount
        switch type {
        case "bind":
            guard let source, let field = item["source"] else { throw item.error("is a bind without a source") }
            mount = Mount(
                source: .bind(
                    path: try stack.absolutePath(source, of: field), propagation: .rprivate, createsSource: false),
                target: target)
        case "volume":
            var named = Mount.Source.volume(name: "", copiesImageContent: true)
            if let source { named = try volume(source, item["source"] ?? item) }
            mount = Mount(source: named, target: target)
        case "tmpfs":
            guard source == nil else { throw item.error("is a tmpfs, which has no source") }
            mount = Mount(source: .tmpfs(sizeBytes: 0, mode: Self.temporaryMode), target: target)
        case "image":
            guard let source else { throw item.error("is an image's mount without a source") }
            mount = Mount(source: .image(source), target: target)
        case "cluster", "npipe":
            throw (item["type"] ?? item).error("\(type) is not supported: bind, volume, tmpfs and image are")
        default:
            throw (item["type"] ?? item).error("must be one of bind, volume, tmpfs, image, not \"\(type)\"")
        }
        for field in try item.members() where !field.element.isNull {
            switch field.key {
            case "type", "source", "target", "consistency": break
            case "read_only": mount.readOnly = try field.bool()
            case type: for option in try field.members() { try readOption(option, into: &mount) }
            default: stack.diagnostics.unsupported(field)
            }
        }
        if !mount.readOnly, mount.recursion == .readonly || mount.recursion == .writable {
            throw (item["bind"] ?? item).error("is recursive: \(mount.recursion), which needs read_only: true")
        }
        return mount
    }

    private mutating func readOption(_ option: Field, into mount: inout Mount) throws(ComposeError) {
        switch (option.key, mount.source) {
        case ("propagation", .bind) where option.isNullOrEmpty: break
        case ("propagation", .bind(let path, _, let creates)):
            let text = try option.text()
            guard let propagation = Self.propagation(text) else {
                let names = BindPropagation.allCases.map { String(describing: $0) }.joined(separator: ", ")
                throw option.error("must be one of \(names), not \"\(text)\"")
            }
            mount.source = .bind(path: path, propagation: propagation, createsSource: creates)
        case ("create_host_path", .bind(let path, let propagation, _)):
            mount.source = .bind(path: path, propagation: propagation, createsSource: try option.bool())
        case ("recursive", .bind):
            let text = try option.text()
            guard let recursion = BindRecursion.allCases.first(where: { String(describing: $0) == text }) else {
                let names = BindRecursion.allCases.map { String(describing: $0) }.joined(separator: ", ")
                throw option.error("must be one of \(names), not \"\(text)\"")
            }
            mount.recursion = recursion
        // Ignored, like `z` in the short syntax.
        case ("selinux", .bind): break
        case ("nocopy", .volume(let name, _, let definition)):
            mount.source = .volume(name: name, copiesImageContent: try !option.bool(), definition: definition)
        case ("subpath", .volume), ("subpath", .image):
            mount.subpath = try option.text()
            guard !mount.subpath.hasPrefix("/"), !mount.subpath.split(separator: "/").contains("..") else {
                throw option.error("must be a relative path inside, not \"\(mount.subpath)\"")
            }
        case ("size", .tmpfs(_, let mode)): mount.source = .tmpfs(sizeBytes: try option.bytes(), mode: mode)
        case ("mode", .tmpfs(let size, _)):
            mount.source = .tmpfs(sizeBytes: size, mode: try option.fileMode(&stack.diagnostics))
        default: stack.diagnostics.unsupported(option)
        }
    }
}

// MARK: - tmpfs

extension ServiceReader {
    private static let temporaryMode: UInt32 = 0o1777

    /// Options of `tmpfs`, as mount(8) takes them.
    private struct TemporaryOptions {
        private var sizeBytes: Int64 = 0
        private var mode = ServiceReader.temporaryMode
        private(set) var isReadOnly = false
        private var restrictions = ["noexec", "nosuid", "nodev"]
        /// The `uid=` and `gid=` options as written.
        private var owners: [String] = []

        /// - Returns: false for an unknown or invalid option.
        mutating func take(_ option: String) -> Bool {
            let parts = option.split(separator: "=", maxSplits: 1).map(String.init)
            switch (parts.first, parts.count > 1 ? parts[1] : nil) {
            case ("size", let text?):
                guard let bytes = Scalars.bytes(text) else { return false }
                sizeBytes = bytes
            case ("mode", let text?):
                guard let bits = UInt32(text, radix: 8), bits <= 0o7777 else { return false }
                mode = bits
            case ("uid", let text?), ("gid", let text?):
                guard UInt32(text) != nil else { return false }
                owners.append(option)
            case ("ro", nil), ("rw", nil): isReadOnly = option == "ro"
            case ("exec", nil), ("suid", nil), ("dev", nil): restrictions.removeAll { $0 == "no" + option }
            case ("noexec", nil), ("nosuid", nil), ("nodev", nil):
                if !restrictions.contains(option) { restrictions.append(option) }
            default: return false
            }
            return true
        }

        /// A tmpfs mount has only a size and a mode. Other options need an anonymous tmpfs volume, which is also
        /// removed with its task.
        var source: Mount.Source {
            if owners.isEmpty, restrictions.count == 3 { return .tmpfs(sizeBytes: sizeBytes, mode: mode) }
            let size = sizeBytes > 0 ? ["size=\(sizeBytes)"] : []
            let all = restrictions + ["mode=" + String(mode, radix: 8)] + size + owners
            let options = ["type": "tmpfs", "device": "tmpfs", "o": all.joined(separator: ",")]
            return .volume(name: "", copiesImageContent: false, definition: VolumeDefinition(options: options))
        }
    }

    /// The mounts of `tmpfs`: `PATH[:size=64M,mode=1777]`.
    mutating func temporaryMounts(_ field: Field) throws(ComposeError) -> [Mount] {
        var mounts: [String: Mount] = [:]
        for item in try field.itemsOrSelf() where item.element.text != "" {
            let parts = try item.nonEmptyText().split(separator: ":", maxSplits: 1).map(String.init)
            var options = TemporaryOptions()
            for option in parts.dropFirst().flatMap({ $0.split(separator: ",") }).map(String.init)
            where !options.take(option) {
                stack.diagnostics.warn(
                    "\(item.path): the option \(option) is not supported and ignored", at: item.place)
            }
            let path = try target(parts.first ?? "", item)
            mounts[path] = Mount(source: options.source, target: path, readOnly: options.isReadOnly)
        }
        return mounts.values.sorted { $0.target < $1.target }
    }
}

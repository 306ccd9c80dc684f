/// Turns a secret or config whose `file` is a folder into a read-only bind, which is what Compose makes of it.
enum PayloadFolders {
    static func bind(in root: inout Element, _ loader: ComposeLoader, _ diagnostics: inout Diagnostics)
        throws(ComposeError)
    {
        // The folders of a commit are shipped in the clear.
        let kinds: [PayloadKind] = loader.checkout == nil ? [.secret, .config] : [.config]
        for kind in kinds {
            let section = kind.rawValue + "s"
            for object in try Field(root: root)[section]?.members() ?? [] where object["external"] == nil {
                guard let file = object["file"], try isFolder(file, loader) else { continue }
                diagnostics.inputs.folders.insert(
                    try loader.absolutePath(file.text(), from: loader.folder, of: file) + "/.")
                diagnostics.warn(
                    "\(file.path) is a folder, so it is bound read-only like a volume, and not stored as a \(kind)",
                    at: file.place, cause: .hint)
                try root.change([section]) { $0 = $0.without(object.key) }
                try root.change(["services", "*"]) { service throws(ComposeError) in
                    try bind(file.element, for: object.key, kind, in: &service)
                }
            }
        }
    }

    private static func isFolder(_ file: Field, _ loader: ComposeLoader) throws(ComposeError) -> Bool {
        guard let text = file.element.text, !text.isEmpty else { return false }
        let path = try loader.absolutePath(text, from: loader.folder, of: file)
        // With the dot, a file or a pipe is not opened.
        do { _ = try loader.readFile(path + "/.") } catch { return error as? UnreadableFile == .isFolder }
        return false
    }

    private static func bind(_ folder: Element, for key: String, _ kind: PayloadKind, in service: inout Element)
        throws(ComposeError)
    {
        let (section, own) = (kind.rawValue + "s", Field(root: service))
        var (kept, binds) = ([Element](), [Element]())
        for use in try own[section]?.items() ?? [] {
            guard (use["source"] ?? use).element.text == key else {
                kept.append(use.element)
                continue
            }
            let target = use.written("target")?.element.text ?? key
            let path = target.hasPrefix("/") ? target : (kind == .secret ? "/run/secrets/" : "/") + target
            var bind = Element.emptyMap.appending("type", .value("bind")).appending("source", folder)
                .appending("target", .value(path)).appending("read_only", .value(true))
            bind.place = use.place
            binds.append(bind)
        }
        if binds.isEmpty { return }
        let volumes = try own["volumes"]?.items().map(\.element) ?? []
        service = service.without(section).appending(section, .list(kept)).without("volumes")
            .appending("volumes", .list(volumes + binds))
    }
}

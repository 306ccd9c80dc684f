import ClusterModel
import Primitives

/// Turns the relative binds of files that were written in a browser into configs, because no machine has those files.
/// A file that is declared as a secret is mounted as that. A template's file without `:ro` is instead copied into a
/// volume, because its application expects to change it.
struct WrittenBinds {
    private let project: KeptProject
    /// The relative paths that a service binds writable.
    private var writable: [[Substring]] = []
    /// The key of each file's config, by the file's path.
    private var keys: [String: String] = [:]
    private var takenKeys: Set<String>
    /// The keys of the declared secrets, by their files.
    private var secrets: [String: String] = [:]
    /// The keys of the volumes in which services keep their single writable files.
    private var fileVolumes: Set<String> = []

    static func mount(in root: inout Element, from project: KeptProject, _ diagnostics: inout Diagnostics)
        throws(ComposeError)
    {
        let top = Field(root: root)
        var binds = WrittenBinds(project: project, takenKeys: Set(try top["configs"]?.members().map(\.key) ?? []))
        binds.writable = top.relativeBinds.filter { !$0.isReadOnly }.map(\.path.pathNames)
        for secret in Field.children(of: top["secrets"]) {
            binds.secrets[secret["file"]?.element.text ?? ""] = secret.key
        }
        for key in Field.children(of: top["services"]).map(\.key) {
            try root.change(["services", key]) { service throws(ComposeError) in
                try binds.mount(in: &service, named: key, &diagnostics)
            }
        }
        if !binds.fileVolumes.isEmpty {
            var volumes: Element = top.written("volumes")?.element ?? .emptyMap
            for key in binds.fileVolumes.sorted() { volumes = volumes.without(key).appending(key, .emptyMap) }
            root = root.without("volumes").appending("volumes", volumes)
        }
        if binds.keys.isEmpty { return }
        var configs = top.written("configs")?.element ?? .emptyMap
        for (path, key) in binds.keys.sorted(by: { $0.key < $1.key }) {
            let place = Place(file: project.name(of: path))
            configs = configs.appending(key, Element.emptyMap.appending("file", .value(path)).placed(at: place))
        }
        root = root.without("configs").appending("configs", configs)
    }

    private mutating func mount(in service: inout Element, named name: String, _ diagnostics: inout Diagnostics)
        throws(ComposeError)
    {
        let own = Field(root: service)
        var copied: [String] = []
        var (volumes, uses) = ([Element](), [String: [Element]]())
        for item in Field.children(of: own["volumes"]) {
            let bind = WrittenBind(item)
            let paths = bind.map { project.paths(at: $0.path) } ?? []
            try diagnostics.budget.spend(values: 1 + paths.count, at: item.place)
            guard let bind, !paths.isEmpty else {
                volumes.append(item.element)
                continue
            }
            let isCopied: Bool = !bind.isReadOnly && project.notes.template != nil
            for path in paths {
                let rest = path.pathNames.dropFirst(bind.path.pathNames.count)
                let isScript = project.files[path]?.starts(with: "#!".utf8) == true
                let target = "/" + (bind.target.pathNames + rest).joined(separator: "/")
                let use = Element.emptyMap.appending("source", .value(secrets[path] ?? key(of: path)))
                    .appending("target", .value(target)).appending("mode", isScript ? .value("0555") : nil)
                uses[secrets[path] == nil ? "configs" : "secrets", default: []].append(use.placed(at: item.place))
                if isCopied { copied.append(target) }
            }
            if isCopied, paths == [bind.path] {
                volumes.append(fileMount(of: bind, inService: name).placed(at: item.place))
            } else if !bind.isReadOnly, !isCopied {
                let names = paths.map(project.name).joined(separator: ", ")
                diagnostics.warn(
                    "bound writable, but kept files are mounted read-only: \(names)", at: item.place, cause: .hint)
            }
            if paths == [bind.path] { continue }
            // The folder holds data too if a service may write there. Otherwise it only hides the image's files.
            let names = bind.path.pathNames
            let hasData = writable.contains { names.starts(with: $0) }
            let empty = Element.emptyMap.appending("type", .value("tmpfs")).appending("target", .value(bind.target))
                .appending("tmpfs", Element.emptyMap.appending("mode", .value("0755")))
            volumes.append(hasData ? item.element : empty.placed(at: item.place))
        }
        if uses.isEmpty { return }
        service = service.without("volumes").appending("volumes", .list(volumes))
        for (section, added) in uses.sorted(by: { $0.key < $1.key }) {
            let written = try own[section]?.items().map(\.element) ?? []
            service = service.without(section).appending(section, .list(written + added))
        }
        guard !copied.isEmpty else { return }
        let label: String = OwnLabel.copiedFiles.name
        let targets: String = copied.sorted().joined(separator: ":")
        let labels: Element = own.written("labels")?.element ?? .emptyMap
        let extended: Element? =
            labels.isMap
            ? labels.without(label).appending(label, .value(targets))
            : .list(Field.children(of: own["labels"]).map(\.element) + [.value("\(label)=\(targets)")])
        service = service.without("labels").appending("labels", extended)
    }

    /// The mount of one file of the service's own volume, which has the file at its path in the project.
    private mutating func fileMount(of bind: WrittenBind, inService service: String) -> Element {
        let key: String = "files.\(service)"
        fileVolumes.insert(key)
        let path: String = project.name(of: bind.path).pathNames.filter { $0 != ".." }.joined(separator: "/")
        let options: Element = Element.emptyMap.appending("nocopy", .value(true)).appending("subpath", .value(path))
        return Element.emptyMap.appending("type", .value("volume")).appending("source", .value(key))
            .appending("target", .value(bind.target)).appending("volume", options)
    }

    /// The file's name as far as a config's name can hold it.
    private mutating func key(of path: String) -> String {
        if let known = keys[path] { return known }
        let words = (path.pathNames.last ?? "").split { !$0.isASCII || !$0.isLetter && !$0.isNumber }
        var key = words.joined(separator: ".")
        if key.isEmpty || key.count > ComposeLimits.fileKeyCharacters || takenKeys.contains(key) {
            key = ContentVersion.of(Array(path.utf8))
        }
        takenKeys.insert(key)
        keys[path] = key
        return key
    }
}

/// An item of `volumes` that binds a relative path.
struct WrittenBind {
    /// Absolute, once ``RelativePaths`` has resolved it.
    let path: String
    let target: String
    let isReadOnly: Bool

    /// Nil for any other mount, and for a faulty one, which the service's reader reports.
    init?(_ item: Field) {
        guard (item["source"] ?? item).element.isRelativePath else { return nil }
        if let parts = item.element.text?.split(separator: ":") {
            guard (2...3).contains(parts.count) else { return nil }
            (path, target) = (String(parts[0]), String(parts[1]))
            isReadOnly = parts.count == 3 && parts[2].split(separator: ",").contains("ro")
        } else {
            guard item["type"]?.element.text == "bind" else { return nil }
            (path, target) = (item["source"]?.element.text ?? "", item["target"]?.element.text ?? "")
            isReadOnly = Scalars.bool(item["read_only"]?.element.text ?? "") == true
        }
        guard target.hasPrefix("/") else { return nil }
    }

    /// Whether a bind's names are so like those of a file that it becomes a folder only if the user says so:
    /// `app.conf` at either end, or `Caddyfile` or `.htpasswd` at both.
    static func suggestsFile(path: String, target: String) -> Bool {
        func hasFileEnding(_ path: String) -> Bool {
            Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: path).expectsFile
        }
        if path.namesFile && target.namesFile || hasFileEnding(path) || hasFileEnding(target) { return true }
        return [path, target].allSatisfy { end in
            let name = end.pathNames.last ?? ""
            return name.hasPrefix(".") || name.first?.isUppercase == true && name.hasSuffix("file")
        }
    }
}

extension Field {
    /// The relative binds of all services of a file.
    var relativeBinds: [WrittenBind] {
        Field.children(of: self["services"]).flatMap { Field.children(of: $0["volumes"]) }.compactMap(WrittenBind.init)
    }
}

extension Element {
    /// A built element whose errors point at a setting of the user's.
    fileprivate func placed(at place: Place) -> Element {
        guard case .map(let entries) = content else { return Element(content: content, place: place) }
        let moved = entries.map { Entry(key: $0.key, keyPlace: place, value: $0.value.placed(at: place)) }
        return Element(content: .map(moved), place: place)
    }
}

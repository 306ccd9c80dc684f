/// The merged compose files, with `extends` and `include` resolved.
struct Project {
    var root: Field
    var folder: ProjectFolder
    /// The variables of included files by file name. They can differ from those of the command line.
    var environments: [String: [String: String]]
    /// Services that have no active profile.
    var disabled: Set<String>
    var diagnostics: Diagnostics
}

/// Reads compose files and the files they refer to.
struct ProjectReader {
    /// The context shared by a group of files: those of the command line, or those of one `include`.
    struct Scope {
        /// 0 is the command line.
        var number = 0
        /// Base directory for relative paths.
        var folder: String
        var environment: [String: String]
        /// The files that are being included, outermost first.
        var trail: [String] = []
    }

    /// A file whose services can be extended.
    struct Source {
        /// The name shown in messages.
        var name: String
        var folder: String
        var root: Element
    }

    let loader: ComposeLoader
    let folder: ProjectFolder
    var diagnostics: Diagnostics
    private var scopes = 1
    /// By scope and path.
    private var extendedFiles: [String: Source] = [:]
    private(set) var environments: [String: [String: String]] = [:]
    private var filesLeft: Int

    /// - Parameter files: the number of additional files that may be read.
    init(loader: ComposeLoader, folder: ProjectFolder, files: Int, diagnostics: Diagnostics) {
        self.loader = loader
        self.folder = folder
        filesLeft = files
        self.diagnostics = diagnostics
        self.diagnostics.budget.startClock()
    }

    /// Reads the files and merges each over the previous ones.
    mutating func read(_ files: [ComposeFile], in scope: Scope) throws(ComposeError) -> Element {
        var merged: Element?
        for file in files {
            var source = Source(name: file.name, folder: scope.folder, root: try parse(file, from: scope.folder, scope))
            source.root = try withExtendedServices(source, scope)
            var root = try withIncludedFiles(source.root, scope)
            if let merged { try pass(scope.environment, to: &root, over: merged) }
            merged = merged.map { Merging.merge($0, root) } ?? root
        }
        return merged?.settled ?? Element(content: .null, place: Place(file: "compose"))
    }

    /// Removes services that only serve as YAML anchors: `x-base: &base`.
    static func dropTemplates(in root: inout Element) throws(ComposeError) {
        try root.change(["services"]) { services in
            guard case .map(let entries) = services.content else { return }
            services.content = .map(entries.filter { !$0.key.hasPrefix("x-") || !$0.value.isAnchored })
        }
    }

    mutating func parse(_ file: ComposeFile, from folder: String, _ scope: Scope) throws(ComposeError) -> Element {
        if scope.number > 0 { environments[file.name] = scope.environment }
        var reader = YAMLReader(file: file.name, variables: scope.environment, budget: diagnostics.budget)
        reader.keepsVariables = loader.keepsVariables
        var root = try reader.read(file.bytes)
        try root.checkUses(ofUntrusted: diagnostics.untrustedVariables)
        diagnostics.budget = reader.budget
        if !loader.keptPaths.isEmpty { diagnostics.inputs.note(root) }
        try RelativePaths.resolve(in: &root, from: folder, project: loader.folder)
        try ComposeSpelling.translate(in: &root)
        return root
    }

    /// - Parameter field: the setting that refers to the file.
    mutating func file(at path: String, named field: Field) throws(ComposeError) -> ComposeFile {
        guard filesLeft > 0 else { throw field.error("exceeds the limit of \(ComposeLimits.files) compose files") }
        filesLeft -= 1
        let name = folder.shown(path)
        do {
            return ComposeFile(name: name, bytes: try loader.readFile(path))
        } catch {
            throw field.error("names \(name), which cannot be read: \(error)")
        }
    }

    /// Returns the absolute path of the file or directory that `field` refers to.
    func path(_ field: Field, from folder: String) throws(ComposeError) -> String {
        let text = try field.nonEmptyText()
        guard text.utf8.count <= ComposeLimits.pathBytes else {
            throw field.error("exceeds the limit of \(ComposeLimits.pathBytes) bytes for a path")
        }
        guard !text.contains("://"), !text.hasPrefix("git@"), !text.hasPrefix("oci:") else {
            throw field.error("names \(text), which is not a file on this machine: other sources are not supported")
        }
        return try loader.absolutePath(text, from: folder, of: field)
    }
}

extension ComposeLoader {
    /// Makes `path` absolute, and expands `~` to the caller's home directory. Errors refer to `field`.
    func absolutePath(_ path: String, from folder: String, of field: Field) throws(ComposeError) -> String {
        guard path == "~" || path.hasPrefix("~/") else { return ProjectFolder.absolute(path, in: folder) }
        guard let home = environment["HOME"], home.hasPrefix("/") else {
            throw field.error(
                "begins with ~, but the variable HOME is not set: give it an absolute path such as /root, or write "
                    + "./ in place of ~/")
        }
        return ProjectFolder.absolute(home + path.dropFirst(), in: folder)
    }
}

/// Variables of `environment` that are written without a value.
extension ProjectReader {
    /// In an override file, a name without a value replaces the earlier value with the caller's. If the caller has
    /// none, the earlier value stays, as in Docker.
    private func pass(
        _ variables: [String: String], to root: inout Element, over earlier: Element
    ) throws(ComposeError) {
        guard case .map(let known)? = Field(root: earlier)["services"]?.element.content else { return }
        let earlier = Dictionary(known.map { ($0.key, $0.value) }) { first, _ in first }
        try root.change(["services"]) { services throws(ComposeError) in
            guard case .map(var entries) = services.content else { return }
            for index in entries.indices {
                guard let base = earlier[entries[index].key] else { continue }
                try Self.pass(variables, toService: &entries[index].value, over: base)
            }
            services.content = .map(entries)
        }
    }

    private static func pass(
        _ variables: [String: String], toService service: inout Element, over base: Element
    ) throws(ComposeError) {
        var known: [String: String] = [:]
        switch Field(root: base)["environment"]?.element.content {
        case .map(let entries)?:
            for entry in entries where !entry.value.isNull { known[entry.key] = variables[entry.key] }
        case .list(let items)?:
            for text in items.compactMap(\.text) where text.contains("=") {
                let name = String(text.prefix { $0 != "=" })
                known[name] = variables[name]
            }
        default: return
        }
        try service.change(["environment"]) { complete(&$0, from: known) }
    }

    /// Gives each name without a value its value from `variables`, if it has one there.
    static func complete(_ environment: inout Element, from variables: [String: String]) {
        switch environment.content {
        case .map(var entries):
            for index in entries.indices where entries[index].value.isNull {
                guard let value = variables[entries[index].key] else { continue }
                entries[index].value.content = .scalar(Element.Scalar(text: value, isPlain: false))
            }
            environment.content = .map(entries)
        case .list(var items):
            for index in items.indices {
                guard let name = items[index].text, let value = variables[name] else { continue }
                items[index].content = .scalar(Element.Scalar(text: "\(name)=\(value)", isPlain: false))
            }
            environment.content = .list(items)
        case .null, .scalar: break
        }
    }
}

/// `extends`.
extension ProjectReader {
    /// Returns the file with each service merged over the services it extends.
    private mutating func withExtendedServices(_ file: Source, _ scope: Scope) throws(ComposeError) -> Element {
        var root = file.root
        guard case .map(var services) = Field(root: root)["services"]?.element.content else { return root }
        for index in services.indices {
            let entry = services[index]
            let service = Field(
                path: "services.\(entry.key)", key: entry.key, keyPlace: entry.keyPlace, element: entry.value)
            services[index].value = try extended(
                service, of: file, scope, trail: [Step(file: file.name, service: entry.key)])
        }
        try root.change(["services"]) { $0.content = .map(services) }
        return root
    }

    private struct Step: Hashable {
        var file: String
        var service: String
    }

    /// - Parameter trail: the `extends` chain up to this service.
    private mutating func extended(
        _ service: Field, of file: Source, _ scope: Scope, trail: [Step]
    ) throws(ComposeError) -> Element {
        guard let extends = service.written("extends") else { return service.element.without("extends") }
        var (name, source) = (extends, file)
        if extends.element.isMap {
            guard let field = extends.written("service") else { throw extends.error("has no service") }
            name = field
            for member in try extends.members() where !["service", "file"].contains(member.key) {
                diagnostics.unsupported(member)
            }
            if let field = extends.written("file") { source = try extendedFile(field, from: file.folder, scope) }
        }
        let step = Step(file: source.name, service: try name.nonEmptyText())
        guard !trail.contains(step) else {
            let services = (trail + [step]).map(\.service).joined(separator: " → ")
            throw extends.error("is circular: \(services)")
        }
        guard trail.count < ComposeLimits.extendedLevels else {
            throw extends.error("exceeds the limit of \(ComposeLimits.extendedLevels) services that extend one another")
        }
        guard let base = Field(root: source.root)["services"]?[step.service] else {
            throw name.error("names the service \"\(step.service)\", which \(source.name) does not have")
        }
        let whole = try extended(base, of: source, scope, trail: trail + [step]).settled
        try diagnostics.budget.spend(
            copying: whole, scope.environment, pathBytes: service.path.utf8.count, at: extends.place)
        var own = service.element.without("extends")
        own.rule = .merges
        try Self.pass(scope.environment, toService: &own, over: whole)
        var result = Merging.extend(whole, by: own)
        result.rule = service.element.rule
        return result
    }

    /// Loads the file that `extends` names. Its relative paths are resolved against its own directory.
    private mutating func extendedFile(
        _ field: Field, from folder: String, _ scope: Scope
    ) throws(ComposeError) -> Source {
        let path = try path(field, from: folder)
        let key = "\(scope.number) \(path)"
        if let known = extendedFiles[key] { return known }
        let file = try file(at: path, named: field)
        diagnostics.inputs.files[path] = file.bytes
        let parent = ProjectFolder.parent(of: path)
        let source = Source(name: file.name, folder: parent, root: try parse(file, from: parent, scope))
        extendedFiles[key] = source
        return source
    }
}

/// `include`.
extension ProjectReader {
    /// Merges the included files into the file, whose own definitions take precedence.
    private mutating func withIncludedFiles(_ root: Element, _ scope: Scope) throws(ComposeError) -> Element {
        guard let include = Field(root: root)["include"] else { return root }
        var result = root.without("include")
        for item in try include.items() {
            let model = try included(item, scope)
            let hasEdition = loader.edition != nil || Field(root: root)[Edition.key] != nil
            diagnostics.droppedKeys(ofIncluded: Field(root: model), hasEdition: hasEdition)
            result = Merging.merge(Self.without(what: result, in: model), result)
        }
        return result
    }

    private static let sections: Set<String> = ["services", "networks", "volumes", "secrets", "configs"]

    /// Returns the sections of `model` that define objects, without the definitions that are identical in `known`. A
    /// file that is included twice thus counts once.
    private static func without(what known: Element, in model: Element) -> Element {
        guard case .map(let sections) = model.content else { return model }
        var result = model
        result.content = .map(
            sections.filter { Self.sections.contains($0.key) }.map { section in
                guard case .map(let entries) = section.value.content,
                    case .map(let others) = Field(root: known)[section.key]?.element.content
                else { return section }
                let values = Dictionary(others.map { ($0.key, $0.value) }) { first, _ in first }
                var section = section
                section.value.content = .map(entries.filter { values[$0.key] != $0.value })
                return section
            })
        return result
    }

    private mutating func included(_ item: Field, _ scope: Scope) throws(ComposeError) -> Element {
        var paths = [item]
        var own: (folder: Field?, variables: [Field]?) = (nil, nil)
        if item.element.isMap {
            paths = try item["path"]?.itemsOrSelf() ?? []
            for member in try item.members() where !member.element.isNull {
                switch member.key {
                case "path": break
                case "project_directory": own.folder = member
                case "env_file": own.variables = try member.itemsOrSelf()
                default: diagnostics.unsupported(member)
                }
            }
        }
        guard let first = paths.first else { throw item.error("has no path") }
        let start = try path(first, from: scope.folder)
        guard !scope.trail.contains(start) else {
            let files = (scope.trail + [start]).map(folder.shown).joined(separator: " → ")
            throw first.error("is circular: \(files)")
        }
        let parent = try own.folder.map { field throws(ComposeError) in try path(field, from: scope.folder) }
        var inner = Scope(
            number: scopes, folder: parent ?? ProjectFolder.parent(of: start), environment: scope.environment,
            trail: scope.trail + [start])
        scopes += 1
        let sources = (own.variables ?? []).compactMap(\.element.text)
        let key = (["include"] + inner.trail + [inner.folder] + sources).joined(separator: "\n")
        let variables = try variables(of: own.variables, inner, key: key, from: scope.folder)
        inner.environment.merge(variables) { outer, _ in outer }
        diagnostics.inputs.scopes[key] = (Set(variables.keys), scope.environment, inner.environment)
        var files: [ComposeFile] = []
        for field in paths {
            let path = try path(field, from: scope.folder)
            files.append(try file(at: path, named: field))
            diagnostics.inputs.files[path] = files.last?.bytes
        }
        var model = try read(files, in: inner)
        let known = inner.environment.filter { variables[$0.key] != nil }
        try model.change(["services", "*", "environment"]) { Self.complete(&$0, from: known) }
        try model.change(["services", "*", "build"]) { Self.addContext(inner.folder, to: &$0) }
        return model
    }

    /// Sets the default build context to the directory of the included project.
    private static func addContext(_ folder: String, to build: inout Element) {
        guard case .map(var entries) = build.content, Field(root: build).written("context") == nil else { return }
        entries.removeAll { $0.key == "context" }
        let context = Element(content: .scalar(Element.Scalar(text: folder, isPlain: false)), place: build.place)
        entries.append(Element.Entry(key: "context", keyPlace: build.place, value: context))
        build.content = .map(entries)
    }

    /// Reads the variables of `env_file`, or else of `.env` in the included project's directory.
    private mutating func variables(
        of names: [Field]?, _ scope: Scope, key: String, from folder: String
    ) throws(ComposeError) -> [String: String] {
        var files: [ComposeFile] = []
        let paths: [String]? = names?.compactMap { try? path($0, from: folder) }
        diagnostics.inputs.variableFiles.formUnion(paths ?? [ProjectFolder.absolute(".env", in: scope.folder)])
        if let file = loader.kept?.file(ofInclude: key) {
            files = [file]
        } else if let names {
            for field in names where try field.nonEmptyText() != "/dev/null" {
                files.append(try file(at: try path(field, from: folder), named: field))
            }
        } else if let file = loader.dotEnvironment(in: scope.folder, shown: self.folder, &diagnostics) {
            files = [file]
        }
        return try loader.variables(
            of: files, environment: scope.environment, skipsFaults: names == nil, &diagnostics)
    }
}

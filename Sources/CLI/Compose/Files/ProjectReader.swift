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
    var scopes = 1
    /// By scope and path.
    var extendedFiles: [String: Source] = [:]
    private(set) var environments: [String: [String: String]] = [:]
    private var filesLeft: Int

    /// - Parameter files: the number of additional files that may be read.
    init(loader: ComposeLoader, folder: ProjectFolder, files: Int, diagnostics: Diagnostics) {
        self.loader = loader
        self.folder = folder
        filesLeft = files
        self.diagnostics = diagnostics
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
        var reader = YAMLReader(file: file.name, interpolation: Interpolation(variables: scope.environment))
        var root = try reader.read(file.bytes)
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
        guard !text.contains("://"), !text.hasPrefix("git@"), !text.hasPrefix("oci:") else {
            throw field.error("names \(text), which is not a file on this machine: other sources are not supported")
        }
        return try loader.absolutePath(text, from: folder, of: field)
    }
}

extension ComposeLoader {
    /// - Parameter field: the setting that contains the path. `~` expands to the caller's home directory.
    func absolutePath(_ path: String, from folder: String, of field: Field) throws(ComposeError) -> String {
        guard path == "~" || path.hasPrefix("~/") else { return ProjectFolder.absolute(path, in: folder) }
        guard let home = environment["HOME"], home.hasPrefix("/") else {
            throw field.error("begins with ~, but the variable HOME is not set")
        }
        return ProjectFolder.absolute(home + path.dropFirst(), in: folder)
    }
}

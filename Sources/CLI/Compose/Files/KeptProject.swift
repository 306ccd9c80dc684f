import ClusterModel
import Primitives

/// The files of a deployment as its user wrote them, and all else that is needed to read them on another machine.
public struct KeptProject: Hashable, Sendable {
    public struct Notes: Codable, Hashable, Sendable {
        /// Absolute paths, in the order of merging.
        public var composeFiles: [String] = []
        /// Whether the stack began in a browser. All its files are kept then, and other relative paths are treated as a
        /// commit's are.
        public var isFromBrowser = false
        /// The ID of the application's template that the files began as. Edits keep it. Version 0.9.0 has not stored it.
        public var template: String?
        /// The paths of the env files that were decrypted.
        public var encryptedFiles: [String] = []
        var profiles: [String] = []
        var edition: String?
        var namingFolder: String?
        var shipsFiles = false
        /// Whether the `.env` that has given variables is among the files, because it is also an `env_file`.
        var readsDotEnv = false
        /// Like ``KeptProject/values``, for the env files of each `include`.
        var included: [String: [String: String]] = [:]
        /// The values as they were deployed, also those of stored variables.
        var deployedValues: [String: String] = [:]
        /// The kept env files that also fill in `${NAME}`, and the ``DotEnvLines/overridden`` of all services. Version
        /// 0.9.0 has stored neither.
        var variableFiles: [String]?
        var overriddenLines: [String]?
        /// See ``KeptProject/sourcesOfDecrypted(_:_:)``.
        var decryptedSources: [String: [String]]?
        /// By setting, such as `secrets.key` or `services.web.build`.
        var origins: [String: Origin] = [:]
        /// The secrets and configs that are folders.
        var folders: [String] = []
        var binds: [KeptBind] = []
    }

    /// A secret, config or build whose input may not be kept.
    struct Origin: Codable, Hashable, Sendable {
        /// The digest of its definition; nil accepts any.
        var digest: String?
        /// The object's name in the cluster; nil if there is none.
        var name: String?
    }

    /// Begins the placeholder of a variable that was set, but whose value is not kept. Its name follows.
    static let withheld = "\u{10fff4}"
    /// Begins a value that an env file builds from other variables. The text before interpolation follows.
    static let derived = "\u{10fff5}"

    public var folder: String
    /// By absolute path.
    public var files: [String: [UInt8]] = [:]
    /// The variables that come neither from the managers nor from a kept `.env`.
    public var values: [String: String] = [:]
    public var notes = Notes()
    /// Decrypted values, which are never stored. The key is empty for ``values``, and else that of an `include` or the
    /// path of an env file.
    public var decrypted: [String: [String: String]] = [:]
    /// Whether a deployer has written any of this.
    public var isUntrusted = false
    /// The bound paths that an editor's user has called folders. They are not stored, because their volumes are.
    var declaredFolders: Set<String> = []
    /// The ``values`` that override their lines of `.env`, as their stored variables did before ``revert(_:_:)``.
    var revertedLines: Set<String> = []

    public init(folder: String) { self.folder = folder }

    /// A text from a browser.
    ///
    /// - Parameter hidden: values that are treated as decrypted.
    public init(text: String, hidden: [String: String]) {
        self.init(folder: "/project")
        let path = folder + "/compose.yml"
        (files[path], notes.composeFiles, notes.isFromBrowser) = (Array(text.utf8), [path], true)
        for name in hidden.keys { values[name] = Self.placeholder(for: name) }
        decrypted[""] = hidden
    }

    public static func placeholder(for name: String) -> String { withheld + name + withheld }

    /// A path for users: from the folder, if it is below it.
    public func name(of path: String) -> String {
        let shown = ProjectFolder(path: folder, file: "").shown(path)
        return notes.isFromBrowser && shown.hasPrefix("/") ? ".." + shown : shown
    }

    /// The path of the file that a user names.
    public func path(of name: String) -> String { ProjectFolder.absolute(name, in: folder) }

    /// The paths of the file at a path, or of those in the folder there.
    public func paths(at path: String) -> [String] {
        let names = path.pathNames
        return files.keys.filter { !notes.composeFiles.contains($0) && $0.pathNames.starts(with: names) }.sorted()
    }

    public var composeFiles: [ComposeFile] {
        notes.composeFiles.map { ComposeFile(name: name(of: $0), bytes: files[$0] ?? []) }
    }

    /// The kept values as an env file.
    public var environmentFile: String { Self.lines(values.filter { !$0.value.contains(Self.withheld) }) }

    /// Gives variables the values that they had in the deployment.
    public mutating func revert(_ names: Set<String>, _ stored: inout StoredVariables) {
        for name in names { (values[name], stored.values[name]) = (notes.deployedValues[name], nil) }
        revertedLines.formUnion(names.intersection(notes.overriddenLines ?? []))
        for key in notes.origins.keys { notes.origins[key]?.digest = nil }
    }

    /// Reads the files. No file or variable of this machine has a part in it.
    ///
    /// - Parameter prepare: adapts the loader to the cluster.
    public func load(stack: String, stored: StoredVariables, prepare: (inout ComposeLoader) -> Void = { _ in })
        throws(ComposeError) -> (plan: StackPlan, clearText: ClearText)
    {
        if let current = withholdingOutdatedValues(stored) {
            return try current.load(stack: stack, stored: stored, prepare: prepare)
        }
        let own = variables(values, in: "")
        let given = own.filter { !$0.value.hasPrefix(Self.derived) }
        var loader = ComposeLoader(stack: stack, environment: given, folder: folder) { path in
            if let bytes = files[path] { return bytes }
            if notes.folders.contains(path) { throw UnreadableFile.isFolder }
            if notes.isFromBrowser {
                throw paths(at: path).contains { $0.pathNames != path.pathNames } ? UnreadableFile.isFolder : .isMissing
            }
            throw UnreadableFile.other("it is not among the stack's kept files")
        }
        (loader.kept, loader.keptPaths, loader.profiles) = (self, notes.composeFiles, notes.profiles)
        (loader.edition, loader.shipsFiles) = (notes.edition.flatMap { Edition(rawValue: $0) }, notes.shipsFiles)
        // A browser's text may come from a subfolder of a repository, and no path of it leads to a machine.
        (loader.namingFolder, loader.checkout) = (notes.namingFolder, notes.isFromBrowser ? "/" : nil)
        loader.note(variableFiles: notes.variableFiles ?? [])
        prepare(&loader)
        loader.clearText.note(values: decrypted.values.flatMap(\.values).filter { !$0.contains(Self.withheld) })
        let texts = composeFiles
        do throws(ComposeError) {
            try loader.addEnvironment(stored: stored, for: texts)
            if notes.readsDotEnv || notes.isFromBrowser { try loader.addEnvironment(beside: texts.first?.name ?? "") }
            try loader.addEnvironment(dotEnv: [Self.file(of: own.filter { given[$0.key] == nil })])
            return (try loader.load(texts), loader.clearText)
        } catch { throw loader.clearText.masked(error) }
    }

    /// The variables of an `include`.
    func file(ofInclude key: String) -> ComposeFile? {
        notes.included[key].map { Self.file(of: variables($0, in: key)) }
    }

    private func variables(_ entries: [String: String], in scope: String) -> [String: String] {
        var result = entries
        for (name, value) in decrypted[scope] ?? [:] where entries[name] == Self.placeholder(for: name) {
            result[name] = value
        }
        return result
    }

    private static func file(of values: [String: String]) -> ComposeFile {
        ComposeFile(name: "the kept values", bytes: Array(lines(values).utf8))
    }

    /// Each derived value comes after those that it uses.
    private static func lines(_ values: [String: String]) -> String {
        var (text, seen) = ("", Set<String>())
        func add(_ name: String, depth: Int) {
            guard depth <= ComposeLimits.nestedVariables, let value = values[name], seen.insert(name).inserted else {
                return
            }
            let template = value.hasPrefix(derived) ? String(value.unicodeScalars.dropFirst()) : nil
            for input in Element.variableNames(in: template) { add(input, depth: depth + 1) }
            let escapes: [Unicode.Scalar: String] = [
                "\\": "\\\\", "\"": "\\\"", "\n": "\\n", "\r": "\\r", "$": template == nil ? "$$" : "$",
            ]
            text += "\(name)=\"\((template ?? value).unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\"\n"
        }
        for name in values.keys.sorted() { add(name, depth: 0) }
        return text
    }
}

extension KeptProject {
    /// Replaces the builds, and the secrets and configs whose content is not kept, by what was deployed.
    func substituteDeployed(in project: inout Project, _ loader: ComposeLoader) throws(ComposeError) {
        var root = project.root.element
        let held = withheldNames
        for (setting, object) in project.root.payloads {
            let origin = InputDefinition(
                of: object, project.environments[object.place.file] ?? loader.environment, held: held)
            guard origin.lacksInput, !notes.isFromBrowser || object["file"] == nil else { continue }
            guard let known = notes.origins[setting], known.digest ?? origin.digest == origin.digest else {
                let (input, remedy) =
                    origin.heldNames.isEmpty
                    ? ("its file", "write content:")
                    : (origin.heldNames.joined(separator: ", "), "store that with `swarmctl stack env set`")
                throw object.error(
                    "is new or has changed, and the stack does not keep \(input): \(remedy), or deploy from the "
                        + "stack's folder")
            }
            var external = Element.emptyMap.appending("external", .value(true))
            external.place = object.place
            try root.change([String(setting.prefix { $0 != "." })]) { section in
                section = section.without(object.key)
                    .appending(object.key, known.name.map { external.appending("name", .value($0)) })
            }
        }
        for (setting, build) in project.root.builds {
            let digest = InputDefinition(of: build, [:], held: []).digest
            guard notes.origins[setting].map({ $0.digest ?? digest }) != digest else { continue }
            project.diagnostics.warn("\(setting) has changed, but kept files build nothing", at: build.keyPlace)
        }
        try root.change(["services", "*", "build"]) { if !$0.isNull { $0.content = Element.value(folder).content } }
        for volume in project.root.unusedVolumes { try root.change(["volumes"]) { $0 = $0.without(volume) } }
        project.root = Field(root: root)
        for setting in project.root.deployedSettings {
            try setting.visit { element throws(ComposeError) in try Self.checkKept(element.text, at: element.place) }
        }
    }

    /// The lines of env files, and names without a value, take variables only when the services are read.
    static func checkKept(in plan: StackPlan, at place: Place) throws(ComposeError) {
        for service in plan.services {
            let container = service.spec.task.container
            let hooks = String(describing: (container.startHooks, container.stopHooks, container.startSteps))
            let lines = container.environment + (service.preDeploy?.environment ?? []) + container.labels.values
            for text in lines + [hooks] { try checkKept(text, at: place) }
        }
    }

    private static func checkKept(_ text: String?, at place: Place) throws(ComposeError) {
        let parts = (text ?? "").split(separator: withheld, omittingEmptySubsequences: false)
        guard parts.count > 2 else { return }
        throw ComposeError(
            "the stack does not keep the value of \(parts[1]): store it with `swarmctl stack env set`, or deploy from "
                + "the stack's folder", at: place)
    }

    var withheldNames: Set<String> {
        let all = [values] + notes.included.values
        var names = Set(all.joined().filter { $0.value.hasPrefix(Self.withheld) }.map(\.key))
        let derived = all.joined().filter { $0.value.hasPrefix(Self.derived) }
        for _ in 0..<ComposeLimits.nestedVariables {
            names.formUnion(derived.filter { !names.isDisjoint(with: Element.variableNames(in: $0.value)) }.map(\.key))
        }
        return names
    }
}

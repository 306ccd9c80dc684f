import ClusterModel
import Primitives

/// A compose file's name, for messages, and its bytes.
public struct ComposeFile: Hashable, Sendable {
    public var name: String
    public var bytes: [UInt8]

    public init(name: String, bytes: [UInt8]) {
        self.name = name
        self.bytes = bytes
    }
}

/// The result of merging compose files.
public struct MergedFiles: Hashable, Sendable {
    /// A YAML text that loads as the same stack.
    public var text: String
    /// The warnings of a deployment, plus the errors that another file could still fix.
    public var warnings: [ComposeWarning]
}

/// Reads compose files by the Compose Specification, and as `docker stack deploy` does, without touching disk or network itself.
public struct ComposeLoader: Sendable {
    /// The maximum size of a file. ``readFile`` need not read further.
    public static let fileBytes = ComposeLimits.fileBytes

    /// The stack's name; nil takes the next ``StackNameSource``.
    public var stack: String?
    /// The path that identifies ``folder``, without symbolic links. If nil, the stack cannot be named after the folder.
    public var namingFolder: String?
    /// The caller's environment variables.
    public var environment: [String: String]
    /// Absolute directory of the first compose file, against which relative paths are resolved.
    public var folder: String
    /// The active profiles. If empty, COMPOSE_PROFILES applies.
    public var profiles: [String] = []
    /// The key of a service whose profiles are active too.
    public var targetService: String?
    /// The edition of files that state none.
    public var edition: Edition?
    /// The search that found the files, for hints about those that it left out.
    public var search = ProjectFiles()
    /// Returns the content of the file at an absolute path, or throws ``UnreadableFile``.
    public var readFile: @Sendable (String) throws -> [UInt8]
    /// Decrypts an env file, a secret or a config.
    public var decrypt: @Sendable (OfferedFile) throws -> Decryption = { _ in .plain }
    /// The results of ``decrypt``. The caller masks the loader's errors and warnings with it.
    public let clearText = ClearText()
    /// The root of the checkout that the files belong to. ``readFile`` must refuse paths that lead out of it, and the
    /// loader refuses the settings that would leave it without reading a file. Relative binds are then shipped.
    public var checkout: String?
    /// Whether relative binds are shipped even without `x-ship-files`.
    public var shipsFiles = false
    /// The stored variables that apply, and the names of the others.
    var stored: [String: String] = [:]
    var overridden: [String] = []
    /// The cluster's networks in which no rule for the way out can be enforced, so that the edition gives none.
    public var macvlanNetworks: Set<String> = []
    /// The absolute paths of the compose files. If there are any, the plan gets its ``StackPlan/kept``.
    public var keptPaths: [String] = []
    /// The first `.env` that was added alone, and the variables that have their values from it.
    private(set) var dotEnv: (bytes: [UInt8], names: [String])?
    /// The lines of all such files; nil if none was added.
    private var envLines: [String: String]?
    /// Set if these are the files that are read.
    var kept: KeptProject?
    /// Warnings about the `.env` files.
    var diagnostics = Diagnostics()
    private(set) var keepsVariables = false

    public init(
        stack: String?, environment: [String: String], folder: String,
        readFile: @escaping @Sendable (String) throws -> [UInt8]
    ) {
        self.stack = stack
        self.environment = environment
        self.folder = folder
        self.readFile = readFile
    }

    /// Merges the files and returns the stack they describe.
    ///
    /// - Throws: ``ComposeError`` for the first error, with its position.
    public func load(_ files: [ComposeFile]) throws(ComposeError) -> StackPlan {
        var loader = self
        var source: StackNameSource = stack == nil ? .file : .argument
        if stack == nil, !hasName(files), let fallback = try fallbackName(for: files) {
            loader.stack = fallback.name
            source = fallback.source
        }
        loader = loader.withProjectName(in: files)
        var project = try loader.project(files)
        let written = project.root
        project.diagnostics.inputs.lineNames = []
        try kept?.substituteDeployed(in: &project, loader)
        var reader = StackReader(
            loader: loader, project: project, stack: try loader.stackName(project.root), isPartial: false)
        var plan = try reader.read(project.root)
        if kept != nil { try KeptProject.checkKept(in: plan, at: Place(file: files[0].name)) }
        if keptPaths.count == files.count { plan.kept = KeptProject(files, root: written, plan, reader) }
        kept?.restoreBinds(in: &plan)
        plan.isFromKeptFiles = kept != nil
        plan.nameSource = source
        plan.foundOverride = search.override
        plan.settings = WrittenSettings(written.element, of: project, plan, loader).all
        plan.envLines = envLines ?? [:]
        plan.hasEnvFile = envLines != nil
        plan.storedSecrets = clearText.stored
        plan.dotEnvLines = reader.diagnostics.dotEnvLines
        let used = reader.diagnostics.mentionedVariables.union(reader.diagnostics.variablesInLines)
            .union(plan.dotEnvLines.values.flatMap(\.names))
        plan.usedStoredVariables = stored.filter { used.contains($0.key) }
        plan.namedVariables = reader.diagnostics.namedVariables.union(reader.diagnostics.variablesInLines)
        plan.warnings += hintsOnStoredVariables(used: used, at: Place(file: files[0].name))
        if plan.name == folderName { plan.folder = namingFolder }
        plan.projectFolder = namingFolder
        plan.nearMisses = try NearMissSearch(
            project.root, stack: plan.name, volumes: reader.volumes.mapValues { $0.name },
            budget: reader.diagnostics.budget
        ).found
        return plan
    }

    /// The profiles of each service that has some, active or not, by its written key.
    public func profiles(in files: [ComposeFile]) throws(ComposeError) -> [String: [String]] {
        var loader = withProjectName(in: files)
        loader.profiles = ["*"]
        return try loader.project(files).diagnostics.profiles
    }

    /// Merges and interpolates the files. They may be incomplete: an override may have no image, and a secret's file
    /// may be missing.
    ///
    /// - Throws: ``ComposeError`` for the first error that no other file could fix, with its position.
    public func merge(_ files: [ComposeFile]) throws(ComposeError) -> MergedFiles {
        let loader = withProjectName(in: files)
        let project = try loader.project(files)
        var reader = StackReader(
            loader: loader, project: project, stack: (try? stackName(project.root)) ?? "stack", isPartial: true)
        let plan = try reader.read(project.root)
        var faults = plan.logFaults.sorted { $0.key < $1.key }.map {
            ComposeWarning($0.value.message, at: $0.value.place)
        }
        var root = project.root.element
        if try project.root.members().allSatisfy({ ["version", "name"].contains($0.key) || $0.element.isNull }) {
            let names = files.map(\.name).joined(separator: ", ")
            faults.append(
                ComposeWarning(
                    "there is nothing to deploy: add services under services:", at: Place(file: names), cause: .hint))
            if root.isNull { root.content = .map([]) }
        }
        try OptionalDependencies.drop(on: project.disabled, in: &root)
        try ComposeSpelling.complete(&root, from: loader.environment)
        try InlinedFiles.inline(in: &root, from: plan, except: reader.diagnostics.unreadFiles)
        return MergedFiles(text: root.yaml, warnings: plan.warnings + faults)
    }

    /// Merges the files and leaves their variables as they are written. The settings are not checked, because their
    /// values are unknown.
    public func mergeKeepingVariables(_ files: [ComposeFile]) throws(ComposeError) -> MergedFiles {
        var loader = withProjectName(in: files)
        loader.keepsVariables = true
        let project = try loader.project(files)
        var root = project.root.element
        if root.isNull { root.content = .map([]) }
        try OptionalDependencies.drop(on: project.disabled, in: &root)
        return MergedFiles(text: KeptVariables.restored(root.yaml), warnings: project.diagnostics.warnings)
    }

    /// Returns a loader with COMPOSE_PROJECT_NAME set to the stack name, as the specification requires.
    private func withProjectName(in files: [ComposeFile]) -> ComposeLoader {
        let given = stack ?? files.reversed().lazy.compactMap { YAMLReader.name(of: $0, variables: environment) }.first
        var loader = self
        if let given { loader.environment["COMPOSE_PROJECT_NAME"] = given }
        return loader
    }

    private func project(_ files: [ComposeFile]) throws(ComposeError) -> Project {
        guard let first = files.first else {
            throw ComposeError("no compose file is given", at: Place(file: "compose"))
        }
        guard files.count <= ComposeLimits.files else {
            throw ComposeError("more than \(ComposeLimits.files) compose files", at: Place(file: first.name))
        }
        let folder = ProjectFolder(path: folder, file: first.name)
        var reader = ProjectReader(
            loader: self, folder: folder, files: ComposeLimits.files - files.count, diagnostics: diagnostics)
        var root = try reader.read(files, in: ProjectReader.Scope(folder: folder.path, environment: environment))
        try ProjectReader.dropTemplates(in: &root)
        edition?.state(in: &root)
        var diagnostics = reader.diagnostics
        if !stored.isEmpty { diagnostics.mentionedVariables = root.mentionedVariables }
        diagnostics.namedVariables = Set(root.namedVariables(below: ""))
        var active = activeProfiles
        if let targetService {
            active += try Field(root: root)["services"]?[targetService]?.written("profiles")?.texts() ?? []
        }
        let disabled = try Profiles.apply(active, to: &root, asked: profiles, &diagnostics)
        try ServiceKeys.adapt(in: &root, &diagnostics)
        try PayloadFolders.bind(in: &root, self, &diagnostics)
        if let kept, kept.notes.isFromBrowser { try WrittenBinds.mount(in: &root, from: kept, &diagnostics) }
        if let name = search.unread {
            diagnostics.warn(
                "it is not read, because it is usually for development: to read it, name all files in "
                    + "\(ProjectFiles.variable) of .env", at: Place(file: name), cause: .hint)
        }
        for name in search.shadowed {
            diagnostics.warn(
                "it is not read, only \(search.names.joined(separator: " and ")): remove it, or name the files with -c",
                at: Place(file: name), cause: .hint)
        }
        diagnostics.unsetVariables(in: root, path: "")
        diagnostics.noteDefaults(inCommandsOf: root) { reader.environments[$0.file] ?? environment }
        return Project(
            root: Field(root: root), folder: folder, environments: reader.environments, disabled: disabled,
            diagnostics: diagnostics)
    }

    private var activeProfiles: [String] {
        guard profiles.isEmpty else { return profiles }
        return (environment["COMPOSE_PROFILES"] ?? "").split(separator: ",").map { String($0.stripped) }
    }
}

// MARK: - The stack's name

extension ComposeLoader {
    private static var nameRule: String {
        "letters, digits, - and _ inside, fewer than \(ModelLimits.serviceNameCharacters)"
    }

    public static func isStackName(_ name: String) -> Bool {
        Names.isLabel(name) && name.utf8.count < ModelLimits.serviceNameCharacters
    }

    private func stackName(_ root: Field) throws(ComposeError) -> String {
        var name = stack
        if name == nil, let field = root["name"] { name = try field.text() }
        guard let name else {
            throw ComposeError(
                "the stack has no name, and standard input or a pipe has no folder to name it after: add a name, as in "
                    + "`swarmctl stack deploy -c - NAME`, or write name: at the file's top", at: root.place)
        }
        guard Self.isStackName(name) else {
            throw ComposeError(
                "\"\(name)\" is not a stack's name: \(Self.nameRule)",
                at: stack == nil ? root["name"]?.place ?? root.place : Place(file: "the given name"))
        }
        return name
    }

    /// Whether the files have `name:`. Only the merged files show one in a later YAML document, or one that is an alias.
    private func hasName(_ files: [ComposeFile]) -> Bool {
        if files.contains(where: { YAMLReader.name(of: $0, variables: environment) != nil }) { return true }
        guard let merged = try? project(files) else { return false }
        return merged.root["name"] != nil
    }

    /// The name of the files' stack if none is given. It needs only the variables that `name:` uses.
    public func defaultName(for files: [ComposeFile]) throws(ComposeError) -> (name: String, source: StackNameSource)? {
        guard hasName(files) else { return try fallbackName(for: files) }
        let loader = withProjectName(in: files)
        if let merged = try? loader.project(files) { return (try loader.stackName(merged.root), .file) }
        return loader.environment["COMPOSE_PROJECT_NAME"].map { ($0, .file) }
    }

    /// Compose's normalization: lower case, only letters, digits, - and _, and a letter or digit first.
    private var folderName: String {
        let bytes = Array((folder.pathNames.last ?? "").lowercased().utf8)
        let kept: [UInt8] = bytes.filter { $0.isLetterOrDigit || "-_".utf8.contains($0) }
        return String(decoding: kept.drop(while: { !$0.isLetterOrDigit }), as: UTF8.self)
    }

    /// The name for files without `name:`; nil if there is neither the variable nor a folder.
    private func fallbackName(
        for files: [ComposeFile]
    ) throws(ComposeError) -> (name: String, source: StackNameSource)? {
        if let name = environment["COMPOSE_PROJECT_NAME"].map({ String($0.stripped) }), !name.isEmpty {
            guard Self.isStackName(name) else {
                throw ComposeError(
                    "\"\(name)\" is not a stack's name: \(Self.nameRule)", at: Place(file: "COMPOSE_PROJECT_NAME"))
            }
            return (name, .variable)
        }
        guard let namingFolder else { return nil }
        let name = folderName
        guard Self.isStackName(name) else {
            throw ComposeError(
                "the stack has no name, and that of the folder \(folder) does not make one (\(Self.nameRule)): add a "
                    + "name to the command, or write name: at the file's top",
                at: Place(file: files.first?.name ?? "compose"))
        }
        return (name, .folder(namingFolder))
    }
}

// MARK: - .env files

extension ComposeLoader {
    /// Adds the variables of `.env` files. Later files override earlier ones, and the caller's environment overrides
    /// all.
    ///
    /// - Throws: ``ComposeError`` with line and column.
    public mutating func addEnvironment(dotEnv files: [ComposeFile]) throws(ComposeError) {
        try add(files, skipsFaults: false)
    }

    /// Adds the variables of the `.env` file next to the first compose file, if it exists. The user did not ask for
    /// this file, so an invalid line is only a warning.
    public mutating func addEnvironment(beside file: String) throws(ComposeError) {
        var notes = diagnostics
        let found = dotEnvironment(in: folder, shown: ProjectFolder(path: folder, file: file), &notes)
        diagnostics = notes
        try add(found.map { [$0] } ?? [], skipsFaults: true)
    }

    private mutating func add(_ files: [ComposeFile], skipsFaults: Bool) throws(ComposeError) {
        var notes = diagnostics
        let added = try variables(of: files, environment: environment, skipsFaults: skipsFaults, &notes)
        diagnostics = notes
        if dotEnv == nil, files.count == 1 { dotEnv = (files[0].bytes, added.keys.filter { environment[$0] == nil }) }
        // Kept values are added as a file too, which is empty unless they build on each other.
        if files.contains(where: { kept == nil || skipsFaults || !$0.bytes.isEmpty }) {
            envLines = (envLines ?? [:]).merging(added) { first, _ in first }
        }
        environment.merge(added) { own, _ in own }
    }

    /// Reads the `.env` file in `folder`.
    ///
    /// - Returns: nil if it cannot be read. That causes a warning, unless it is missing or is a directory, such as a
    ///   Python virtual environment.
    func dotEnvironment(
        in folder: String, shown project: ProjectFolder, _ diagnostics: inout Diagnostics
    ) -> ComposeFile? {
        let path = ProjectFolder.absolute(".env", in: folder)
        let name = project.shown(path)
        do {
            return ComposeFile(name: name, bytes: try readFile(path))
        } catch {
            if let fault = error as? UnreadableFile, [.isMissing, .isFolder].contains(fault) { return nil }
            diagnostics.warn("its variables are left out: \(error)", at: Place(file: name))
            return nil
        }
    }

    func variables(
        of files: [ComposeFile], environment: [String: String], skipsFaults: Bool, _ diagnostics: inout Diagnostics
    ) throws(ComposeError) -> [String: String] {
        var added: [String: String] = [:]
        for file in files {
            let opened = try open(file, isVariables: true, at: Place(file: file.name), &diagnostics).file
            guard file.bytes.count <= ComposeLimits.fileBytes,
                let text = FileText.decoded(envFile: opened?.bytes ?? file.bytes)
            else {
                let fault = ComposeError(
                    "not UTF-8 text of at most \(ComposeLimits.fileBytes) bytes", at: Place(file: file.name))
                guard skipsFaults else { throw fault }
                diagnostics.warn("its variables are left out: \(fault.message)", at: fault.place)
                continue
            }
            let known = environment.merging(added) { own, _ in own }
            let found = try DotEnvironment.parse(
                text, file: file.name, environment: known, diagnostics: &diagnostics, skipsFaults: skipsFaults)
            clearText.note(found, of: opened)
            added.merge(found) { _, later in later }
        }
        diagnostics.fileVariables.formUnion(added.keys)
        return added
    }
}

/// Validates the names of cluster objects.
enum Names {
    /// Letters and digits, with - and _ inside.
    static func isLabel(_ name: String) -> Bool { isName(name, inside: "-_") }
    /// Letters and digits, with -, _ and . inside.
    static func isObjectName(_ name: String) -> Bool { isName(name, inside: "-_.") }
    /// Like ``isObjectName(_:)``, but - and _ may be anywhere: an unset variable leaves `_net` of `${PROJECT}_net`.
    static func isNetworkName(_ name: String) -> Bool {
        isObjectName(String(name.map { "-_".contains($0) ? "x" : $0 }))
    }

    private static func isName(_ name: String, inside: String) -> Bool {
        guard let first = name.utf8.first, let last = name.utf8.last else { return false }
        return first.isLetterOrDigit && last.isLetterOrDigit
            && name.utf8.allSatisfy { $0.isLetterOrDigit || inside.utf8.contains($0) }
    }
}

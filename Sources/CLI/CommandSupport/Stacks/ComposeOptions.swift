package import ArgumentParser
package import Compose
import Dockerfile
import FoundationEssentials
import Operations
import StackClient
package import SwarmClient

/// Which compose files are read, and with which variables.
package struct ComposeOptions: ParsableArguments {
    @Option(
        name: [.customShort("c"), .customLong("compose-file")],
        help: ArgumentHelp(
            "Compose file, or - for standard input; later files override earlier ones; repeatable (default: those of the stack's "
                + "last deployment from this folder, else those of COMPOSE_FILE, else compose.yaml, compose.yml, docker-compose.yml or docker-compose.yaml in this folder with its override file)",
            valueName: "file"))
    package var composeFile: [String] = []

    @Option(
        help: ArgumentHelp(
            "Read variables from this file instead of .env; the environment has priority; repeatable",
            valueName: "file"))
    var envFile: [String] = []

    @Option(
        help: ArgumentHelp(
            "Enable a profile, or * for all (default: those in COMPOSE_PROFILES); repeatable",
            valueName: "name"))
    var profile: [String] = []

    @Option(help: Edition.help, transform: Edition.option) var edition: Edition?

    @Flag(help: "Fail if there are warnings about the files, except for hints, and change nothing") package var strict =
        false

    package init() {}

    /// - Parameters:
    ///   - service: the key of a service whose profiles are active too.
    ///   - overrides: further files, which are read last.
    ///   - check: examines the plan. Faults of the files are reported even if the daemon does not answer.
    /// - Throws: ``CommandFailure`` with file, line and column.
    package func plan(
        stack: String?, shipsFiles: Bool, service: String? = nil, overrides: [ComposeFile] = [], _ engine: EngineClient,
        check: (StackPlan) throws -> Void
    ) async throws
        -> StackPlan
    {
        var input = try input { loader, names in
            loader.namingFolder = Self.namingFolder(of: names.first)
            loader.shipsFiles = shipsFiles
            loader.targetService = service
            loader.keptPaths = Self.paths(of: names)
        }
        let command: FolderDeployment = command(
            reading: input.files.map(\.name), namesStack: stack != nil, shipsFiles: shipsFiles)
        input.files += overrides
        let keyring = Self.keyring
        let name = try await input.name(given: stack, keyring, engine)
        let fault = try await input.addVariables(ofStack: name, engine)
        var plan = try await input.plan(stack: stack, keyring, engine)
        plan.command = command
        guard input.stored.values.isEmpty || plan.name == name else {
            throw CommandFailure(
                "a stored variable changes the name: of the files: add the stack's name to the command")
        }
        try check(plan)
        if let fault { throw fault }
        return plan
    }

    /// Leaves encrypted files as they are.
    ///
    /// - Throws: ``CommandFailure`` with file, line and column.
    package func merged(keepsVariables: Bool = false) throws -> MergedFiles {
        var input = try input()
        input.variableAdvice =
            "\nIf `swarmctl stack env` has stored it, add --decrypt, and --stack with the stack's name"
        return try input.read(Keyring(.none)) { loader, files throws(ComposeError) in
            keepsVariables ? try loader.mergeKeepingVariables(files) : try loader.merge(files)
        }
    }

    /// See ``ComposeLoader/profiles(in:)``.
    func profiles(stack: String, _ engine: EngineClient) async throws -> [String: [String]] {
        var input = try input { loader, _ in loader.stack = stack }
        if let fault = try await input.addVariables(ofStack: stack, engine) { throw fault }
        return try await input.read(Self.keyring, engine, stack: stack) { loader, files throws(ComposeError) in
            try loader.profiles(in: files)
        }.value
    }

    /// - Parameter stack: whose key decrypts the files; nil for the stack that they name.
    package func decrypted(stack: String?, _ engine: EngineClient) async throws -> MergedFiles {
        var input = try input { loader, names in loader.namingFolder = Self.namingFolder(of: names.first) }
        let keyring = Self.keyring
        let name = try await input.name(given: stack, keyring, engine)
        // The user's own key decrypts without a daemon.
        _ = try await input.addVariables(ofStack: name, engine)
        // An administrator reads the output to judge a deployer's values.
        input.stored.untrusted = []
        var (merged, clearText) = try await input.read(keyring, engine, stack: stack) {
            loader, files throws(ComposeError) in try loader.merge(files)
        }
        merged.warnings = merged.warnings.map { clearText.masked($0) }
        return merged
    }

    private static var keyring: Keyring { Keyring(.optional, environment: ProcessInfo.processInfo.environment) }

    /// The name that `stack deploy` without arguments would use; without a compose file, that for any file in the working
    /// directory. The rest of the file need not be valid.
    static func stackOfWorkingDirectory() throws -> (name: String, source: StackNameSource)? {
        try parse([]).defaultStack()
    }

    /// The name that the files give their stack.
    func defaultStack() throws -> (name: String, source: StackNameSource)? {
        let input = try input(mayBeEmpty: true) { loader, names in
            loader.namingFolder = Self.namingFolder(of: names.first ?? "compose.yml")
        }
        return try input.read(Keyring(.none)) { loader, files throws(ComposeError) in
            try? loader.defaultName(for: files)
        }
    }

    /// Prints the warnings about the files.
    ///
    /// - Parameter refusal: the start of the error under `--strict`, such as `nothing was deployed`.
    /// - Throws: ``CommandFailure`` for a warning under `--strict`.
    package func report(_ warnings: [ComposeWarning], strictly refusal: String) throws {
        CommandOutput.standard.warn(of: warnings)
        let faults = warnings.count { $0.cause != .hint }
        guard !strict || faults == 0 else {
            let count = faults == 1 ? "1 warning" : "\(faults) warnings"
            throw CommandFailure("\(refusal), because of \(count) and --strict")
        }
    }

    /// The files that are read.
    ///
    /// - Throws: ``CommandFailure`` if none is given and the working directory has none.
    package var names: [String] {
        get throws { try search(envFiles: composeFile.isEmpty ? envFile.map(Self.file) : []).names }
    }

    private func search(envFiles: [ComposeFile]) throws -> ProjectFiles {
        guard composeFile.isEmpty else { return ProjectFiles(names: composeFile) }
        let environment = ProcessInfo.processInfo.environment
        var variables = environment
        for bytes in envFiles.isEmpty ? [Self.content(of: ".env")] : envFiles.map(\.bytes) {
            let added = ComposeLoader.settings(inEnvironmentFile: bytes, environment: variables)
            for (name, value) in added where environment[name] == nil { variables[name] = value }
        }
        let found: ProjectFiles
        do throws(ComposeError) {
            found = try ProjectFiles(
                variables: variables, exists: { FileManager.default.fileExists(atPath: $0) },
                read: Self.content)
        } catch { throw CommandFailure(error.message) }
        guard !found.names.isEmpty else {
            throw CommandFailure(
                "there is no compose.yml in \(FileManager.default.currentDirectoryPath): name a file with -c FILE",
                status: .wrongUsage)
        }
        if let missing = found.names.first(where: { $0 != "-" && !FileManager.default.fileExists(atPath: $0) }) {
            throw CommandFailure(
                "\(ProjectFiles.variable) names \(missing), which does not exist: correct it, or name a file with -c FILE",
                status: .wrongUsage)
        }
        return found
    }

    /// - Parameter prepare: gets each loader, and the names of the files.
    private func input(
        mayBeEmpty: Bool = false, _ prepare: @escaping (inout ComposeLoader, [String]) -> Void = { _, _ in }
    ) throws -> ComposeInput {
        var envFiles = try envFile.map(Self.file)
        var found = ProjectFiles()
        // The loader reports the `.env` next to the first file, if it gets no other.
        var unreported = self.composeFile.isEmpty && envFiles.isEmpty ? [".env"] : []
        defer { unreported.forEach(Self.warnIfUnreadable) }
        do { found = try search(envFiles: envFiles) } catch { if !mayBeEmpty { throw error } }
        let composeFile = found.names
        if self.composeFile.isEmpty, envFiles.isEmpty, let first = composeFile.first, first.contains("/") {
            // As in Compose, the `.env` that may have named the files overrides the one next to them.
            let paths = [Self.folder(of: first) + "/.env", ".env"]
            envFiles = paths.map { ComposeFile(name: $0, bytes: Self.content(of: $0)) }.filter { !$0.bytes.isEmpty }
            if !envFiles.isEmpty { unreported = paths }
        } else {
            unreported = []
        }
        return ComposeInput(files: try composeFile.map(Self.file), envFiles: envFiles, namesEnvFiles: !envFile.isEmpty)
        {
            var loader = ComposeLoader(
                stack: nil, environment: ProcessInfo.processInfo.environment,
                folder: Self.folder(of: composeFile.first),
                readFile: { try InputFile.bytes($0, limit: ComposeLoader.fileBytes) })
            (loader.profiles, loader.edition, loader.search) = (profile, edition, found)
            prepare(&loader, composeFile)
            return loader
        }
    }

    /// The folder of a file; the current one for standard input.
    private static func folder(of file: String?) -> String {
        guard let file, file != "-" else { return FileManager.default.currentDirectoryPath }
        return URL(fileURLWithPath: file).deletingLastPathComponent().standardizedFileURL.path
    }

    /// The absolute paths under which the files are kept.
    static func paths(of files: [String]) -> [String] {
        files.map { file in
            let name = file == "-" ? "standard-input.yml" : URL(fileURLWithPath: file).lastPathComponent
            return UnixPath.joined(folder(of: file), name)
        }
    }

    /// The folder that a stack may be named after; nil for standard input and for pipes such as `<(envsubst …)`.
    static func namingFolder(of file: String?) -> String? {
        guard let file, file != "-" else { return nil }
        let path = folder(of: file)
        guard !["/dev", "/dev/fd"].contains(path), !path.hasPrefix("/proc/") else { return nil }
        return URL(fileURLWithPath: path).resolvingSymlinksInPath().path
    }

    package static func file(_ name: String) throws -> ComposeFile {
        ComposeFile(name: name, bytes: try bytes(of: name))
    }

    /// Empty for a file that cannot be read.
    static func content(of path: String) -> [UInt8] {
        (try? InputFile.bytes(path, limit: ComposeLoader.fileBytes)) ?? []
    }

    /// Prints past `--strict`. A folder, such as a Python virtual environment, is no env file.
    private static func warnIfUnreadable(_ path: String) {
        do throws(UnreadableFile) { _ = try InputFile.bytes(path, limit: ComposeLoader.fileBytes) } catch {
            if error != .isMissing, error != .isFolder {
                Console.warning("\(path): its variables are left out: \(error)")
            }
        }
    }

    private static func bytes(of file: String) throws -> [UInt8] {
        do {
            return try InputFile.bytes(orInput: file, limit: ComposeLoader.fileBytes)
        } catch {
            throw CommandFailure("cannot read \(file): \(error)")
        }
    }
}

extension Edition {
    package static var help: ArgumentHelp {
        ArgumentHelp("Contain the services as this x-swarm-edition does, such as 2027", valueName: "year")
    }
}

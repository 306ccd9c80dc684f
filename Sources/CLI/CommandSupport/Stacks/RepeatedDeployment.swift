package import Compose
import DockerSchema
import FoundationEssentials
import Operations
import Primitives
import StackClient
package import SwarmClient

/// The options of a command without `-c`, completed by those of the stack's last deployment from the working folder.
/// Typed options win.
package struct RepeatedDeployment {
    package private(set) var files: ComposeOptions
    /// Nil leaves the name to the files.
    package private(set) var name: String?
    package private(set) var shipsFiles: Bool
    /// The options that were added, as a shell takes them.
    private(set) var words: [String] = []

    /// Tells how to read the files that Compose would, if the stack keeps another choice.
    private var advice: String?

    package var note: String? {
        let repetition: String? =
            words.isEmpty ? nil : "Repeating the last deployment from this folder: \(words.shellLine)"
        let lines: [String] = [repetition, advice].compactMap { $0 }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// - Throws: ``CommandFailure`` if the folder has deployed several stacks, an env file is gone, or a deployer
    ///   may have chosen the options.
    package init(_ typed: ComposeOptions, name: String?, shipsFiles: Bool, _ engine: EngineClient) async throws {
        files = typed
        self.name = name
        self.shipsFiles = shipsFiles
        guard typed.composeFile.isEmpty else { return }
        // A pipe can be read only once.
        var probe: ComposeOptions = typed
        probe.envFile = typed.envFile.filter(ComposeOptions.isRepeatable)
        let own = try name == nil ? probe.defaultStack() : nil
        let shell: [String: String] = ProcessInfo.processInfo.environment
        // A script may choose its stack by this variable, as by an argument.
        let isChosen: Bool =
            own?.source == .variable && (shell["COMPOSE_PROJECT_NAME"] != nil || !typed.envFile.isEmpty)
        let found: (stack: String, last: FolderDeployment)?
        do {
            found = try await Self.last(of: name ?? own?.name, orOfAnyStack: name == nil && !isChosen, probe, engine)
        } catch let failure as CommandFailure where failure.disconnection != nil {
            // Faults of the files are reported first, and then this one.
            return
        }
        if let (stack, last) = found { try complete(typed, probe, by: last, of: stack, named: own?.name, shell: shell) }
        try await keepChoiceOfFiles(shell: shell, engine)
    }

    /// - Parameter own: the name that the files give.
    private mutating func complete(
        _ typed: ComposeOptions, _ probe: ComposeOptions, by last: FolderDeployment, of stack: String,
        named own: String?, shell: [String: String]
    ) throws {
        let shipsFiles: Bool = self.shipsFiles
        try adopt(last, usual: try? probe.names, shell: shell)
        if name == nil, stack != own, last.namesStack {
            self.name = stack
            words.append(stack)
        }
        guard !last.isForeign || words.isEmpty else {
            throw CommandFailure(
                "a deployer has changed stack \(stack), so the options of this folder's last deployment are not "
                    + "repeated unseen. If they are right, add them to the command: \(words.shellLine)",
                status: .wrongUsage)
        }
        // The files may name another stack now, as with `name: ${STACK}`, which must not get this one's options.
        if self.name == nil, !words.isEmpty, probe.envFile == typed.envFile, try files.defaultStack()?.name != stack {
            files = typed
            self.shipsFiles = shipsFiles
            words = []
        }
    }

    /// Leaves out the override file and `COMPOSE_FILE` if the stack's last deployment has done so.
    private mutating func keepChoiceOfFiles(shell: [String: String], _ engine: EngineClient) async throws {
        var probe: ComposeOptions = files
        probe.composeFile = []
        probe.envFile = files.envFile.filter(ComposeOptions.isRepeatable)
        guard let usual = ProjectFiles.usualNames.first(where: ComposeOptions.isRepeatable),
            let whole = try? probe.names, whole != [usual]
        else { return }
        let options: String = whole.flatMap { ["-c", $0] }.shellLine
        if files.composeFile.isEmpty {
            let named: String? = try name ?? probe.defaultStack()?.name
            probe.composeFile = [usual]
            guard let stack = try name ?? probe.defaultStack()?.name else { return }
            let known: [FolderDeployment] = try await engine.origins(ofStack: stack).first?.origin.folders ?? []
            // A pipeline may have another folder each time, but a namesake of files that name another stack is no match.
            let own: FolderDeployment? = known.first { $0.folder == ComposeOptions.namingFolder(of: usual) }
            guard let last = own ?? (stack == named ? known.first : nil) else {
                let hasEdition: Bool =
                    files.edition != nil
                    || ProjectFiles.haveEdition([usual] + whole, variables: shell, read: ComposeOptions.content)
                if hasEdition || stack != named { return }
                let filters = try EngineClient.filters([EngineClient.stackFilter(stack)])
                if try await engine.get(["services"], filters, as: [Docker.Service].self).isEmpty { return }
                throw CommandFailure(
                    "stack \(stack) does not keep the names of its files: name them with `-c \(usual)` or `\(options)`",
                    status: .wrongUsage)
            }
            guard last.leavesOut(whole, listed: shell[ProjectFiles.variable]) else { return }
            files.composeFile = [usual]
        }
        guard files.composeFile == [usual] else { return }
        advice =
            "Only \(usual) is read, as at the stack's last deployment. To change that, deploy once with: \(options)"
    }

    /// The stack that the working folder stands for, and its last deployment from there.
    ///
    /// - Parameter known: the typed name, or the one that the files give.
    static func last(of known: String?, orOfAnyStack: Bool, _ typed: ComposeOptions, _ engine: EngineClient)
        async throws -> (stack: String, last: FolderDeployment)?
    {
        var stacks: [EngineClient.KnownStack] = orOfAnyStack ? try await engine.origins(ofStack: nil) : []
        if let known, !stacks.contains(where: { $0.name == known }) {
            stacks += try await engine.origins(ofStack: known)
        }
        let here: String = FileManager.default.currentDirectoryPath
        let hasOwnFiles: Bool = (try? typed.names) != nil
        var found = stacks.compactMap { stack -> (stack: EngineClient.KnownStack, last: FolderDeployment)? in
            let last = stack.origin.folders.first { last in
                if stack.name == known { return last.folder == here || last.workingFolder == here }
                // Another machine may have another project at this path.
                return last.client == ClientMachine.hostName
                    && (last.folder == here || last.workingFolder == here && !hasOwnFiles)
            }
            return last.map { (stack, $0) }
        }
        if found.contains(where: \.stack.hasServices) { found.removeAll { !$0.stack.hasServices } }
        // Where no command has said more than the files, they name the stack, also if that name has changed.
        if !found.contains(where: { $0.last.namesStack || $0.last.namesFiles || !$0.last.envFiles.isEmpty }) {
            found.removeAll { $0.stack.name != known }
        }
        guard found.count <= 1 else {
            throw CommandFailure(
                "this folder has deployed several stacks: add one of the names "
                    + found.map(\.stack.name).sorted().joined(separator: ", "), status: .wrongUsage)
        }
        return found.first.map { ($0.stack.name, $0.last) }
    }

    /// - Parameter usual: the files that the command reads without `-c`.
    private mutating func adopt(_ last: FolderDeployment, usual: [String]?, shell: [String: String]) throws {
        let here: String = FileManager.default.currentDirectoryPath
        func shown(_ path: String) -> String { String(path.trimmingPrefix(here + "/")) }
        if files.envFile.isEmpty {
            files.envFile = last.envFiles.map(shown)
            if let gone = files.envFile.first(where: { !ComposeOptions.isRepeatable($0) }) {
                throw CommandFailure(
                    "the last deployment from this folder had --env-file \(gone), which is gone: give --env-file "
                        + "again, or name the compose files with -c", status: .wrongUsage)
            }
            words += files.envFile.flatMap { ["--env-file", $0] }
        }
        if files.profile.isEmpty, shell["COMPOSE_PROFILES"] == nil {
            files.profile = last.profiles
            words += files.profile.flatMap { ["--profile", $0] }
        }
        if files.edition == nil, let year = last.edition {
            files.edition = try Edition.option(year)
            words += ["--edition", year]
        }
        if !shipsFiles, last.shipsFiles {
            shipsFiles = true
            words.append("--ship-files")
        }
        // A deleted override file is left out, as under Compose. A link may lead to another release by now.
        let named: [String] = last.files.filter(ComposeOptions.isRepeatable).map(shown)
        guard last.namesFiles, !last.givesWay(to: shell[ProjectFiles.variable]),
            named.first == last.files.first.map(shown),
            ComposeOptions.namingFolder(of: named.first) == last.folder, named != usual
        else { return }
        files.composeFile = named
        words = named.flatMap { ["-c", $0] } + words
    }
}

extension FolderDeployment {
    /// Whether the shell's `COMPOSE_FILE` is new, and so counts as a typed option.
    fileprivate func givesWay(to listed: String?) -> Bool {
        listed != nil && listedFiles != nil && listed != listedFiles
    }

    /// Whether it has chosen other files than those that Compose finds. A search by 0.9.0 may have ignored some.
    fileprivate func leavesOut(_ found: [String], listed: String?) -> Bool {
        let names: [Substring] = files.map { $0.split(separator: "/").last ?? "" }
        return (namesFiles || listedFiles == nil) && !givesWay(to: listed)
            && !found.allSatisfy { names.contains($0.split(separator: "/").last ?? "") }
    }
}

extension ComposeOptions {
    /// Whether a later command reads the same file at this path, unlike at that of a pipe.
    fileprivate static func isRepeatable(_ path: String) -> Bool {
        path == "/dev/null" || namingFolder(of: path) != nil && FileManager.default.fileExists(atPath: path)
    }

    /// The options for a later ``RepeatedDeployment``.
    package func command(reading names: [String], namesStack: Bool, shipsFiles: Bool) -> FolderDeployment {
        let here: String = FileManager.default.currentDirectoryPath
        var command = FolderDeployment(
            folder: Self.namingFolder(of: names.first) ?? here, workingFolder: here, client: ClientMachine.hostName,
            files: Self.paths(of: names))
        command.namesFiles = !composeFile.isEmpty
        command.namesStack = namesStack
        command.listedFiles = ProcessInfo.processInfo.environment[ProjectFiles.variable] ?? ""
        command.envFiles = Self.paths(of: envFile)
        command.profiles = profile
        command.edition = edition?.rawValue
        command.shipsFiles = shipsFiles
        return command
    }
}

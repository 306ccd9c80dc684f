import AccessSchema
import ArgumentParser
import CommandSupport
import Compose
import FoundationEssentials
import Glibc
import LinuxSystem
import Operations
import StackClient
import SwarmClient

struct StackEdit: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "edit", abstract: "Edit a stack's compose file, and deploy it",
        discussion: """
            Opens the kept file in $VISUAL or $EDITOR, shows the difference, asks, and deploys. Images are not built, and \
            only those that you change are looked up. An edit that is not deployed is saved for --resume.

            EXAMPLES
              swarmctl stack edit shop
              swarmctl stack edit shop production.yml web.env
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @OptionGroup var review: ReviewOptions
    @OptionGroup var stack: StackArgument
    @Argument(help: "Kept files to open (default: the first compose file)") var files: [String] = []
    @Flag(help: "Remove services of the stack that are not in the files, and objects that nothing uses any more")
    var prune = false
    @Flag(
        name: .shortAndLong, help: "Do not ask, except about losses, a deployer's settings and a colleague's deployment"
    )
    var yes = false
    @Option(help: ArgumentHelp("Continue the edit that was saved in this folder", valueName: "folder"))
    var resume: String?

    func run(_ engine: EngineClient) async throws {
        let first = try await KeptStack(try await stack.resolved(engine), engine)
        guard first.hasServices || first.exportNotes == nil else {
            throw CommandFailure("stack \(first.name) has no services")
        }
        for note in first.exportNotes ?? [] { Console.error("NOTE: " + note) }
        var edit = try SavedEdit(of: first, files, resuming: resume)
        let hint = "The edit is saved: `swarmctl stack edit \(first.name) --resume \(edit.folder)` continues it"
        if resume == nil, files.isEmpty, case let others = first.project.editablePaths.dropFirst(), !others.isEmpty {
            Console.error(
                "To edit its other files, add their names: " + others.map(first.project.name).joined(separator: " "))
        }
        while true {
            do {
                try edit.open()
                try await deploy(&edit, of: first.name, hint: hint, engine)
                return edit.remove()
            } catch {
                var failure = CommandFailure(ofDeployment: error)
                if LocalTerminal.isInput, !yes, !(error is Declined), !edit.isUntouched {
                    Console.error("\(failure.message)\n\(hint)")
                    if try Console.confirms("Edit again? [y/N] ") { continue }
                    throw ExitCode(failure.status.rawValue)
                }
                if resume == nil, edit.isUntouched { edit.remove() } else { failure.message += "\n" + hint }
                throw failure
            }
        }
    }

    private func deploy(_ edit: inout SavedEdit, of name: String, hint: String, _ engine: EngineClient) async throws {
        var stack = try await KeptStack(name, engine)
        try edit.apply(to: &stack.project)
        let waiting = try wait.value()
        let choice = try await registry.limited(to: stack, engine).choice
        var kept = try await KeptDeployment(stack, prunes: prune, engine) {
            ($0.wait, $0.registry, $0.overrides) = (waiting, choice, review.overrides)
        }
        HiddenValues.hide(kept.hidden)
        let found = try await kept.review(known: edit.versions)
        for line in stack.textDifference + found.lines { Console.line(line) }
        if found.preview.isRefused { throw CommandFailure("nothing was deployed, because it would be refused") }
        guard found.preview.hasChanges || !stack.textDifference.isEmpty else { return }
        let interruption = await CommandInterruption(farewell: {}, { hint })
        do {
            defer { interruption.end() }
            try found.preview.losses.confirm()
            kept = kept.accepting(found.preview.losses)
            try found.askQuestions()
            guard try yes || Console.confirms("Deploy? [y/N] ") else { throw Declined() }
        }
        // The files of a failed deployment may stay.
        try edit.note(version: stack.project.version)
        try await kept.deployment.runInterruptibly(adding: hint) { await kept.run() }
    }
}

/// Files in a private folder, below which each has its kept path.
private struct SavedEdit {
    private static let indexName = "/.edit"

    private struct Index: Codable {
        var stack: String
        var paths: [String]
        var versions: [String]
        /// The files when the edit began.
        var original: [String: Data]
    }

    let folder: String
    private var index: Index

    /// The versions of the stack's files that the user knows.
    var versions: [String] { index.versions }
    var isUntouched: Bool { index.paths.allSatisfy { (try? Data(bytes(of: $0))) == index.original[$0] } }

    init(of stack: KeptStack, _ names: [String], resuming saved: String?) throws {
        let project = stack.project
        if let saved {
            guard
                let known = try? JSONDecoder().decode(
                    Index.self, from: Data(contentsOf: URL(filePath: saved + Self.indexName))),
                known.stack == stack.name, names.isEmpty
            else {
                throw CommandFailure("--resume takes no files, and a folder with a saved edit of stack \(stack.name)")
            }
            (folder, index) = (saved, known)
            return
        }
        let all = project.editablePaths
        let paths = try names.map { name in
            guard let path = all.first(where: { project.name(of: $0) == name }) else {
                throw CommandFailure(
                    "\(name) is not one of the stack's files: \(all.map(project.name).joined(separator: ", "))")
            }
            return path
        }
        let opened = paths.isEmpty ? Array(all.prefix(1)) : paths
        let files = project.files.filter { opened.contains($0.key) }
        index = Index(stack: stack.name, paths: opened, versions: [], original: files.mapValues { Data($0) })
        var template = Array((FileManager.default.temporaryDirectory.path + "/swarmctl-edit-XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else {
            throw CommandFailure("cannot create a folder for the edit: \(Errno.current). Set TMPDIR to a writable one")
        }
        folder = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        _ = try KeptFolder(root: folder).write(files, around: "/", overwrites: false)
        try note(version: stack.version)
    }

    func open() throws {
        let variables = ProcessInfo.processInfo.environment
        let editor = ["VISUAL", "EDITOR"].compactMap { variables[$0] }.first { !$0.isEmpty } ?? "vi"
        let status = try Tool.passThrough(["sh", "-c", editor + " \"$@\"", "sh"] + index.paths.map(place))
        guard status == 0 else {
            throw CommandFailure(
                "nothing was deployed, because the editor \(editor) has exited with \(status): $EDITOR names another")
        }
    }

    func apply(to project: inout KeptProject) throws {
        for path in index.paths {
            let own = try bytes(of: path)
            // A file that the user has only looked at does not undo a colleague's change.
            if Data(own) == index.original[path], index.versions.count == 1 { continue }
            guard project.files.updateValue(own, forKey: path) != nil else {
                throw CommandFailure("the stack has been deployed without \(path) since this edit began: begin another")
            }
        }
    }

    mutating func note(version: String) throws {
        index.versions.append(version)
        try File.replace(folder + Self.indexName, with: Array(try JSONEncoder().encode(index)), isDurable: false)
    }

    func remove() { try? File.removeTree(folder) }

    private func place(_ path: String) -> String { folder + "/" + path.drop { $0 == "/" } }
    private func bytes(of path: String) throws -> [UInt8] { try ComposeOptions.file(place(path)).bytes }
}

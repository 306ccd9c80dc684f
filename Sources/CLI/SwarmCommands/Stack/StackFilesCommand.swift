import AccessSchema
import ArgumentParser
import CommandSupport
import Compose
import Operations
import StackClient
import SwarmClient

struct StackFilesCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "files", abstract: "Show or save the files that a stack was deployed with",
        discussion: """
            Prints the compose files and env files as they were written. Several files each get a line with their name.

            EXAMPLES
              swarmctl stack files shop
              swarmctl stack files shop --revision 3 --to shop-3
              swarmctl stack files shop --values >> .env
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var stack: StackArgument
    @Option(help: ArgumentHelp("A revision of `stack history` (default: the current one)", valueName: "number"))
    var revision: UInt64?
    @Option(help: ArgumentHelp("Write the files below this folder", valueName: "folder")) var to: String?
    @Flag(help: "With --to: overwrite files that have another content") var force = false
    @Flag(help: "Print the kept values of the shell and of .env instead") var values = false
    @Flag(help: "Delete the files that a removed stack has left") var rm: Bool = false

    func validate() throws {
        if rm, stack.name == nil || revision != nil || to != nil || values {
            throw ValidationError("--rm takes the name of a removed stack, and no other option")
        }
        if force, to == nil { throw ValidationError("--force needs --to") }
        if values, to != nil { throw ValidationError("--values and --to cannot be used together") }
        if to == "" { throw ValidationError("--to needs a folder") }
    }

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        if rm {
            try await engine.send("DELETE", ["stacks", name, "files"])
            return Console.line(name)
        }
        let view = try await engine.keptFiles(ofStack: name, revision: revision)
        guard let files = view.Files else {
            let reason = view.lack(inStack: name) + (revision.map { " (revision \($0))" } ?? "")
            throw CommandFailure("\(reason): `swarmctl stack export \(name)` writes a file from the running services")
        }
        if view.Outdated {
            Console.warning("\(view.lack(inStack: name)): these are the files of an earlier deployment")
        }
        let project = try KeptProject(files)
        if values { return Self.print(Array(project.environmentFile.utf8)) }
        guard let to else {
            for path in project.editablePaths + project.notes.encryptedFiles {
                let bytes = project.files[path] ?? []
                if project.files.count > 1 { Console.row("==> \(project.name(of: path)) <==") }
                Self.print(bytes + (project.files.count > 1 && bytes.last != 10 ? [10] : []))
            }
            return
        }
        for path in try KeptFolder(root: to).write(project.files, around: project.folder, overwrites: force) {
            Console.row(path)
        }
        if !project.environmentFile.isEmpty {
            Console.error("The files also use values of the shell or of .env, which --values prints")
        }
    }

    /// Another user's text must not control the terminal.
    private static func print(_ bytes: [UInt8]) {
        guard Console.isTerminal else { return Console.write(bytes: bytes) }
        let text = (FileText.decoded(bytes) ?? String(decoding: bytes, as: UTF8.self)).replacing("\r\n", with: "\n")
        Console.write(bytes: TerminalText.lines(text).utf8)
    }
}

import ArgumentParser
import AsyncHTTPClient
import ClusterModel
import CommandSupport
import ContainerCommands
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import Primitives
import StackClient
import SwarmClient

struct VolumeCopyCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp", abstract: "Copy files between this machine and a volume, a bound folder or a backup",
        discussion: """
            The volume may be on any node, and its stack may be stopped. End the source with /. to copy a folder's content \
            without the folder itself. Use - for standard input or output; a folder is then written as a tar archive.

            A copy from a backup into a volume keeps the replaced file or folder aside.

            EXAMPLES
              swarmctl volume cp dump.sql shop_import:/
              swarmctl volume cp shop_uploads:/2027 .
              swarmctl volume cp --backup latest shop_uploads:/logo.png .
              swarmctl volume cp --backup latest shop_uploads:/logo.png shop_uploads:/
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var backup: FileBackupOption
    @Flag(name: .shortAndLong, help: "Write into the files of a running database without asking") var force: Bool =
        false
    @Argument(help: "VOLUME:PATH, /FOLDER:/PATH, PATH or -") var source: String
    @Argument(help: "VOLUME:PATH, /FOLDER:/PATH, PATH or -") var destination: String

    func run(_ engine: EngineClient) async throws {
        let isFromBackup: Bool = backup.backup != nil
        switch (VolumePath(unlessLocal: source), VolumePath(unlessLocal: destination)) {
        case (let from?, nil): try await download(from, engine)
        case (nil, let to?) where !isFromBackup: try await upload(to: to, engine)
        case (let from?, let to?) where isFromBackup: try await restore(from, to: to, engine)
        case (_?, _?):
            throw CommandFailure(
                "cannot copy between two volumes: copy to this machine first. Write ./ before a local name with a colon"
            )
        case (nil, _?): throw CommandFailure("with --backup, the source must be VOLUME:PATH")
        case (nil, nil): throw CommandFailure("source or destination must be VOLUME:PATH")
        }
    }

    private func download(_ from: VolumePath, _ engine: EngineClient) async throws {
        let (files, path) = try await backup.open(from, engine)
        let download: FileDownload = try await files.download(path, asArchive: destination != "-")
        let isFolder: Bool = download.entry.Kind == .folder
        guard destination == "-" else {
            let bytes: Int64 = try await CopyPlan.extract(
                download.body, of: path, isFolder: isFolder, hasRootName: true, to: destination)
            return report(bytes, to: destination)
        }
        guard !isFolder || !Console.isTerminal else {
            throw CommandFailure("refusing to write a tar archive to the terminal: use a file or a pipe")
        }
        try await Download.write(download.body, to: nil)
    }

    private func upload(to: VolumePath, _ engine: EngineClient) async throws {
        var status = stat()
        let isStream: Bool = source == "-"
        guard isStream || stat(source, &status) == 0 else { throw LocalArchive.failure("read", source) }
        let isFolder: Bool = status.st_mode & S_IFMT == S_IFDIR
        let (files, path) = try await target(of: source, isFolder: isFolder, to, engine)
        let bytes: Int64? = status.st_mode & S_IFMT == S_IFREG ? Int64(status.st_size) : nil
        if isFolder {
            let archive = LocalArchive(
                path: URL(fileURLWithPath: source).resolvingSymlinksInPath().path, name: "upload")
            try await files.upload(archive: .stream(archive, length: .unknown), to: path)
        } else {
            let mode: UInt32? = bytes == nil ? nil : status.st_mode & 0o777
            try await files.upload(try Upload.body(of: source), bytes: bytes, to: path, mode: mode)
        }
        report(bytes, to: "\(to.name):\(path)")
    }

    private func restore(_ from: VolumePath, to: VolumePath, _ engine: EngineClient) async throws {
        let (saved, path) = try await backup.open(from, engine)
        guard !path.pathNames.isEmpty else {
            throw CommandFailure("name a file or folder: \(Remedy.restoreVolume(from.name)) brings all of them back")
        }
        // The same path means the folder itself, although a copy would go into an existing one.
        let isInPlace: Bool = to.path?.pathNames == path.pathNames
        let (files, target) =
            isInPlace
            ? (try await writable(to, engine).files, path.plainPath)
            : try await target(
                of: path, isFolder: try await saved.list(path, limit: 1).Entry.Kind == .folder, to, engine)
        let result: Docker.FileUploaded = try await files.restore(path, from: saved, as: target)
        Console.line("Restored \(to.name):\(target)")
        guard let kept = result.KeptAs else { return }
        Console.line("The replaced one is kept as \(to.name):\((target + "/../" + kept).plainPath)")
    }

    /// The copy's own path, by the rules of `cp`. For a file, a missing destination with a final slash is created.
    private func target(
        of source: String, isFolder: Bool, _ to: VolumePath, _ engine: EngineClient
    ) async throws -> (files: StoredFiles, path: String) {
        let (files, path) = try await writable(to, engine)
        var existing: CopyPlan.Existing = .nothing
        do {
            existing = try await files.list(path, limit: 1).Entry.Kind == .folder ? .folder : .file
        } catch let failure as CommandFailure where failure.httpStatus == 404 && !path.pathNames.isEmpty {
            // The copy gets this name.
        }
        let meansFolder: Bool = !isFolder && path.hasSuffix("/")
        guard !meansFolder || existing != .file else {
            throw CommandFailure("\(to.name):\(path.plainPath) is a file: to replace it, omit the final slash")
        }
        guard source != "-" || existing != .folder && !meansFolder else {
            throw CommandFailure("\(to.name):\(path) means a folder: give standard input a file's name")
        }
        if meansFolder, existing == .nothing {
            try await files.makeFolders(path)
            existing = .folder
        }
        let plan = try CopyPlan(source: source, isFolder: isFolder, destination: path, existing: existing)
        // A source such as `..` has no name of its own.
        return (files, (plan.folder + "/" + (plan.name == ".." ? "" : plan.name)).plainPath)
    }

    private func writable(_ to: VolumePath, _ engine: EngineClient) async throws -> (
        files: StoredFiles, path: String
    ) {
        let store: Docker.FileStore = try await to.store(engine)
        if let refusal = store.WriteRefusal { throw CommandFailure("cannot write to \(store.Name): \(refusal)") }
        if !store.Databases.isEmpty, !force {
            let danger: String =
                "\(store.Name) has the files of a running database, \(store.Databases.joined(separator: ", ")), which "
                + "a write can damage"
            guard isatty(STDIN_FILENO) == 1, source != "-" else {
                throw CommandFailure("\(danger): stop the database first, or add --force")
            }
            guard try Console.confirms("\(danger). Write anyway? [y/N] ") else {
                throw CommandFailure("nothing was written")
            }
        }
        return (StoredFiles(engine, name: store.Name, node: store.NodeID), to.path ?? store.Root)
    }

    private func report(_ bytes: Int64?, to target: String) {
        guard Console.isTerminal else { return }
        Console.error("Successfully copied \(bytes.map { Humanize.size($0) + " " } ?? "")to \(target)")
    }
}

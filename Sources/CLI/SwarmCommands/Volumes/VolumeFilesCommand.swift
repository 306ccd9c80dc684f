import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct VolumeFilesCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "files", abstract: "List the files of a volume or a bound folder, on any node",
        discussion: """
            The stack may be stopped. Write NODE/VOLUME if several nodes have a volume of that name.

            EXAMPLES
              swarmctl volume files shop_uploads:/2027
              swarmctl volume files /srv/shop/config:/
              swarmctl volume files --backup yesterday shop_uploads
            """)

    /// The largest page that a node gives.
    private static let pageEntries: Int = 10_000

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var backup: FileBackupOption
    @Argument(help: "VOLUME[:PATH], or a bound folder: /FOLDER[:PATH]") var path: String

    func run(_ engine: EngineClient) async throws {
        let (files, path) = try await backup.open(VolumePath(path), engine)
        var page: Docker.FileList = try await files.list(path, limit: Self.pageEntries)
        var entries: [Docker.FileEntry] = page.Entry.Kind == .folder ? page.Entries : [page.Entry]
        while let next = page.Next {
            page = try await files.list(path, after: next, limit: Self.pageEntries)
            entries += page.Entries
        }
        try Listing(
            columns: [
                ("MODE", "Mode"), ("OWNER", "Owner"), ("SIZE", "Size"), ("MODIFIED", "Modified"), ("NAME", "Shown"),
            ],
            rows: entries.map(Self.row), key: "Name", whole: "Shown"
        ).print(output)
    }

    private static func row(_ entry: Docker.FileEntry) -> [String: String] {
        let name: String = TerminalText.line(entry.Name)
        let ending: String =
            switch entry.Kind {
            case .folder: "/"
            case .link: entry.LinkTarget.map { " -> " + TerminalText.line($0) } ?? " (link)"
            case .file, .other: ""
            }
        return [
            "Name": name, "Shown": name + ending, "Kind": entry.Kind.rawValue, "Mode": String(entry.Mode, radix: 8),
            "Owner": "\(entry.UID):\(entry.GID)", "Size": entry.Kind == .file ? Humanize.size(entry.Size) : "",
            "Bytes": String(entry.Size), "Modified": entry.Modified.prefix(19) + "Z",
        ]
    }
}

/// Chooses between a volume's present files and those of a backup.
struct FileBackupOption: ParsableArguments {
    @Option(help: "Read from a backup: latest, a time such as yesterday or '2026-03-01 14:00', or an ID")
    var backup: String?

    /// - Returns: also the reference's path, or else the top folder that the user may open.
    func open(_ reference: VolumePath, _ engine: EngineClient) async throws -> (files: StoredFiles, path: String) {
        guard let backup else {
            let store: Docker.FileStore = try await reference.store(engine)
            return (StoredFiles(engine, name: store.Name, node: store.NodeID), reference.path ?? store.Root)
        }
        let found: Docker.VolumeBackup = try await reference.backup(at: try Self.moment(backup), engine)
        let time: String = LocalTime.text(found.Time, now: LocalTime.now)
        Console.error("Reading the backup \(found.ID.prefix(BackupMoment.idCharacters)) of \(time), from \(found.Node)")
        return (StoredFiles(engine, name: reference.name, backup: found.ID), reference.path ?? "/")
    }

    private static func moment(_ text: String) throws -> BackupMoment? {
        if BackupMoment.isNewest(text) { return nil }
        return try BackupMoment(text, option: "--backup", now: LocalTime.now, offset: BackupText.offset(at:))
    }
}

import ArgumentParser
package import AsyncHTTPClient
import CommandSupport
import DockerSchema
import Glibc
import NIOCore
import Operations
import SwarmClient

struct DiffCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff", abstract: "List changes to the files of a container's image",
        discussion: """
            A means added, C changed, D deleted.

            EXAMPLE: swarmctl diff web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Option(help: "Output format: json or a Go template, with .Type and .Path") var format: String?

    func run(_ engine: EngineClient) async throws {
        let changes = try await engine.reading(container: container) {
            try await engine.get($0.path("changes"), as: [Docker.FileChange]?.self) ?? []
        }
        let rows = changes.map { change in
            [
                "Type": ["C", "A", "D"].indices.contains(change.Kind) ? ["C", "A", "D"][change.Kind] : "?",
                "Path": change.Path,
            ]
        }
        guard let format else {
            for row in rows { Console.row("\(row["Type"] ?? "") \(row["Path"] ?? "")") }
            return
        }
        var output = try OutputOptions.parse([])
        output.format = format
        try Listing(columns: [("CHANGE TYPE", "Type"), ("PATH", "Path")], rows: rows, key: "Path").print(output)
    }
}

struct CommitCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "commit", abstract: "Create an image from a container's changes",
        discussion: "EXAMPLE: swarmctl commit -c 'CMD [\"serve\"]' web web:patched")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Argument(help: "Name of the new image: NAME[:TAG]") var image: String?
    @Option(name: .shortAndLong, help: "Author, such as \"Ann <ann@example.com>\"") var author: String?
    @Option(
        name: .shortAndLong, help: "Apply a Dockerfile instruction to the image, such as 'CMD [\"serve\"]'; repeatable")
    var change: [String] = []
    @Option(name: .shortAndLong, help: "Commit message") var message: String?
    @Flag(name: [.customShort("p"), .long], inversion: .prefixedNo, help: "Pause the container during the commit")
    var pause = true

    func run(_ engine: EngineClient) async throws {
        var query = [("container", container.text), ("pause", pause ? "1" : "0")]
        if let image {
            let (repository, tag) = ImageText.split(image)
            query += [("repo", repository)] + (tag == "<none>" ? [] : [("tag", tag)])
        }
        if let author { query.append(("author", author)) }
        if let message { query.append(("comment", message)) }
        query += change.map { ("changes", $0) }
        let created = try await engine.post(["commit"], query, Docker.Empty(), as: Docker.Committed.self)
        Console.line(created.Id)
    }
}

struct ExportCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Export a container's filesystem as a tar archive",
        discussion: "EXAMPLE: swarmctl export web | gzip > web.tar.gz")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Option(name: .shortAndLong, help: "Write to this file instead of standard output") var output: String?

    func run(_ engine: EngineClient) async throws {
        guard output != nil || !Console.isTerminal else {
            throw CommandFailure("refusing to write a tar archive to the terminal: use -o FILE or a pipe")
        }
        let body = try await engine.reading(container: container) { try await engine.stream("GET", $0.path("export")) }
        try await Download.write(body, to: output)
    }
}

/// Writes a response body to a file.
package enum Download {
    /// - Parameter path: nil for standard output. A file is replaced atomically; a device or pipe is written in place.
    /// - Throws: ``OutputWriter/Unread`` if the reader closed the pipe and `exitsWhenUnread` is false.
    package static func write(
        _ body: HTTPClientResponse.Body, to path: String?, exitsWhenUnread: Bool = true
    ) async throws {
        let isFile = path.map(isReplaceable) ?? false
        let target = path.map { isFile ? $0 + ".part" : $0 }
        let descriptor = target.map { open($0, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600) } ?? STDOUT_FILENO
        guard descriptor != -1 else {
            throw CommandFailure("cannot create \(target ?? ""): \(String(cString: strerror(errno)))")
        }
        defer { if target != nil { close(descriptor) } }
        do {
            let writer = OutputWriter(descriptor, exitsWhenUnread: exitsWhenUnread)
            for try await piece in body { try await writer.write(piece) }
            guard isFile, let target, let path else { return }
            guard rename(target, path) == 0 else {
                throw CommandFailure("cannot create \(path): \(String(cString: strerror(errno)))")
            }
        } catch {
            if isFile, let target { unlink(target) }
            if error is OutputWriter.Unread { throw error }
            throw error as? CommandFailure ?? brokenOff("the archive", error)
        }
    }

    /// HTTP carries no reason for a response that ends early.
    static func brokenOff(_ subject: String, _ error: any Error) -> CommandFailure {
        CommandFailure(
            "\(subject) is incomplete: the connection to the daemon was lost (\(error)). Either a daemon has stopped, or a "
                + "file was truncated meanwhile or is unreadable, which swarmd's log on its node says. Try again")
    }

    private static func isReplaceable(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG
    }
}

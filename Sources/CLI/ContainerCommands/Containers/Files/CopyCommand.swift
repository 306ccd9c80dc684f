import ArgumentParser
import AsyncHTTPClient
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import NIOHTTP1
import Operations
import Primitives
import StackClient
import SwarmClient

struct CopyCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp", abstract: "Copy files between a container and this machine",
        discussion: """
            End the source with /. to copy a folder's content without the folder itself. Use - to read or write a tar archive on \
            standard input or output. On a manager, CONTAINER may be a task (web.2), or a service with a single task.

            EXAMPLES
              swarmctl cp web:/etc/nginx/nginx.conf .
              swarmctl cp site/. web:/srv
              swarmctl cp web:/var/log - | tar -t
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Keep user and group IDs when copying to a container") var archive = false
    @Flag(name: [.customShort("L"), .long], help: "Follow a symbolic link in the source path") var followLink = false
    @Flag(name: .shortAndLong, help: "Print nothing on success") var quiet = false
    @Argument(help: "CONTAINER:PATH, PATH or -") var source: String
    @Argument(help: "CONTAINER:PATH, PATH or -") var destination: String

    var commandScope: CommandScope {
        switch (CopyEndpoint(source), CopyEndpoint(destination)) {
        case (.container(let name, _), _), (_, .container(let name, _)): .container(name)
        default: .node
        }
    }

    func run(_ engine: EngineClient) async throws {
        let from = CopyEndpoint(source)
        let to = try await resolved(destination, engine)
        switch (from, to) {
        case (.container(let name, let path), .here(let target)):
            let name = try await engine.orContainerName(name) { try await engine.resolved($0) }
            try await copyOut(ContainerArchiveClient(engine: engine, name: name), path, to: target)
        case (.container(let name, let path), .stream):
            guard !Console.isTerminal else {
                throw CommandFailure("refusing to write a tar archive to the terminal: use a file or a pipe")
            }
            let name = try await engine.orContainerName(name) { try await engine.resolved($0) }
            let answer = try await ContainerArchiveClient(engine: engine, name: name).archive(of: path)
            try await Download.write(answer.body, to: nil)
        case (.here(let path), .container(let name, let target)):
            try await copyIn(path, to: ContainerArchiveClient(engine: engine, name: name), target)
        case (.stream, .container(let name, let target)):
            let files = ContainerArchiveClient(engine: engine, name: name)
            let place = try await files.destination(target)
            guard place.status?.isFolder == true else {
                throw CommandFailure("cannot unpack an archive to \(name.text):\(target): it is not a folder")
            }
            let end = ArchiveEnd()
            try await files.unpack(try Upload.body(of: "-", observer: end.add), to: place.path, keepsUser: archive)
            if end.isMissing {
                Console.error(
                    "WARNING: the archive has no end marker: if it was cut off, its last files were not copied")
            }
        case (.container, .container):
            throw CommandFailure("cannot copy between two containers: copy to this machine first")
        default: throw CommandFailure("source or destination must be CONTAINER:PATH")
        }
    }

    private func resolved(_ argument: String, _ engine: EngineClient) async throws -> CopyEndpoint {
        let endpoint = CopyEndpoint(argument)
        guard case .container(let name, let path) = endpoint else { return endpoint }
        let container = try await engine.containerOrOnlyTask(name)
        return .container(container, path)
    }

    private func copyOut(_ files: ContainerArchiveClient, _ path: String, to target: String) async throws {
        var path = path
        let asked = path
        if followLink, let status = try await files.status(of: path), status.isLink { path = status.linkTarget }
        let answer = try await files.archive(of: path)
        let status = try files.status(in: answer, of: path)
        let bytes: Int64 = try await CopyPlan.extract(
            answer.body, of: asked, isFolder: status.isFolder, hasRootName: ![".", "/"].contains(status.name),
            to: target)
        report(bytes, to: target)
    }

    private func copyIn(_ path: String, to files: ContainerArchiveClient, _ target: String) async throws {
        var status = stat()
        guard (followLink ? stat(path, &status) : lstat(path, &status)) == 0 else {
            throw LocalArchive.failure("read", path)
        }
        let isFolder = status.st_mode & S_IFMT == S_IFDIR
        let place = try await files.destination(target)
        let plan = try CopyPlan(
            source: path, isFolder: isFolder, destination: place.path,
            existing: place.status.map { $0.isFolder ? .folder : .file } ?? .nothing)
        let source = followLink ? URL(fileURLWithPath: path).resolvingSymlinksInPath().path : path
        let archived = LocalArchive(path: source, name: plan.name)
        try await files.unpack(.stream(archived, length: .unknown), to: plan.folder, keepsUser: archive)
        report(isFolder ? nil : Int64(status.st_size), to: "\(files.name.text):\(target)")
    }

    private func report(_ bytes: Int64?, to target: String) {
        guard !quiet, Console.isTerminal else { return }
        Console.error("Successfully copied \(bytes.map { Humanize.size($0) + " " } ?? "")to \(target)")
    }
}

/// The files of a container, as the daemon reads and writes them.
struct ContainerArchiveClient {
    var engine: EngineClient
    var name: ContainerName

    private static let statusHeader = "X-Docker-Container-Path-Stat"

    /// Returns nil if the path does not exist.
    func status(of path: String) async throws -> Docker.PathStatus? {
        do {
            return try status(in: try await engine.answer("HEAD", name.path("archive"), [("path", path)]), of: path)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // A HEAD response has no body, so query the container to tell whether it or the path is missing.
            _ = try await engine.container(name)
            return nil
        }
    }

    /// Follows a symbolic link, and returns the resulting path and its status.
    func destination(_ path: String) async throws -> (path: String, status: Docker.PathStatus?) {
        guard let status = try await status(of: path) else { return (path, nil) }
        guard status.isLink else { return (path, status) }
        let target = try await self.status(of: status.linkTarget)
        return (status.linkTarget, target)
    }

    func archive(of path: String) async throws -> HTTPClientResponse {
        try await engine.answer("GET", name.path("archive"), [("path", path)])
    }

    func unpack(_ archive: HTTPClientRequest.Body, to path: String, keepsUser: Bool) async throws {
        let query = [("path", path), ("noOverwriteDirNonDir", "true")] + (keepsUser ? [("copyUIDGID", "true")] : [])
        _ = try await engine.answer(
            "PUT", name.path("archive"), query, headers: [("Content-Type", "application/x-tar")], body: archive)
    }

    /// Decodes the path's status from the response header.
    func status(in answer: HTTPClientResponse, of path: String) throws -> Docker.PathStatus {
        let text = answer.headers.first(name: ContainerArchiveClient.statusHeader)
        guard let bytes = text.flatMap(DockerJSON.bytes(base64:)) else {
            throw CommandFailure("the daemon's answer about \(name.text):\(path) is incomplete")
        }
        do {
            return try DockerJSON.decode(Docker.PathStatus.self, answer: bytes)
        } catch {
            throw CommandFailure("the daemon's answer about \(name.text):\(path) cannot be read: \(error.message)")
        }
    }
}

extension Docker.PathStatus {
    /// The file type bits of Go's `FileMode`.
    var isFolder: Bool { mode & 1 << 31 != 0 }
    var isLink: Bool { mode & 1 << 27 != 0 }
}

import AsyncHTTPClient
import CommandSupport
import DockerSchema
import FoundationEssentials
import LinuxSystem
import Operations
import SwarmClient

/// `--output`: an additional destination for a build's result.
struct BuildOutput: Hashable {
    enum Kind: Hashable {
        /// The image's files in a directory.
        case local
        /// The image's files as a tar archive.
        case tar
        /// An archive that `load` reads.
        case archive
        /// The node's image store, which always receives the image.
        case image
    }

    var kind: Kind
    /// Nil is standard output.
    var destination: String?
    var names: [String] = []
    var pushes = false

    var isFiles: Bool { kind == .local || kind == .tar }
    /// If true, nothing else may be written to standard output.
    var takesStandardOutput: Bool { destination == nil && (kind == .tar || kind == .archive) }

    init(_ text: String) throws {
        // Docker's short forms: a directory, or `-` for a tar archive on standard output.
        if !text.contains("=") {
            kind = text == "-" ? .tar : .local
            destination = text == "-" ? nil : text
            return
        }
        var fields = Dictionary(try FlagValue.fields(text)) { $1 }
        let type = fields.removeValue(forKey: "type") ?? ""
        let path = fields.removeValue(forKey: "dest")
        destination = path == "-" ? nil : path
        names = fields.removeValue(forKey: "name").map { $0.split(separator: ",").map(String.init) } ?? []
        pushes = fields.removeValue(forKey: "push").map { $0 == "true" || $0.isEmpty } ?? (type == "registry")
        switch type {
        case "local": kind = .local
        case "tar": kind = .tar
        case "docker" where path == nil: kind = .image
        case "docker", "oci": kind = .archive
        case "image", "registry": kind = .image
        default: throw CommandFailure("--output \(text): type must be one of local, tar, docker, oci, image, registry")
        }
        if let key = fields.keys.min() { throw CommandFailure("--output \(text): \(key) is not supported") }
        if kind == .local, destination == nil { throw CommandFailure("--output \(text): dest=FOLDER is missing") }
        if kind == .archive || kind == .tar, destination == nil, Console.isTerminal {
            throw CommandFailure(
                "--output \(text): refusing to write a tar archive to the terminal: add dest=FILE or use a pipe")
        }
    }

    func write(_ id: String, _ names: [String], _ engine: EngineClient) async throws {
        switch kind {
        case .image: break
        case .archive:
            let wanted = names.isEmpty ? [id] : names
            try await Download.write(
                try await engine.stream("GET", ["images", "get"], wanted.map { ("names", $0) }), to: destination)
        case .local, .tar: try await withFiles(of: id, engine) { try await write($0) }
        }
    }

    private func write(_ body: HTTPClientResponse.Body) async throws {
        guard kind == .local, let destination else {
            return try await Download.write(body, to: destination, exitsWhenUnread: false)
        }
        do {
            try File.createFolders(destination, mode: 0o777)
        } catch { throw CommandFailure("cannot create \(destination): \(error)") }
        var extraction = try TreeExtraction(folder: destination, name: "", hasRootName: false)
        for try await piece in body { try extraction.add(piece) }
        try extraction.finish()
        guard extraction.isComplete else {
            throw CommandFailure("the connection to the daemon was lost: some files are missing in \(destination)")
        }
    }

    /// Exports an image's files through a container that is never started.
    private func withFiles(
        of id: String, _ engine: EngineClient, _ body: (HTTPClientResponse.Body) async throws -> Void
    ) async throws {
        var definition = Docker.ContainerCreate(config: Docker.ContainerConfig())
        definition.config.Image = id
        definition.config.Cmd = Docker.Words(["/"])
        definition.config.NetworkDisabled = true
        let container = try await TemporaryContainer(definition, engine)
        do {
            try await body(try await engine.stream("GET", container.path + ["export"]))
        } catch {
            _ = try? await container.remove()
            // The reader closed the pipe (`| head`).
            if error is OutputWriter.Unread { return }
            throw error
        }
        try await container.remove()
    }
}

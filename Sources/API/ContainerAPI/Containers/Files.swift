import DockerSchema
package import EngineCore
import EnginePorts
import Glibc
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import Primitives

/// Routes for containers' files: archive upload and download, diff against the image, export and commit.
package enum ContainerFileRoute: SubjectRoute {
    case status(String), read(String), write(String)
    case changes(String), changedBinds(String), export(String), commit

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        if method == .post, path == ["commit"] {
            self = .commit
            return
        }
        guard path.count == 3, path[0] == "containers" else { return nil }
        switch (method, path[2]) {
        case (.head, "archive"): self = .status(path[1])
        case (.get, "archive"): self = .read(path[1])
        case (.put, "archive"): self = .write(path[1])
        case (.get, "changes"): self = .changes(path[1])
        case (.get, "binds"): self = .changedBinds(path[1])
        case (.get, "export"): self = .export(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ContainerAPI) async throws -> Response {
        let files = api.files
        switch self {
        case .status(let name):
            let status = try await files.status(of: try Self.path(exchange), in: name)
            return Response(status: .ok, headers: try Self.headers(status))
        case .read(let name):
            let (status, archive) = try await files.read(try Self.path(exchange), in: name)
            return Reply.archive(archive, to: exchange, try Self.headers(status))
        case .write(let name): return try await Self.write(exchange, to: name, files)
        case .changes(let name):
            let hasSizes: Bool = exchange.query.flag("size")
            return try Reply.json(
                try await files.changes(in: name).map {
                    Docker.FileChange(Path: $0.path, Kind: $0.kind.rawValue, Size: hasSizes ? $0.writtenBytes : nil)
                })
        case .changedBinds(let name): return try Reply.json(try await files.changedBinds(of: name))
        case .export(let name): return Reply.archive(try await files.export(name), to: exchange)
        case .commit: return try await Self.commit(exchange, files, api.remote)
        }
    }

    private static func write(
        _ exchange: Exchange, to name: String, _ files: any ContainerFilePort
    ) async throws -> Response {
        let path = try path(exchange)
        let options = UnpackOptions(
            keepsFolders: exchange.query.flag("noOverwriteDirNonDir"),
            usesContainersUser: exchange.query.flag("copyUIDGID"))
        let body = exchange.request.body
        guard exchange.request.headers[.connection]?.lowercased() == "close" else {
            try await files.write(body, to: path, in: name, options)
            return Reply.empty()
        }
        let upload = WholeUpload(body)
        do {
            try await files.write(upload.body, to: path, in: name, options)
        } catch { return upload.response(to: error) }
        await upload.drain()
        return Reply.empty()
    }

    private static func path(_ exchange: Exchange) throws(Failure) -> String {
        guard let path = exchange.query["path"] else { throw Failure(.invalidArgument, "path is missing") }
        return path
    }

    private static func headers(_ status: ContainerFileStatus) throws -> HTTPFields {
        var headers = HTTPFields()
        if let name = HTTPField.Name("X-Docker-Container-Path-Stat") {
            headers[name] = DockerJSON.base64(try DockerJSON.encode(Docker.PathStatus(status)))
        }
        return headers
    }

    private static func commit(
        _ exchange: Exchange, _ files: any ContainerFilePort, _ remote: (any RemoteContainerPort)?
    ) async throws -> Response {
        let query = exchange.query
        guard let container = query["container"] else { throw Failure(.invalidArgument, "container is missing") }
        let body = try await exchange.wholeBody()
        // Clients without a configuration send nothing, or `null`.
        let definition =
            body.readableBytes == 0
            ? nil : try DockerJSON.decode(Docker.ContainerConfig?.self, from: body.readableBytesView)
        let request = CommitRequest(
            reference: query["repo"].map { ImageTransfer.reference($0, tag: query["tag"]) } ?? "",
            comment: query["comment"] ?? "", author: query["author"] ?? "",
            pauses: query.flag("pause", default: true),
            // A parameter may hold several lines, because some clients send all changes in one string.
            changes: query.all("changes").flatMap { $0.split(separator: "\n").map(String.init) },
            definition: definition)
        do {
            return try Reply.json(Docker.Committed(Id: try await files.commit(container, request)), status: .created)
        } catch let failure as Failure where failure.code == .notFound {
            guard let place = await remote?.place(of: container) else { throw failure }
            throw Failure(
                .failedPrecondition,
                "\(container) runs on node \(place.node): commit it there, as container "
                    + "\((place.containerID ?? container).prefix(12))")
        }
    }
}

extension Docker.PathStatus {
    init(_ status: ContainerFileStatus) {
        self.init(
            name: status.name, size: status.sizeBytes, mode: Self.goMode(status.mode), mtime: status.modified.rfc3339,
            linkTarget: status.linkTarget)
    }

    /// Converts to Go's io/fs.FileMode: the usual permission bits, one bit per file type, and Go's own bits for setuid,
    /// setgid and sticky.
    static func goMode(_ mode: UInt32) -> UInt32 {
        let kind: UInt32 =
            switch mode & S_IFMT {
            case S_IFDIR: 1 << 31
            case S_IFLNK: 1 << 27
            case S_IFBLK: 1 << 26
            case S_IFCHR: 1 << 26 | 1 << 21
            case S_IFIFO: 1 << 25
            case S_IFSOCK: 1 << 24
            default: 0
            }
        let special: [(UInt32, UInt32)] = [(S_ISUID, 1 << 23), (S_ISGID, 1 << 22), (S_ISVTX, 1 << 20)]
        return special.reduce(kind | mode & 0o777) { $0 | (mode & $1.0 != 0 ? $1.1 : 0) }
    }
}

package import AsyncHTTPClient
package import DockerSchema
import NIOCore
import NIOHTTP1
import Primitives
package import SwarmClient

extension EngineClient {
    /// The stack's volumes and bound folders on all nodes.
    package func fileStores(ofStack stack: String) async throws -> [Docker.FileStore] {
        try await get(["swarm", "files"], [("stack", stack)])
    }

    /// The volumes or bound folders of this name that the caller may open.
    ///
    /// - Parameter node: a node's name or ID.
    package func fileStores(named name: String, on node: String?) async throws -> [Docker.FileStore] {
        try await get(["swarm", "files"], [("name", name)] + (node.map { [("node", $0)] } ?? []))
    }

    /// The backups of a volume or a bound folder that the caller may open, oldest first.
    package func fileBackups(of name: String) async throws -> Docker.VolumeBackupList {
        try await get(["swarm", "files", "backups"], [("name", name)])
    }
}

package struct FileDownload: Sendable {
    /// A folder comes as a tar archive, whose top folder has the entry's name.
    package var entry: Docker.FileEntry
    /// Throws if the transfer is cut.
    package var body: HTTPClientResponse.Body
}

/// The files of a volume or a bound folder on one node, or those of one of its backups. Paths begin at its top.
package struct StoredFiles: Sendable {
    private enum Source: Sendable {
        case node(String)
        case backup(String)
    }

    private let engine: EngineClient
    private let name: String
    private let source: Source

    /// - Parameters:
    ///   - name: a volume's name, or a bound folder's path.
    ///   - node: the node's ID.
    package init(_ engine: EngineClient, name: String, node: String) {
        self.engine = engine
        self.name = name
        source = .node(node)
    }

    /// - Parameter backup: the backup's whole ID.
    package init(_ engine: EngineClient, name: String, backup: String) {
        self.engine = engine
        self.name = name
        source = .backup(backup)
    }

    // MARK: Reading

    /// - Parameter after: the `Next` of the page before.
    package func list(_ path: String, after: String? = nil, limit: Int? = nil) async throws -> Docker.FileList {
        var query: [(String, String)] = query(path)
        if let after { query.append(("after", after)) }
        if let limit { query.append(("limit", String(limit))) }
        guard case .node = source else { return try await engine.get(["swarm", "files", "list"], query) }
        return try await engine.get(try nodeRoute(), query)
    }

    /// - Parameter asArchive: a single file comes as a tar archive too.
    package func download(_ path: String, asArchive: Bool = false) async throws -> FileDownload {
        var route: [String] = ["swarm", "files", "content"]
        if case .node = source { route = try nodeRoute("content") }
        let answer = try await engine.answer("GET", route, query(path) + (asArchive ? [("archive", "1")] : []))
        guard let bytes = answer.headers.first(name: Docker.fileEntryHeader).flatMap(DockerJSON.bytes(base64:)),
            let entry = try? DockerJSON.decode(Docker.FileEntry.self, answer: bytes)
        else { throw CommandFailure("the daemon's answer about \(name):\(path) is incomplete") }
        return FileDownload(entry: entry, body: answer.body)
    }

    // MARK: Writing

    /// Throws what the upload would throw before it reads its body.
    package func checkUpload(to path: String, bytes: Int64?, replacing: FileReplacement = .any) async throws {
        try await checkUpload(to: path, FileUploadOptions(replacing, bytes: bytes))
    }

    /// Writes one file, whose folder must exist.
    ///
    /// - Parameter mode: the permissions of a new file.
    @discardableResult
    package func upload(
        _ body: HTTPClientRequest.Body, bytes: Int64?, to path: String, mode: UInt32? = nil,
        replacing: FileReplacement = .any
    ) async throws -> Docker.FileUploaded {
        var options = FileUploadOptions(replacing, bytes: bytes)
        options.mode = mode
        try await checkUpload(to: path, options)
        return try await send(body, to: path, options)
    }

    /// Writes the only file or folder of a tar archive to the path. An existing folder is merged.
    package func upload(archive: HTTPClientRequest.Body, to path: String) async throws {
        var options = FileUploadOptions()
        options.isArchive = true
        try await checkUpload(to: path, options)
        _ = try await send(archive, to: path, options)
    }

    /// Brings a file or folder back from a backup, and keeps aside what it replaces.
    ///
    /// - Parameter target: nil for the same path.
    package func restore(
        _ path: String, from backup: StoredFiles, as target: String? = nil
    ) async throws -> Docker.FileUploaded {
        var options = FileUploadOptions(.aside, bytes: nil)
        options.isArchive = true
        try await checkUpload(to: target ?? path, options)
        let download: FileDownload = try await backup.download(path, asArchive: true)
        return try await send(.stream(download.body, length: .unknown), to: target ?? path, options)
    }

    package func rename(_ path: String, to newPath: String) async throws {
        try await engine.send("POST", try nodeRoute("rename"), query(path) + [("to", newPath)])
    }

    /// Removes a folder with all its content.
    package func remove(_ path: String) async throws { try await engine.send("DELETE", try nodeRoute(), query(path)) }

    package func makeFolder(_ path: String) async throws {
        try await engine.send("POST", try nodeRoute("folder"), query(path))
    }

    /// Also creates the missing folders above. It tries the deepest first, because the caller may have only a subpath.
    package func makeFolders(_ path: String) async throws {
        do {
            try await makeFolder(path)
        } catch let failure as CommandFailure where failure.httpStatus == 404 && path.pathNames.count > 1 {
            try await makeFolders("/" + path.pathNames.dropLast().joined(separator: "/"))
            try await makeFolder(path)
        }
    }

    // MARK: Requests

    /// A forwarding manager delivers a refusal only after the whole body, so each upload is tried without one first.
    private func checkUpload(to path: String, _ options: FileUploadOptions) async throws {
        try await engine.send("PUT", try nodeRoute("content"), query(path) + options.query + [("dry-run", "1")])
    }

    private func send(
        _ body: HTTPClientRequest.Body, to path: String, _ options: FileUploadOptions
    ) async throws -> Docker.FileUploaded {
        let answer = try await engine.answer("PUT", try nodeRoute("content"), query(path) + options.query, body: body)
        return try await engine.decoded(answer, as: Docker.FileUploaded.self)
    }

    private func nodeRoute(_ action: String...) throws -> [String] {
        guard case .node(let node) = source else { throw CommandFailure("a backup cannot be changed") }
        guard !node.isEmpty else { throw CommandFailure("no node is known to have \(name)") }
        return ["nodes", node, "files"] + action
    }

    private func query(_ path: String) -> [(String, String)] {
        let query: [(String, String)] = [("name", name), ("path", path)]
        guard case .backup(let id) = source else { return query }
        return query + [("backup", id)]
    }
}

extension FileUploadOptions {
    fileprivate init(_ replacement: FileReplacement, bytes: Int64?) {
        self.init()
        self.replacement = replacement
        self.bytes = bytes
    }

    fileprivate var query: [(String, String)] {
        var query: [(String, String)] = isArchive ? [("archive", "1")] : []
        switch replacement {
        case .any: break
        case .nothing: query.append(("replace", "nothing"))
        case .aside: query.append(("replace", "aside"))
        case .version(let version): query.append(("version", version))
        }
        if let mode { query.append(("mode", String(mode, radix: 8))) }
        if let bytes { query.append(("size", String(bytes))) }
        return query
    }
}

import AsyncHTTPClient
import DockerSchema
import NIOCore
import Operations
import Primitives
import SwarmClient

/// The requests of a stack's tab Files, below `/files`. All their values are in the query. The nodes check the rights.
enum DashboardFiles: Hashable {
    case stores(stack: String)
    case backups(store: String)
    case list(Place, after: String?)
    case text(Place)
    case check(Place, Condition, bytes: Int64?)
    case rename(Place, to: String)
    case remove(Place)
    case makeFolder(Place)
    case restore(Place, backup: String)

    /// The requests that need more of the server than a seat.
    enum Transfer: Hashable {
        case upload(Place, Condition, DashboardUpload)
        case issueTicket(Place)
        case download(ticket: String)
    }

    /// A path in a volume or a bound folder.
    struct Place: Hashable {
        enum Source: Hashable {
            case node(String)
            case backup(String)
        }

        var store: String
        var source: Source
        var path: String

        init?(_ query: DashboardQuery) {
            guard let store = query["store"], let path = query["path"],
                let source = query["node"].map(Source.node) ?? query["backup"].map(Source.backup)
            else { return nil }
            self.store = store
            self.source = source
            self.path = path
        }

        func files(_ engine: EngineClient) -> StoredFiles {
            switch source {
            case .node(let id): StoredFiles(engine, name: store, node: id)
            case .backup(let id): StoredFiles(engine, name: store, backup: id)
            }
        }
    }

    /// The file that a write may replace. Without a parameter, it replaces none.
    struct Condition: Hashable {
        private var version: String?
        private var replacesAny: Bool

        init(_ query: DashboardQuery) {
            version = query["version"]
            replacesAny = query["replace"] != nil
        }

        var replacement: FileReplacement { version.map { .version($0) } ?? (replacesAny ? .any : .nothing) }
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery) {
        let request: DashboardFiles? =
            switch (method, words, Place(query)) {
            case ("GET", ["stores"], _): query["name"].map { .stores(stack: $0) }
            case ("GET", ["backups"], _): query["store"].map { .backups(store: $0) }
            case ("GET", ["list"], let place?): .list(place, after: query["after"])
            case ("GET", ["text"], let place?): .text(place)
            case ("POST", ["check"], let place?):
                .check(place, Condition(query), bytes: query["bytes"].flatMap { Int64($0) })
            case ("POST", ["rename"], let place?): query["to"].map { .rename(place, to: $0) }
            case ("POST", ["remove"], let place?): .remove(place)
            case ("POST", ["folder"], let place?): .makeFolder(place)
            case ("POST", ["restore"], let place?): query["from"].map { .restore(place, backup: $0) }
            default: nil
            }
        guard let request else { return nil }
        self = request
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine: EngineClient = seat.engine
        switch self {
        case .stores(let stack): return try .json(try await engine.fileStores(ofStack: stack))
        case .backups(let store): return try .json(try await engine.fileBackups(of: store))
        case .list(let place, let after):
            return try .json(
                try await place.files(engine).list(place.path, after: after, limit: DashboardLimits.listedFiles))
        case .text(let place): return try await place.text(engine)
        case .check(let place, let condition, let bytes):
            try await place.files(engine).checkUpload(to: place.path, bytes: bytes, replacing: condition.replacement)
        case .rename(let place, let path): try await place.files(engine).rename(place.path, to: path)
        case .makeFolder(let place): try await place.files(engine).makeFolder(place.path)
        // The last two go on when the browser stops waiting.
        case .remove(let place): try await Task { try await place.files(engine).remove(place.path) }.value
        case .restore(let place, let id):
            let backup = StoredFiles(engine, name: place.store, backup: id)
            return try .json(try await Task { try await place.files(engine).restore(place.path, from: backup) }.value)
        }
        return try .json([String]())
    }
}

extension DashboardFiles.Transfer {
    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ upload: DashboardUpload?) {
        switch (method, words, DashboardFiles.Place(query), upload) {
        case ("PUT", [], let place?, let upload?): self = .upload(place, DashboardFiles.Condition(query), upload)
        case ("POST", [], let place?, _): self = .issueTicket(place)
        case ("GET", _, _, _) where words.count == 1: self = .download(ticket: words[0])
        default: return nil
        }
    }
}

extension DashboardFiles.Place {
    /// With `nosniff`, no browser renders this type.
    private static let opaqueType: String = "application/octet-stream"

    /// The file, or the folder as a tar archive.
    func attachment(_ engine: EngineClient) async throws -> DashboardAnswer {
        let download: FileDownload = try await files(engine).download(path)
        let isFolder: Bool = download.entry.Kind == .folder
        let name = String(path.pathNames.last ?? store.pathNames.last ?? "files") + (isFolder ? ".tar" : "")
        return DashboardAnswer(
            type: Self.opaqueType, fields: [Self.disposition(name), ("X-Accel-Buffering", "no")],
            body: .download(download.body, length: isFolder ? nil : download.entry.Size))
    }

    /// The header of RFC 6266, in which no character of the name can end the value.
    static func disposition(_ name: String) -> (String, String) {
        ("Content-Disposition", "attachment; filename*=UTF-8''\(name.percentEncoded)")
    }

    /// The bytes of a file for the editor, with its version in a header.
    fileprivate func text(_ engine: EngineClient) async throws -> DashboardAnswer {
        let download: FileDownload = try await files(engine).download(path)
        let (entry, limit) = (download.entry, DashboardLimits.editedBytes)
        guard entry.Kind == .file else { throw CommandFailure("\(path) is a folder, not a file") }
        guard entry.Size <= limit else {
            throw CommandFailure(
                "\(path) has \(Humanize.size(entry.Size)), and the editor takes at most \(Humanize.size(Int64(limit))): "
                    + "download it, and upload it again")
        }
        let bytes: ByteBuffer = try await download.body.collect(upTo: limit)
        return DashboardAnswer(
            type: Self.opaqueType,
            fields: [Self.disposition("text"), ("X-File-Version", (entry.Version ?? "").percentEncoded)],
            body: .whole(Array(bytes.readableBytesView)))
    }
}

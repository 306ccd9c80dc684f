import Archives
import DockerSchema
import Dockerfile
import EnginePorts
import FoundationEssentials
import LinuxSystem
import NIOCore
import Primitives

/// The file listing of a build result, for the `StatFile` and `ReadFile` calls.
struct ResultFiles: Sendable {
    private var entries: [String: TarEntry] = [:]

    init(_ archive: ArchiveBody) async throws {
        var reader = TarReader()
        for try await piece in archive {
            for case .entry(let entry) in try reader.add(piece) { entries[ResultFiles.path(entry.path)] = entry }
        }
    }

    init(_ entries: [TarEntry]) { for entry in entries { self.entries[ResultFiles.path(entry.path)] = entry } }

    private static func path(_ text: String) -> String {
        text.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }

    /// Returns the entry at `path`, following links within the result.
    ///
    /// - Throws: ``Failure`` `notFound`. Clients match on its text to distinguish a missing file from other errors.
    func find(_ path: String) throws(Failure) -> TarEntry {
        let found = LinkedPath.resolve(path) { place in
            switch entries[place]?.kind {
            case .link(let target): target
            case .hardLink(let target): "/" + target
            default: nil
            }
        }
        if found?.isEmpty == true { return TarEntry(path: "", kind: .folder, mode: 0o755, modified: 0) }
        guard let entry = found.flatMap({ entries[$0] }) else {
            throw Failure(.notFound, "\(path): no such file or directory")
        }
        return entry
    }

    func status(of path: String) throws(Failure) -> BuildKitFileStatus {
        let entry = try find(path)
        var status = BuildKitFileStatus()
        status.path = path.split(separator: "/").last.map(String.init) ?? "/"
        status.mode = FileReception.Mode.of(entry.mode)
        if case .folder = entry.kind { status.mode |= FileReception.Mode.folder }
        status.size = entry.sizeBytes
        // Clamp the time: a download may carry any modification time, but 64-bit nanoseconds overflow in the year 2262.
        let latest = Int64.max / 1_000_000_000
        status.modifiedNanoseconds = max(-latest, min(entry.modified, latest)) * 1_000_000_000
        return status
    }

    /// Part of a file's content.
    ///
    /// - Parameters:
    ///   - archive: the archive that this listing was made from.
    ///   - length: 0 reads to the end of the file.
    func content(of path: String, from offset: Int64, length: Int64, in archive: ArchiveBody) async throws -> Data {
        let wanted = try find(path)
        guard case .file = wanted.kind else { throw Failure(.invalidArgument, "\(path) is not a file") }
        let start = max(0, min(offset, wanted.sizeBytes))
        let count = length > 0 ? min(length, wanted.sizeBytes - start) : wanted.sizeBytes - start
        guard count <= BuildKitLimits.readBytes else {
            throw Failure(
                .invalidArgument,
                "\(path) is larger than \(BuildKitLimits.readBytes) bytes, the limit for one read from a build result")
        }
        var data = Data()
        var place: Int64 = 0
        var isWanted = false
        var reader = TarReader()
        for try await piece in archive {
            for part in try reader.add(piece) {
                switch part {
                case .entry(let entry):
                    if isWanted { return data }
                    isWanted = entry.path == wanted.path
                case .content(let content) where isWanted:
                    let from = max(0, start - place)
                    place += Int64(content.readableBytes)
                    guard from < content.readableBytes else { continue }
                    data += content.readableBytesView.dropFirst(Int(from)).prefix(Int(count) - data.count)
                    if data.count == Int(count) { return data }
                case .content: break
                }
            }
        }
        return data
    }
}

extension BuildKitServer {
    /// Prepares a build that fetches the files of a repository or URL for a client to read.
    ///
    /// - Returns: the result's id.
    func fetch(_ definition: BuildKitDefinition, _ build: ClientBuild) async throws -> String {
        let wanted = try RemoteFilesRequest(definition)
        try build.checkIsOpen()
        let request = try await build.request.value(
            within: BuildKitLimits.relatedCallTimeout,
            orSay: "timed out waiting for the client's Solve request, which specifies the build's output")
        var order = BuildOrder(options: .init())
        order.client = try await session(request.session)
        order.hasPreface = true
        var preface = Docker.BuildPreface()
        (preface.Dockerfile, preface.DockerfileName) = (wanted.dockerfile, "Dockerfile")
        let line = ByteBuffer(bytes: try DockerJSON.encode(preface) + [UInt8(ascii: "\n")])
        let ready = try await builds.prepare(order, JoinedArchive(first: line, parts: [], end: TarEntry.end))
        return try build.keep(passing.noting(ready, isKept: false))
    }
}

extension ClientBuild {
    func status(of path: String, in result: String, _ builds: any BuildPort) async throws -> BuildKitFileStatus {
        try await files(of: result, builds).status(of: path)
    }

    func content(
        of path: String, in result: String, _ range: BuildKitFileRange, _ builds: any BuildPort
    ) async throws -> Data {
        let image = try await image(of: result)
        return try await files(of: result, builds).content(
            of: path, from: range.offset, length: range.length, in: try await builds.files(of: image))
    }
}

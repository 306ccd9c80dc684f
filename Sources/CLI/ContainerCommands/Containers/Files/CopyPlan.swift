package import AsyncHTTPClient
import Glibc
import Operations
import SwarmClient

/// One side of `cp`.
enum CopyEndpoint: Hashable {
    case container(ContainerName, String)
    case here(String)
    /// A tar archive on standard input or output.
    case stream

    /// Parses `CONTAINER:PATH`, `PATH` or `-`. A local path with a colon must begin with `/` or `.`.
    init(_ text: String) {
        guard text != "-" else {
            self = .stream
            return
        }
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard parts.count == 2, !parts[0].isEmpty, !parts[0].hasPrefix("/"), !parts[0].hasPrefix(".") else {
            self = .here(text)
            return
        }
        self = .container(ContainerName(parts[0]), parts[1].isEmpty ? "/" : parts[1])
    }
}

/// The target directory and name of a copy, by the rules of `docker cp`.
package struct CopyPlan: Hashable {
    package enum Existing { case nothing, file, folder }

    /// The directory to copy into. It must exist.
    package var folder: String
    /// The copy's name in ``folder``. If empty, the source's content goes straight into ``folder``.
    package var name: String

    /// - Throws: ``CommandFailure`` if source and destination are incompatible.
    package init(source: String, isFolder: Bool, destination: String, existing: Existing) throws {
        let wantsContent = isFolder && (source.hasSuffix("/.") || ["/", "."].contains(source))
        switch existing {
        case .folder:
            folder = destination
            name = wantsContent ? "" : PathText.name(source)
        case .nothing, .file:
            guard isFolder || !destination.hasSuffix("/") else {
                throw CommandFailure(
                    "the folder \(destination) does not exist: create it first, or omit the final slash")
            }
            guard !isFolder || existing == .nothing else {
                throw CommandFailure("cannot copy a folder to \(destination): it is a file")
            }
            folder = PathText.parent(destination)
            name = PathText.name(destination)
        }
    }
}

extension CopyPlan {
    /// Extracts the archive of `source` to the local path `target`, and returns the size of its files.
    package static func extract(
        _ archive: HTTPClientResponse.Body, of source: String, isFolder: Bool, hasRootName: Bool, to target: String
    ) async throws -> Int64 {
        var here = stat()
        let exists = stat(target, &here) == 0
        let plan = try CopyPlan(
            source: source, isFolder: isFolder, destination: target,
            existing: !exists ? .nothing : here.st_mode & S_IFMT == S_IFDIR ? .folder : .file)
        var extraction = try TreeExtraction(folder: plan.folder, name: plan.name, hasRootName: hasRootName)
        do {
            for try await piece in archive { try extraction.add(piece) }
        } catch  where Disconnection(error) != nil { throw Download.brokenOff("the copy in \(target)", error) }
        try extraction.finish()
        guard extraction.isComplete else {
            throw CommandFailure("the connection to the daemon was lost: some files were not copied")
        }
        return extraction.writtenBytes
    }
}

import Archives
import FoundationEssentials
import Glibc
import LinuxSystem
package import NIOCore

/// A local file or directory as a tar archive, generated on demand.
package struct LocalArchive: AsyncSequence, Sendable {
    package var path: String
    /// The name in the archive. If empty, only the directory's content is archived.
    package var name: String

    package init(path: String, name: String) { (self.path, self.name) = (path, name) }

    package func makeAsyncIterator() -> Iterator { Iterator(pending: [(path, name)]) }

    package struct Iterator: AsyncIteratorProtocol {
        /// Stack of entries still to be written.
        fileprivate var pending: [(path: String, name: String)]
        private var file: TarContent?
        private var isAtEnd = false

        fileprivate init(pending: [(String, String)]) { self.pending = pending }

        /// Joins small files, because each piece costs a write here and a read in the daemon.
        package mutating func next() async throws -> ByteBuffer? {
            guard var piece = try nextPart() else { return nil }
            while piece.readableBytes < CommandLimits.uploadPieceBytes, let part = try nextPart() {
                piece.writeImmutableBuffer(part)
            }
            return piece
        }

        private mutating func nextPart() throws -> ByteBuffer? {
            if let piece = try TarContent.next(of: &file, loss: "copied: copy it again") { return piece }
            guard let (path, name) = pending.popLast() else {
                guard !isAtEnd else { return nil }
                isAtEnd = true
                return ByteBuffer(bytes: TarEntry.end)
            }
            let entry = try entry(path, name)
            if entry.kind == .folder {
                let names = try FileManager.default.contentsOfDirectory(atPath: path).sorted(by: >)
                pending += names.map { (path + "/" + $0, name.isEmpty ? $0 : name + "/" + $0) }
                if name.isEmpty { return try nextPart() }
            } else if entry.kind == .file, entry.sizeBytes > 0 {
                file = try TarContent(of: entry, at: path)
            }
            return ByteBuffer(bytes: entry.header)
        }

        private func entry(_ path: String, _ name: String) throws -> TarEntry {
            var status = stat()
            guard lstat(path, &status) == 0 else {
                let failure: CommandFailure = LocalArchive.failure("read", path)
                try LocalArchive.checkIsText(name, of: path)
                throw failure
            }
            var entry = TarEntry(path: name, kind: .file)
            switch status.st_mode & S_IFMT {
            case S_IFREG:
                entry.sizeBytes = Int64(status.st_size)
                entry.attributes = try LocalArchive.attributes(of: path)
            case S_IFDIR: entry.kind = .folder
            case S_IFLNK:
                let target: String = try FileManager.default.destinationOfSymbolicLink(atPath: path)
                try LocalArchive.checkIsText(target, of: path)
                entry.kind = .link(to: target)
            default: throw CommandFailure("cannot copy \(path): it is neither a file, folder nor link")
            }
            if entry.kind == .folder { entry.path += "/" }
            entry.mode = status.st_mode & 0o7777
            entry.user = status.st_uid
            entry.group = status.st_gid
            entry.modified = Int64(status.st_mtim.tv_sec)
            return entry
        }
    }

    /// Refuses a name in which Foundation has replaced bytes.
    private static func checkIsText(_ name: String, of path: String) throws {
        guard name.unicodeScalars.contains("\u{FFFD}") else { return }
        throw CommandFailure(
            "cannot copy \(path): its name or its link's target is not UTF-8. Rename it, or pipe a tar archive into "
                + "`swarmctl cp - CONTAINER:PATH`")
    }

    package static func attributes(of path: String) throws -> [String: [UInt8]] {
        do throws(Errno) {
            return try PortableAttributes.content(ofFile: path)
        } catch { throw CommandFailure("cannot read the extended attributes of \(path): \(error)") }
    }

    package static func failure(_ action: String, _ path: String) -> CommandFailure {
        CommandFailure("cannot \(action) \(path): \(String(cString: strerror(errno)))")
    }
}

import Archives
import Dockerfile
import FoundationEssentials
import Glibc
import LinuxSystem
import NIOCore
import SwarmClient

/// The build contexts as one tar archive, generated on demand, without ignored files.
struct ContextArchive: Sendable {
    static let mainName = "context"
    static let othersName = "contexts"

    fileprivate struct Root: Sendable {
        var path: String
        var name: String
        var rules: IgnoreRules
    }

    fileprivate var roots: [Root] = []
    /// The addresses of the named contexts, as sent to the daemon.
    var contexts: [String: String] = [:]
    /// The first bytes of an archive on standard input, which is sent instead of directories.
    var input: [UInt8]?

    mutating func add(_ path: String, as name: String, _ rules: IgnoreRules) {
        roots.append(Root(path: path, name: name, rules: rules))
    }
}

/// A request body of one line followed by an archive.
struct PrefacedArchive: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    var line: [UInt8]
    var archive: ContextArchive

    func makeAsyncIterator() -> Iterator { Iterator(line, archive) }

    struct Iterator: AsyncIteratorProtocol {
        private struct Entry {
            var path: String
            var name: String
            /// The path relative to the context; empty for its root.
            var place: String
            var rules: IgnoreRules
        }

        /// The end of the error message for a file that shrank.
        private static let loss = "sent: build again"

        private var waiting: [[UInt8]]
        /// Stack of entries still to be written.
        private var pending: [Entry]
        private var file: TarContent?
        private var readsInput: Bool
        private var isAtEnd = false

        fileprivate init(_ line: [UInt8], _ archive: ContextArchive) {
            waiting = [line] + (archive.input.map { [$0] } ?? [])
            readsInput = archive.input != nil
            pending = archive.roots.reversed().map { Entry(path: $0.path, name: $0.name, place: "", rules: $0.rules) }
        }

        mutating func next() async throws -> ByteBuffer? {
            while !waiting.isEmpty {
                let bytes = waiting.removeFirst()
                if !bytes.isEmpty { return ByteBuffer(bytes: bytes) }
            }
            if readsInput {
                let data = try ChunkReader.standardInput.read(upTo: CommandLimits.uploadPieceBytes)
                return data.isEmpty ? nil : ByteBuffer(bytes: data)
            }
            if let piece = try TarContent.next(of: &file, loss: Iterator.loss) { return piece }
            // Batch small files into one buffer.
            var buffer = ByteBuffer()
            while file == nil, buffer.readableBytes < CommandLimits.uploadPieceBytes {
                guard let entry = pending.popLast() else {
                    if !isAtEnd { buffer.writeBytes(TarEntry.end) }
                    isAtEnd = true
                    break
                }
                try add(entry, to: &buffer)
            }
            return buffer.readableBytes > 0 ? buffer : nil
        }

        private mutating func add(_ item: Entry, to buffer: inout ByteBuffer) throws {
            var status = stat()
            guard lstat(item.path, &status) == 0 else { throw LocalArchive.failure("read", item.path) }
            var isFolder = status.st_mode & S_IFMT == S_IFDIR
            if item.place.isEmpty, !isFolder {
                // The context itself may be a symbolic link.
                guard stat(item.path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else {
                    throw CommandFailure("the build context \(item.path) is not a folder")
                }
                isFolder = true
            }
            let isExcluded = !item.place.isEmpty && item.rules.excludes(item.place)
            if isExcluded, !isFolder || !item.rules.mayKeep(below: item.place) { return }
            var entry = TarEntry(path: item.name, kind: .file)
            switch status.st_mode & S_IFMT {
            case S_IFDIR:
                entry.kind = .folder
                entry.path += "/"
                let names: [String]
                do { names = try File.names(in: item.path).sorted(by: >) } catch {
                    throw CommandFailure("cannot read \(item.path): \(error)")
                }
                pending += names.map { name in
                    Entry(
                        path: item.path + "/" + name, name: item.name + "/" + name,
                        place: item.place.isEmpty ? name : item.place + "/" + name, rules: item.rules)
                }
                // An ignored directory gets no entry of its own. It is only walked for files that a `!` rule includes
                // again.
                if isExcluded { return }
            case S_IFLNK: entry.kind = .link(to: try FileManager.default.destinationOfSymbolicLink(atPath: item.path))
            case S_IFREG:
                entry.sizeBytes = Int64(status.st_size)
                entry.attributes = try LocalArchive.attributes(of: item.path)
            case S_IFIFO: entry.kind = .pipe
            // Skip devices, and sockets, which tar cannot hold.
            default: return
            }
            entry.mode = status.st_mode & 0o7777
            entry.modified = Int64(status.st_mtim.tv_sec)
            buffer.writeBytes(entry.header)
            guard entry.kind == .file, entry.sizeBytes > 0 else { return }
            if entry.sizeBytes <= Int64(CommandLimits.uploadPieceBytes) {
                return try addContent(of: item.path, Int(entry.sizeBytes), to: &buffer)
            }
            file = try TarContent(of: entry, at: item.path)
        }

        /// Appends a small file to the current buffer. Most files in a context are small.
        private func addContent(of path: String, _ size: Int, to buffer: inout ByteBuffer) throws {
            let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
            guard file != -1 else { throw LocalArchive.failure("read", path) }
            defer { close(file) }
            var missing = size
            while missing > 0 {
                let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: missing) { bytes in
                    Swift.max(0, read(file, bytes.baseAddress, missing))
                }
                guard count > 0 else { throw TarContent.failure(path, Iterator.loss) }
                missing -= count
            }
            buffer.writeRepeatingByte(0, count: TarEntry.padding(Int64(size)))
        }
    }
}

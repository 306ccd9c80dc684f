import Archives
import CArchive
public import DockerSchema
import Glibc
import ImageStore
public import NIOCore
import Primitives
import Synchronization

/// Reads one path of a backup from the output of restic, which follows no link. Methods throw ``Failure``.
public struct BackupFiles: Sendable {
    /// Runs restic, and passes each piece of its output to a function that may block.
    public typealias Run = @Sendable (@escaping @Sendable ([UInt8]) throws -> Void) async throws -> Void

    private let store: String
    private let path: [String]
    private let inSnapshot: [UInt8]
    private var title: String { "\(store):/" + path.joined(separator: "/") }

    /// - Parameters:
    ///   - store: the volume's name, or the bound folder's path.
    ///   - inSnapshot: the path as restic names it.
    public init(store: String, path: [String], inSnapshot: String) {
        self.store = store
        self.path = path
        self.inSnapshot = Array(inSnapshot.utf8)
    }

    /// - Parameters:
    ///   - limit: 0 lists only the devices, pipes and sockets, as ``read(_:asArchive:_:)`` needs.
    ///   - ls: `restic ls --json` of the path.
    public func list(after: String?, limit: Int, _ ls: Run) async throws -> Docker.FileList {
        let listing = Locked(ResticListing(of: inSnapshot, try FolderPage(after: after, limit: limit), limit: limit))
        try await ls { piece in try listing.value.withLock { try $0.add(piece) } }
        guard var list = listing.value.withLock({ $0.finish() }) else {
            throw Failure(.notFound, "this backup has no \(title), but an older backup may have it")
        }
        list.Entry.Name = path.topName(in: store)
        return list
    }

    /// The same bytes as from ``OpenStore/read(_:asArchive:)``.
    ///
    /// - Parameters:
    ///   - found: the list with the limit 0. restic dumps the pipes and devices directly in a folder as empty files.
    ///   - dump: `restic dump` of the path. It is cancelled when the result is released.
    public func read(
        _ found: Docker.FileList, asArchive: Bool, _ dump: @escaping Run
    ) throws -> any AsyncSequence<ByteBuffer, any Error> & Sendable {
        let entry: Docker.FileEntry = found.Entry
        guard entry.Kind != .link else {
            throw Failure(.invalidArgument, "\(title) is a link, which a backup gives only with its folder")
        }
        guard entry.Kind != .other else { throw Failure.notOpened(title) }
        let isArchive: Bool = asArchive || entry.Kind == .folder
        // The archive of a folder has paths from the top of the snapshot, and lacks the folder itself.
        let renaming = Locked(
            ArchiveRenaming(
                dropping: inSnapshot.count - 1, for: Array(entry.Name.utf8),
                omitting: Set(found.Entries.map { Array("\(entry.Name)/\($0.Name)".utf8) })))
        return try PushedPieces(first: isArchive ? entry.tarHeader : [], last: isArchive ? entry.tarEnd : []) { push in
            try await dump { bytes in
                let piece = ByteBuffer(bytes: bytes)
                try push(entry.Kind == .folder ? try renaming.value.withLock { try $0.renamed(piece) } : piece)
            }
        }
    }
}

private final class Locked<Value: Sendable>: Sendable {
    let value: Mutex<Value>

    init(_ value: Value) { self.value = Mutex(value) }
}

/// Parses the lines of `restic ls --json`.
private struct ResticListing: Sendable {
    private struct Line: Decodable {
        var name, type, path, mtime: String?
        var uid, gid, mode: UInt32?
        var size: Int64?
    }

    private let path: [UInt8]
    private let limit: Int
    private var page: FolderPage<Docker.FileEntry>
    private var own: Docker.FileEntry?
    private var specials: [Docker.FileEntry] = []
    private var rest: [UInt8] = []

    init(of path: [UInt8], _ page: FolderPage<Docker.FileEntry>, limit: Int) {
        self.path = path
        self.page = page
        self.limit = limit
    }

    mutating func add(_ piece: [UInt8]) throws(Failure) {
        let parts: [ArraySlice<UInt8>] = (rest + piece).split(
            separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        rest = Array(parts.last ?? [])
        guard rest.count <= ContainerFileLimits.pieceBytes else {
            throw Failure(.internal, "a line of restic is longer than \(ContainerFileLimits.pieceBytes) bytes")
        }
        for text in parts.dropLast() where text.first == UInt8(ascii: "{") {
            add(try DockerJSON.decode(Line.self, answer: Array(text)))
        }
    }

    private mutating func add(_ line: Line) {
        guard let name = line.name, let place = line.path?.utf8, place.starts(with: path) else { return }
        let kind: Docker.FileKind =
            switch line.type {
            case "file": .file
            case "dir": .folder
            case "symlink": .link
            default: .other
            }
        var entry = Docker.FileEntry(Name: name, Kind: kind)
        entry.Size = kind == .file ? line.size ?? 0 : 0
        entry.Modified = (line.mtime.flatMap { Timestamp(rfc3339: $0) } ?? .zero).rfc3339
        // Go has setuid at bit 23, setgid at bit 22, and the sticky bit at bit 20.
        let mode: UInt32 = line.mode ?? 0
        entry.Mode = (mode & 0o777) | ((mode >> 12) & 0o6000) | ((mode >> 11) & 0o1000)
        entry.UID = line.uid ?? 0
        entry.GID = line.gid ?? 0
        if place.count == path.count {
            own = entry
        } else if limit > 0 {
            page.add(entry, named: name.utf8, isFolder: kind == .folder)
        } else if kind == .other, specials.count < ContainerFileLimits.omittedEntries {
            specials.append(entry)
        }
    }

    /// Nil if the snapshot lacks the path.
    mutating func finish() -> Docker.FileList? {
        guard let own else { return nil }
        var list = Docker.FileList(Entry: own)
        let (entries, next) = page.finish()
        list.Entries = entries + specials
        list.Next = next
        list.Total = page.total
        return list
    }
}

/// Replaces the beginning of each path in a tar stream, and leaves out the archive's end.
private struct ArchiveRenaming: Sendable {
    private let droppedBytes: Int
    private let name: [UInt8]
    /// The new paths of the empty files that are left out.
    private let omitted: Set<[UInt8]>
    private var reader: TarReader = TarReader(keepsBytes: true)
    /// The size of the current file, and how much of it has not been passed on yet.
    private var sizeBytes: Int64 = 0
    private var missingBytes: Int64 = 0

    init(dropping count: Int, for name: [UInt8], omitting paths: Set<[UInt8]>) {
        droppedBytes = count
        self.name = name
        omitted = paths
    }

    mutating func renamed(_ piece: ByteBuffer) throws -> ByteBuffer {
        var output = ByteBuffer()
        for part in try reader.add(piece) {
            switch part {
            case .entry(let entry) where entry.sizeBytes == 0 && omitted.contains(moved(entry.path)): break
            case .entry(let entry):
                output.writeBytes(header(of: entry))
                sizeBytes = entry.sizeBytes
                missingBytes = entry.sizeBytes
            case .content(let content):
                output.writeImmutableBuffer(content)
                missingBytes -= Int64(content.readableBytes)
                if missingBytes == 0 { output.writeRepeatingByte(0, count: TarEntry.padding(sizeBytes)) }
            }
        }
        return output
    }

    private func bytes(_ text: String) -> [UInt8] { text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) } }

    private func moved(_ path: String) -> [UInt8] {
        name + bytes(path).drop { $0 == UInt8(ascii: "/") }.dropFirst(droppedBytes)
    }

    private func header(of entry: TarEntry) -> [UInt8] {
        let kind: LayerEntry.Kind =
            switch entry.kind {
            case .file, .other: .file
            case .folder: .directory
            case .link(let target): .symbolicLink(target: bytes(target))
            case .hardLink(let target): .hardLink(target: moved(target))
            }
        return TarHeader.blocks(
            of: LayerEntry(
                path: moved(entry.path), kind: kind, mode: entry.mode, owner: entry.user, group: entry.group,
                size: entry.sizeBytes, modified: timespec(tv_sec: Int(entry.modified), tv_nsec: 0)))
    }
}

import Archives
import DockerSchema
import Glibc
import LinuxSystem
import Primitives

/// One name in an open folder. No method follows a link that has this name.
struct StorePlace: Sendable {
    let folder: SharedDescriptor
    /// Null-terminated.
    let name: [CChar]

    private var number: Int32 { folder.descriptor.number }
    var text: String { String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self) }

    /// Nil if nothing has the name.
    func status() throws(Errno) -> stat? { try folder.descriptor.status(of: name) }

    func open(_ flags: Int32, mode: mode_t = 0) throws(Errno) -> SharedDescriptor {
        SharedDescriptor(try folder.descriptor.open(name, flags, mode: mode))
    }

    func openFolder() throws(Errno) -> SharedDescriptor { try open(O_RDONLY | O_DIRECTORY) }

    func children() throws(Errno) -> [StorePlace] {
        let opened: SharedDescriptor = try openFolder()
        return try opened.descriptor.names().map { StorePlace(folder: opened, name: nullTerminated($0)) }
    }

    /// The new folder gets the owner of its parent.
    func makeFolder(mode: mode_t) throws(Errno) {
        try checked(mkdirat(number, name, mode))
        let parent: stat = try folder.descriptor.status()
        try openFolder().descriptor.setOwner(like: parent)
    }

    func move(to other: StorePlace) throws(Errno) {
        try checked(renameat(number, name, other.number, other.name))
    }

    /// Gives this file the content of another, and keeps its inode. A full disk is noticed before the first write.
    func rewrite(from source: SharedDescriptor) throws(Errno) {
        let file: SharedDescriptor = try open(O_WRONLY | O_NONBLOCK)
        let old: stat = try file.descriptor.status()
        guard old.kind == .file else { throw .invalidArgument }
        let size: Int = try source.descriptor.status().st_size
        if size > 0, [ENOSPC, EDQUOT].contains(posix_fallocate(file.descriptor.number, 0, size)) {
            _ = ftruncate(file.descriptor.number, old.st_size)
            throw .noSpace
        }
        // The kernel leaves the setuid bit on a file that root writes.
        if old.st_mode & 0o6000 != 0 { try checked(fchmod(file.descriptor.number, old.st_mode & 0o777)) }
        var offset: Int = 0
        while offset < size {
            let piece: [UInt8] = try source.descriptor.read(upTo: ContainerFileLimits.pieceBytes, at: offset)
            if piece.isEmpty { break }
            try file.descriptor.write(all: piece)
            offset += piece.count
        }
        try checked(ftruncate(file.descriptor.number, offset))
        try file.descriptor.synchronize()
    }

    func openForReading() throws(Errno) -> SharedDescriptor { try open(O_RDONLY | O_NONBLOCK) }

    func remove() throws(Errno) { try File.removeTree(name, in: folder.descriptor) }
}

extension OwnedDescriptor {
    /// Changes nothing if the owner is the same, because a file server may refuse every change.
    func setOwner(like model: stat) throws(Errno) {
        if try !status().hasOwner(of: model) { try changeOwner(user: model.st_uid, group: model.st_gid) }
    }

    /// Visits the names in this folder in the order of the disk, each with whether it is a folder.
    func forEachEntry(_ visit: ([UInt8], Bool) -> Void) throws(Errno) {
        let again = try open(nullTerminated(".".utf8), O_RDONLY | O_DIRECTORY)
        guard let stream = fdopendir(again.number) else { throw Errno.current }
        _ = again.release()
        defer { closedir(stream) }
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno != 0 { throw Errno.current }
                return
            }
            let name: [UInt8] = withUnsafeBytes(of: &entry.pointee.d_name) { Array($0.prefix { $0 != 0 }) }
            if name.isDots { continue }
            let type = Int(entry.pointee.d_type)
            let isFolder: Bool =
                type == DT_UNKNOWN ? try status(of: nullTerminated(name))?.kind == .folder : type == DT_DIR
            visit(name, isFolder)
        }
    }
}

extension [UInt8] {
    /// Whether this name is `.` or `..`.
    var isDots: Bool { elementsEqual(".".utf8) || elementsEqual("..".utf8) }
}

extension [String] {
    /// The path's last name; for the top folder, that of the volume or bound folder.
    func topName(in store: String) -> String { last ?? String(store.pathNames.last ?? "files") }
}

extension stat {
    var kind: Docker.FileKind {
        switch st_mode & S_IFMT {
        case S_IFREG: .file
        case S_IFDIR: .folder
        case S_IFLNK: .link
        default: .other
        }
    }

    var version: String { "\(st_ino)-\(st_size)-\(st_mtim.tv_sec).\(st_mtim.tv_nsec)" }

    func hasOwner(of other: stat) -> Bool { st_uid == other.st_uid && st_gid == other.st_gid }
}

extension Docker.FileEntry {
    /// The seconds since 1970 that a timestamp holds. A task can give a file any time.
    private static let seconds: ClosedRange<Int> = 0...9_000_000_000

    init(_ name: String, _ status: stat) {
        self.init(Name: name, Kind: status.kind)
        let seconds: Int = min(max(status.st_mtim.tv_sec, Self.seconds.lowerBound), Self.seconds.upperBound)
        Modified = (Timestamp.zero + .seconds(seconds)).rfc3339
        Mode = status.st_mode & 0o7777
        UID = status.st_uid
        GID = status.st_gid
        guard Kind == .file else { return }
        Size = Int64(status.st_size)
        Version = status.version
    }

    /// The beginning of a tar archive of this file or folder.
    var tarHeader: [UInt8] {
        let nanoseconds: Int64 = Timestamp(rfc3339: Modified)?.nanoseconds ?? 0
        return TarEntry(
            path: Kind == .folder ? Name + "/" : Name, kind: Kind == .folder ? .folder : .file, mode: Mode, user: UID,
            group: GID, sizeBytes: Size, modified: nanoseconds / 1_000_000_000
        ).header
    }

    /// The bytes of that archive after the content.
    var tarEnd: [UInt8] { [UInt8](repeating: 0, count: TarEntry.padding(Size)) + TarEntry.end }
}

extension Errno {
    func failure(to verb: String, _ title: String) -> Failure {
        let start: String = "cannot \(verb) \(title): "
        switch self {
        case .noSuchFile: return Failure(.notFound, start + "no such file or folder")
        case .exists: return Failure(.alreadyExists, start + "it exists already")
        case .noSpace, Errno(EDQUOT): return Failure(.resourceExhausted, start + "the disk is full")
        case .notDirectory: return Failure(.invalidArgument, start + "a file is in the place of a folder")
        case .isDirectory, .tooManyLinks, .nameTooLong, .invalidArgument, .readOnlyFileSystem, .busy, Errno(EXDEV):
            return Failure(.invalidArgument, start + description)
        default: return Failure(.internal, start + description)
        }
    }
}

extension Failure {
    static func notOpened(_ title: String) -> Failure {
        Failure(.invalidArgument, "\(title) is a device, pipe or socket, which is never opened")
    }
}

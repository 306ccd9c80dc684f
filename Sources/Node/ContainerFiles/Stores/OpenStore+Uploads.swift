import CLinux
public import DockerSchema
import Glibc
import ImageStore
import LinuxSystem
public import NIOCore
import Primitives
import Synchronization

/// An upload arrives under a temporary name, and gets its own only when it is complete and on the disk.
extension OpenStore {
    /// Runs the last step of an upload, unless the files may no longer be written.
    public typealias Commit =
        @Sendable (@Sendable () async throws -> Docker.FileUploaded) async throws -> Docker.FileUploaded

    /// O_TMPFILE: a crash leaves nothing of such a file.
    private static let unnamed: Int32 = 0o20_000_000 | O_DIRECTORY
    private static let stagingPrefix: String = ".swarm-upload-"
    /// Tells this process's uploads from the remains of one that has crashed.
    private static let ownPrefix: String = stagingPrefix + "\(UInt32.random(in: 0 ... .max))-"

    /// Throws what ``write(_:to:_:commit:)`` would throw before it reads its body.
    public func checkUpload(to path: [String], _ options: FileUploadOptions) async throws {
        let sources: [String] = try await mountSources()
        try await run("write", path) {
            do {
                _ = try stagingPlace(for: path, options)
                guard options.replacement == .aside else { return }
                let mounted = try MountedEntries(sources, below: root, in: view)
                let existing: StorePlace = try place(of: path)
                if try !mounted.hasFile(existing.status()) {
                    try mounted.checkMovable(existing, title: root.title(path))
                }
            } catch let error as Errno where error == .noSuchFile && options.replacement == .aside {
                // The restore creates the missing folders.
            }
        }
    }

    public func write(
        _ body: any AsyncSequence<ByteBuffer, any Error> & Sendable, to path: [String], _ options: FileUploadOptions,
        commit: Commit
    ) async throws -> Docker.FileUploaded {
        try await files.withUpload {
            let staging: StorePlace = try await run("write", path) {
                if options.replacement == .aside { try makeFolders(above: path) }
                return try stagingPlace(for: path, options)
            }
            let outcome: Result<Docker.FileUploaded, any Error>
            do {
                let file: SharedDescriptor? = try await receive(body, at: staging, for: path, options)
                outcome = .success(
                    try await commit {
                        let sources: [String] = try await mountSources()
                        return try await OwnThread.run("copying") {
                            try explaining("write", path) {
                                let mounted = try MountedEntries(sources, below: root, in: view)
                                return try install(file, from: staging, at: path, options, mounted)
                            }
                        }
                    })
            } catch { outcome = .failure(error) }
            try? await OwnThread.run("removing") { try staging.remove() }
            return try outcome.get()
        }
    }

    // MARK: The target

    private func makeFolders(above path: [String]) throws {
        for count in path.indices.dropFirst() {
            let folder: StorePlace = try place(of: Array(path.prefix(count)))
            if try folder.status() == nil { try folder.makeFolder(mode: 0o755) }
        }
    }

    /// The entry that the upload becomes, if that is allowed. A folder without a name of its own is named `.`.
    private func target(_ path: [String], _ options: FileUploadOptions) throws -> StorePlace {
        let target: StorePlace = options.replacement == .aside ? try place(of: path) : try followingLinks(path)
        let existing: stat? = try target.status()
        let title: String = root.title(path)
        switch options.replacement {
        case .aside: return target
        case .nothing where existing != nil: throw Errno.exists
        case .version(let version) where existing?.version != version:
            throw Failure(.conflict, "\(title) has changed since it was read: read it again")
        default: break
        }
        if existing?.kind == .other { throw Failure.notOpened(title) }
        if existing?.kind == .folder, !options.isArchive {
            throw Failure(.conflict, "\(title) is a folder: name a file in it")
        }
        return target
    }

    private func followingLinks(_ path: [String]) throws(Errno) -> StorePlace {
        let slash = UInt8(ascii: "/")
        var bytes: [UInt8] = Array(path.joined(separator: "/").utf8)
        for _ in 0...ContainerFileLimits.linksInPath {
            let start: Int = bytes.lastIndex(of: slash).map { $0 + 1 } ?? 0
            let name = Array(bytes[start...])
            if name.isEmpty || name.isDots { return try place(named: Array(".".utf8), in: bytes) }
            let found: StorePlace = try place(named: name, in: Array(bytes[..<start]))
            guard try found.status()?.kind == .link else { return found }
            let link: [UInt8] = try found.folder.descriptor.link(found.name)
            bytes = link.first == slash ? link : Array(bytes[..<start]) + link
        }
        throw .tooManyLinks
    }

    /// A free name on the target's file system.
    private func stagingPlace(for path: [String], _ options: FileUploadOptions) throws -> StorePlace {
        let target: StorePlace = try target(path, options)
        let merges: Bool = try options.replacement != .aside && target.status()?.kind == .folder
        let folder: SharedDescriptor = merges ? try target.openFolder() : target.folder
        let room = try DiskRoom(ofDescriptor: folder.descriptor.number)
        if room.isReadOnly { throw Errno.readOnlyFileSystem }
        // Some file systems tell no size.
        if let bytes = options.bytes, room.totalBytes > 0, UInt64(clamping: bytes) > room.freeBytes {
            throw Failure(
                .resourceExhausted,
                "cannot write \(root.title(path)): it needs \(bytes) bytes, and the disk has \(room.freeBytes) free")
        }
        return StorePlace(
            folder: folder, name: nullTerminated((Self.ownPrefix + "\(UInt64.random(in: 0 ... .max))").utf8))
    }

    /// Removes what crashed uploads have left next to this one. Only an earlier process leaves such remains, so a
    /// folder is read once, however many uploads follow.
    private func removeRemains(beside staging: StorePlace) throws(Errno) {
        let folder = try FileIdentity(staging.folder.descriptor)
        if files.swept.withLock({ $0.contains(folder) }) { return }
        var names: [[UInt8]] = []
        try staging.folder.descriptor.forEachEntry { name, _ in
            guard name.starts(with: Self.stagingPrefix.utf8), !name.starts(with: Self.ownPrefix.utf8) else { return }
            names.append(name)
        }
        for name in names {
            // On a share, it may be another node's upload, which then fails instead of losing some of its files.
            let remains = StorePlace(folder: staging.folder, name: nullTerminated(name))
            if (try? remains.move(to: staging)) != nil { try staging.remove() }
        }
        files.swept.withLock { swept in
            if swept.count >= ContainerFileLimits.sweptFolders { swept = [] }
            swept.insert(folder)
        }
    }

    // MARK: Receiving

    /// - Returns: the open file; nil for an archive, which is unpacked in a folder at `staging`.
    private func receive(
        _ body: any AsyncSequence<ByteBuffer, any Error> & Sendable, at staging: StorePlace, for path: [String],
        _ options: FileUploadOptions
    ) async throws -> SharedDescriptor? {
        let handover = try UploadChannel()
        async let file: SharedDescriptor? = OwnThread.run("copying") {
            defer { handover.close() }
            return try explaining("write", path) { () throws -> SharedDescriptor? in
                try removeRemains(beside: staging)
                guard options.isArchive else { return try Self.receiveFile(handover, at: staging, options) }
                try Self.unpack(handover, at: staging, options)
                return nil
            }
        }
        await handover.send(body)
        return try await file
    }

    private static func receiveFile(
        _ pieces: UploadChannel, at staging: StorePlace, _ options: FileUploadOptions
    ) throws -> SharedDescriptor {
        let folder = StorePlace(folder: staging.folder, name: nullTerminated(".".utf8))
        let file: SharedDescriptor =
            try (try? folder.open(O_RDWR | unnamed, mode: 0o600))
            ?? staging.open(O_RDWR | O_CREAT | O_EXCL, mode: 0o600)
        var written: Int = 0
        var flushed: Int = 0
        while let piece = try pieces.next() {
            try piece.withUnsafeReadableBytes { try file.descriptor.write(buffer: $0) }
            written += piece.readableBytes
            guard written - flushed >= ContainerFileLimits.writebackBytes else { continue }
            // This starts the writeback, so that little is left for the final fsync.
            _ = posix_fadvise(file.descriptor.number, flushed, written - flushed, POSIX_FADV_DONTNEED)
            flushed = written
        }
        if let bytes = options.bytes, bytes != written {
            throw Failure(.invalidArgument, "the upload has \(written) bytes instead of \(bytes), so it was discarded")
        }
        try file.descriptor.synchronize()
        return file
    }

    private static func unpack(_ pieces: UploadChannel, at staging: StorePlace, _ options: FileUploadOptions) throws {
        try checked(mkdirat(staging.folder.descriptor.number, staging.name, 0o700))
        let folder: SharedDescriptor = try staging.openFolder()
        let parent: stat = try staging.folder.descriptor.status()
        var rules = ArchiveUnpacking.Options(isNew: true, isPlain: true)
        if options.replacement != .aside { rules.owner = (parent.st_uid, parent.st_gid) }
        var unpacking = ArchiveUnpacking(into: "/", of: try TreeView.below(folder.descriptor), rules)
        try unpacking.unpack(DecompressedBytes(pieces: pieces.next))
        try checked(clinux_syncfs(folder.descriptor.number))
    }

    // MARK: Installing

    private func install(
        _ file: SharedDescriptor?, from staging: StorePlace, at path: [String], _ options: FileUploadOptions,
        _ mounted: MountedEntries
    ) throws -> Docker.FileUploaded {
        guard try FileIdentity(try root.open()) == FileIdentity(view.root.descriptor) else {
            throw Failure(.conflict, "\(root.name) was replaced during the upload: upload again")
        }
        let target: StorePlace = try target(path, options)
        var result = Docker.FileUploaded()
        let existing: stat? = try target.status()
        if let file, mounted.hasFile(existing) {
            try target.rewrite(from: file)
            result.Version = try target.status()?.version
        } else if let file {
            try file.descriptor.setOwner(like: try existing ?? target.folder.descriptor.status())
            try checked(fchmod(file.descriptor.number, (existing?.st_mode ?? options.mode ?? 0o644) & 0o777))
            if try staging.status() == nil {
                let folder: Int32 = staging.folder.descriptor.number
                try checked(linkat(AT_FDCWD, file.descriptor.path, folder, staging.name, AT_SYMLINK_FOLLOW))
            }
            try staging.move(to: target)
            result.Version = try file.descriptor.status().version
        } else {
            let unpacked: [StorePlace] = try staging.children()
            guard unpacked.count == 1 else {
                throw Failure(.invalidArgument, "the archive must have exactly one file or folder at its top")
            }
            if options.replacement == .aside {
                let isInPlace: Bool = try mounted.hasFile(existing) && unpacked[0].status()?.kind == .file
                if !isInPlace { try mounted.checkMovable(target, title: root.title(path)) }
                result.KeptAs = try Self.swap(unpacked[0], for: target, isInPlace: isInPlace)
            } else {
                try TreeMerge.merge(unpacked[0], into: target, title: root.title(path), mounted)
            }
        }
        try target.folder.descriptor.synchronize()
        return result
    }

    /// The former entry keeps its name inside a new hidden folder. With another extension, a web server would send a
    /// script as text, and beside the new one, a program would load both.
    ///
    /// - Parameter isInPlace: both are files, and the target keeps its inode.
    /// - Returns: the former entry's path from the target's folder; nil if there was none.
    private static func swap(_ new: StorePlace, for target: StorePlace, isInPlace: Bool) throws(Errno) -> String? {
        guard let existing = try target.status() else {
            try new.move(to: target)
            return nil
        }
        let time: String = Clock.wallTime.rfc3339.prefix(19).filter { $0 != ":" }
        let name: String =
            ".before-restore-\(time)-\(Hexadecimal.text(of: [.random(in: 0...255), .random(in: 0...255)]))"
        let folder = StorePlace(folder: target.folder, name: nullTerminated(name.utf8))
        try folder.makeFolder(mode: 0o700)
        let aside = StorePlace(folder: try folder.openFolder(), name: target.name)
        // The folder is empty only after a failure.
        defer { unlinkat(target.folder.descriptor.number, folder.name, AT_REMOVEDIR) }
        if isInPlace {
            try aside.open(O_WRONLY | O_CREAT | O_EXCL, mode: existing.st_mode & 0o777).descriptor.setOwner(
                like: existing)
            try aside.rewrite(from: try target.openForReading())
            try target.rewrite(from: try new.openForReading())
            return name + "/" + target.text
        }
        try target.move(to: aside)
        do {
            try new.move(to: target)
        } catch {
            try aside.move(to: target)
            throw error
        }
        return name + "/" + target.text
    }
}

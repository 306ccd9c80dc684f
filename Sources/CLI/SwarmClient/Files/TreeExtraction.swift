import Archives
import Glibc
import LinuxSystem
package import NIOCore

/// Extracts an archive below a local directory. The archive comes from a container and is untrusted: no path or link in
/// it can escape the directory.
package struct TreeExtraction: ~Copyable {
    /// A file's name, which need not be UTF-8.
    private typealias Name = [CChar]

    private let root: AnchoredFolder
    private var reader: TarReader = TarReader(keepsBytes: true)
    /// Whether the archive's paths begin with the name of the requested file or directory.
    private let hasRootName: Bool
    /// The local name of the archive's root.
    private let name: Name
    private var file: (descriptor: SharedDescriptor, entry: TarEntry)?
    /// Directories get their permissions and times last, because they may be read-only.
    private var folders: [(path: [Name], entry: TarEntry)] = []
    package private(set) var writtenBytes: Int64 = 0

    package init(folder: String, name: String, hasRootName: Bool) throws {
        do throws(Errno) {
            root = try AnchoredFolder(path: folder)
        } catch { throw CommandFailure("cannot write to \(folder): \(error)") }
        self.name = Array(name.utf8CString.dropLast())
        self.hasRootName = hasRootName
    }

    /// Whether the archive's end has been read.
    package var isComplete: Bool { reader.isComplete }

    package mutating func add(_ piece: ByteBuffer) throws {
        for part in try reader.add(piece) { try take(part) }
    }

    private mutating func take(_ part: TarReader.Part) throws {
        switch part {
        case .content(let bytes):
            guard let file else { return }
            do throws(Errno) {
                try file.descriptor.descriptor.write(all: bytes.readableBytesView)
            } catch { throw TreeExtraction.failure(file.entry, error) }
            writtenBytes += Int64(bytes.readableBytes)
        case .entry(let entry):
            finishFile()
            do throws(Errno) {
                try begin(entry)
            } catch { throw TreeExtraction.failure(entry, error) }
        }
    }

    /// Must be called after the last piece.
    package mutating func finish() throws {
        finishFile()
        for (path, entry) in folders.reversed() {
            do throws(Errno) {
                let folder = try open(path[...], O_RDONLY | O_DIRECTORY)
                TreeExtraction.finish(folder, entry)
            } catch { throw TreeExtraction.failure(entry, error) }
        }
        folders = []
    }

    private mutating func finishFile() {
        if let file { TreeExtraction.finish(file.descriptor.descriptor, file.entry) }
        file = nil
    }

    private mutating func begin(_ entry: TarEntry) throws(Errno) {
        guard let path = path(entry.path) else {
            Console.error("WARNING: skipped \(TreeExtraction.title(of: entry)): it is outside of the copied folder")
            return
        }
        let parent = try createFolders(path.dropLast())
        let last: [CChar] = (path.last ?? []) + [0]
        switch entry.kind {
        case .folder:
            if !path.isEmpty, let kind = TreeExtraction.kind(last, in: parent), kind != S_IFDIR {
                try TreeExtraction.remove(last, in: parent)
            }
            _ = try createFolders(path[...])
            folders.append((path, entry))
        case .file:
            try TreeExtraction.remove(last, in: parent)
            let number = openat(parent.number, last, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0o600)
            guard number != -1 else { throw Errno.current }
            file = (SharedDescriptor(OwnedDescriptor(adopting: number)), entry)
        case .link(let target):
            try TreeExtraction.remove(last, in: parent)
            let bytes: [CChar] = TreeExtraction.bytes(of: target[...]) + [0]
            guard symlinkat(bytes, parent.number, last) == 0 else { throw Errno.current }
        case .hardLink(let target):
            guard let other = self.path(target) else { return }
            let source = try open(other[...], File.pathOnly)
            try TreeExtraction.remove(last, in: parent)
            guard linkat(AT_FDCWD, source.path, parent.number, last, AT_SYMLINK_FOLLOW) == 0 else {
                throw Errno.current
            }
        case .other:
            Console.error("WARNING: skipped \(TreeExtraction.title(of: entry)): it is a device or a pipe")
        }
    }

    /// Returns an entry's local path; nil if it contains `..`.
    private func path(_ text: String) -> [Name]? {
        var parts: [Substring] = text.split(separator: "/").filter { $0 != "." }
        guard !parts.contains("..") else { return nil }
        if hasRootName, !parts.isEmpty { parts.removeFirst() }
        return (name.isEmpty ? [] : [name]) + parts.map(TreeExtraction.bytes)
    }

    private func open(_ path: ArraySlice<Name>, _ flags: Int32) throws(Errno) -> OwnedDescriptor {
        let slash: CChar = CChar(UInt8(ascii: "/"))
        return try root.open(Array(path.joined(separator: [slash])) + [0], flags)
    }

    private func createFolders(_ path: ArraySlice<Name>) throws(Errno) -> OwnedDescriptor {
        do throws(Errno) {
            return try open(path, File.pathOnly | O_DIRECTORY)
        } catch {
            guard error == .noSuchFile, let last = path.last else { throw error }
            let parent = try createFolders(path.dropLast())
            if mkdirat(parent.number, last + [0], 0o755) == -1, Errno.current != .exists { throw Errno.current }
            return try open(path, File.pathOnly | O_DIRECTORY)
        }
    }

    /// Recovers the bytes of a text from the reader, which has one character for each.
    private static func bytes(of text: Substring) -> [CChar] {
        text.unicodeScalars.map { CChar(truncatingIfNeeded: $0.value) }
    }

    private static func title(of entry: TarEntry) -> String {
        String(decoding: bytes(of: entry.path[...]).map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }

    private static func kind(_ name: [CChar], in folder: borrowing OwnedDescriptor) -> mode_t? {
        var status = stat()
        return fstatat(folder.number, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Removes an existing entry. Fails for a directory.
    private static func remove(_ name: [CChar], in folder: borrowing OwnedDescriptor) throws(Errno) {
        if unlinkat(folder.number, name, 0) == -1, Errno.current != .noSuchFile { throw Errno.current }
    }

    private static func finish(_ descriptor: borrowing OwnedDescriptor, _ entry: TarEntry) {
        fchmod(descriptor.number, entry.mode)
        PortableAttributes.setContent(entry.attributes, ofFile: descriptor.number)
        let time = timespec(tv_sec: Int(entry.modified), tv_nsec: 0)
        var times = [time, time]
        futimens(descriptor.number, &times)
    }

    private static func failure(_ entry: TarEntry, _ error: Errno) -> CommandFailure {
        CommandFailure("cannot write \(title(of: entry)): \(error)")
    }
}

package import Archives
import Glibc
import LinuxSystem
import NIOCore

/// Extracts an archive below a local directory. The archive comes from a container and is untrusted: no path or link in
/// it can escape the directory.
package struct TreeExtraction: ~Copyable {
    private let root: AnchoredFolder
    /// Whether the archive's paths begin with the name of the requested file or directory.
    private let hasRootName: Bool
    /// The local name of the archive's root.
    private let name: String
    private var file: (descriptor: SharedDescriptor, entry: TarEntry)?
    /// Directories get their permissions and times last, because they may be read-only.
    private var folders: [(path: String, entry: TarEntry)] = []
    package private(set) var writtenBytes: Int64 = 0

    package init(folder: String, name: String, hasRootName: Bool) throws {
        do throws(Errno) {
            root = try AnchoredFolder(path: folder)
        } catch { throw CommandFailure("cannot write to \(folder): \(error)") }
        self.name = name
        self.hasRootName = hasRootName
    }

    package mutating func add(_ part: TarReader.Part) throws {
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

    /// Must be called after the last part.
    package mutating func finish() throws {
        finishFile()
        for (path, entry) in folders.reversed() {
            do throws(Errno) {
                let folder = try root.open(path, O_RDONLY | O_DIRECTORY)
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
            Console.error("WARNING: skipped \(entry.path): it is outside of the copied folder")
            return
        }
        let parent = try root.createFolders(PathText.parent("/" + path))
        let last = PathText.name(path)
        switch entry.kind {
        case .folder:
            if !path.isEmpty, let kind = TreeExtraction.kind(last, in: parent), kind != S_IFDIR {
                try TreeExtraction.remove(last, in: parent)
            }
            _ = try root.createFolders("/" + path)
            folders.append(("/" + path, entry))
        case .file:
            try TreeExtraction.remove(last, in: parent)
            let number = openat(parent.number, last, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0o600)
            guard number != -1 else { throw Errno.current }
            file = (SharedDescriptor(OwnedDescriptor(adopting: number)), entry)
        case .link(let target):
            try TreeExtraction.remove(last, in: parent)
            guard symlinkat(target, parent.number, last) == 0 else { throw Errno.current }
        case .hardLink(let target):
            guard let other = self.path(target) else { return }
            let source = try root.openPath("/" + other)
            try TreeExtraction.remove(last, in: parent)
            guard linkat(AT_FDCWD, source.path, parent.number, last, AT_SYMLINK_FOLLOW) == 0 else {
                throw Errno.current
            }
        case .other:
            Console.error("WARNING: skipped \(entry.path): it is a device or a pipe")
        }
    }

    /// Returns an entry's local path; nil if it contains `..`.
    private func path(_ text: String) -> String? {
        var parts = text.split(separator: "/").filter { $0 != "." }.map(String.init)
        guard !parts.contains("..") else { return nil }
        if hasRootName, !parts.isEmpty { parts.removeFirst() }
        return ((name.isEmpty ? [] : [name]) + parts).joined(separator: "/")
    }

    private static func kind(_ name: String, in folder: borrowing OwnedDescriptor) -> mode_t? {
        var status = stat()
        return fstatat(folder.number, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Removes an existing entry. Fails for a directory.
    private static func remove(_ name: String, in folder: borrowing OwnedDescriptor) throws(Errno) {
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
        CommandFailure("cannot write \(entry.path): \(error)")
    }
}

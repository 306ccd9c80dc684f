import Compose
import Glibc
import LinuxSystem
import SwarmClient

/// A folder that takes kept files. Their paths are another user's input.
package struct KeptFolder {
    let root: String

    package init(root: String) { self.root = root }

    /// Writes nothing if any file is in the way. Files may hold passwords, so only their owner can read them.
    ///
    /// - Parameter folder: it becomes the root, or a folder below it if some files are outside of it.
    /// - Returns: the paths of the files.
    package func write(_ files: [String: [UInt8]], around folder: String, overwrites: Bool) throws -> [String] {
        let named = try files.sorted { $0.key < $1.key }.map { (names: try Self.names(in: $0.key), bytes: $0.value) }
        var base = try Self.names(in: folder)
        while !base.isEmpty, !named.allSatisfy({ $0.names.dropLast().starts(with: base) }) { base.removeLast() }
        var due: [(folder: String, path: String, bytes: [UInt8])] = []
        for (names, bytes) in named {
            var (parent, path, status) = (root, root, stat())
            for name in names.dropFirst(base.count) {
                (parent, path) = (path, path + "/" + name)
                if lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFLNK {
                    throw CommandFailure(
                        "nothing was written, because \(path) is a symbolic link: choose another folder")
                }
            }
            if !overwrites, File.exists(path), (try? File.read(path, maximumBytes: ComposeLoader.fileBytes)) != bytes {
                throw CommandFailure(
                    "nothing was written, because \(path) exists: choose another folder, or add --force")
            }
            due.append((parent, path, bytes))
        }
        for (folder, path, bytes) in due where overwrites || !File.exists(path) {
            do throws(Errno) {
                try File.createFolders(folder)
                if overwrites { unlink(path) }
                try File.open(path, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600).write(all: bytes)
            } catch { throw CommandFailure("cannot write \(path): \(error)") }
        }
        return due.map(\.path)
    }

    /// Splits at the bytes that the kernel splits at.
    static func names(in path: String) throws -> [String] {
        let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        guard !names.contains(where: { $0 == "." || $0 == ".." || $0.utf8.contains(0) }) else {
            throw CommandFailure("nothing was written, because the kept path \(path) could lead out of the folder")
        }
        return names
    }
}

import Glibc

/// Removes directory trees of any depth and with any bytes in their names, because containers control both.
///
/// The walk is iterative and holds at most two directories open. It ascends through `..`, and verifies that this leads
/// back to the directory that it came from.
enum TreeRemoval {
    /// A directory that is being emptied: its name and its parent.
    private struct Level {
        var name: [CChar]
        var parent: FileIdentity
    }

    /// Removes an entry recursively, without following symlinks; succeeds if it does not exist.
    static func remove(_ name: [CChar], in parent: borrowing OwnedDescriptor) throws(Errno) {
        if try removeEntry(name, in: parent.number) { return }
        var levels = [Level(name: name, parent: try FileIdentity(parent))]
        var current = try openFolder(name, in: parent)
        while let level = levels.last {
            if let inner = try removeEntries(of: current) {
                levels.append(Level(name: inner, parent: try FileIdentity(current)))
                let next = try openFolder(inner, in: current)
                current = consume next
                continue
            }
            let above = try openFolder([46, 46, 0], in: current)
            // If the directory was moved concurrently, `..` is another directory, which must not be touched.
            guard try FileIdentity(above) == level.parent else { throw .busy }
            if unlinkat(above.number, level.name, AT_REMOVEDIR) == -1, Errno.current != .noSuchFile {
                throw Errno.current
            }
            levels.removeLast()
            current = consume above
        }
    }

    private static func openFolder(
        _ name: [CChar], in parent: borrowing OwnedDescriptor
    ) throws(Errno) -> OwnedDescriptor {
        let number = parent.number
        return OwnedDescriptor(
            adopting: try retrying { openat(number, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) })
    }

    /// Returns whether the entry is gone; false for a non-empty directory.
    private static func removeEntry(_ name: [CChar], in parent: Int32) throws(Errno) -> Bool {
        if unlinkat(parent, name, 0) == 0 { return true }
        let refusal = Errno.current
        if refusal == .noSuchFile { return true }
        guard refusal == .isDirectory || refusal == .operationNotPermitted else { throw refusal }
        if unlinkat(parent, name, AT_REMOVEDIR) == 0 { return true }
        switch Errno.current {
        case .noSuchFile: return true
        case .notEmpty, .exists: return false
        case .notDirectory: throw refusal
        case let error: throw error
        }
    }

    /// Removes entries until it finds a non-empty subdirectory, and returns its name; nil when nothing is left.
    private static func removeEntries(of folder: borrowing OwnedDescriptor) throws(Errno) -> [CChar]? {
        let copy = try folder.duplicate()
        guard let stream = fdopendir(copy.number) else { throw Errno.current }
        _ = copy.release()
        defer { closedir(stream) }
        // Repeat until a pass finds nothing: a removal may move entries that were not read yet (readdir(3p)).
        while true {
            rewinddir(stream)
            var count = 0
            while true {
                errno = 0
                guard let entry = readdir(stream) else {
                    if errno != 0 { throw Errno.current }
                    break
                }
                let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                    bytes.prefix { $0 != 0 }.map { CChar(bitPattern: $0) } + [0]
                }
                if name == [46, 0] || name == [46, 46, 0] { continue }
                count += 1
                if try !removeEntry(name, in: folder.number) { return name }
            }
            if count == 0 { return nil }
        }
    }
}

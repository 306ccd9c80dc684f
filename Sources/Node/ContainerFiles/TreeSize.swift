public import Glibc
public import LinuxSystem
import Synchronization

/// Sums file sizes below a directory, counting hard-linked files once.
public enum TreeSize {
    public static func bytes(below path: String) throws(Errno) -> Int64 {
        var total: Int64 = 0
        try visit(below: path) { if $0.st_mode & S_IFMT != S_IFDIR { total += Int64($0.st_size) } }
        return total
    }

    /// Passes the status of each directory, regular file and link. Files deleted during the walk are skipped.
    public static func visit(below path: String, _ body: (stat) -> Void) throws(Errno) {
        var seen: Set<Inode> = []
        let top: OwnedDescriptor
        do throws(Errno) {
            top = try File.open(path, O_RDONLY | O_DIRECTORY)
        } catch {
            // A container that never started has no upper directory.
            if error == .noSuchFile { return }
            throw error
        }
        var folders = [SharedDescriptor(top)]
        var names = [try folders[0].descriptor.names()]
        while let folder = folders.last {
            guard let name = names[names.count - 1].popLast().map(nullTerminated) else {
                folders.removeLast()
                names.removeLast()
                continue
            }
            guard let status = try folder.descriptor.status(of: name) else { continue }
            switch status.st_mode & S_IFMT {
            case S_IFDIR:
                body(status)
                guard folders.count < ContainerFileLimits.depthFolders else { throw .nameTooLong }
                guard let inner = try? folder.descriptor.open(name, O_RDONLY | O_DIRECTORY) else { continue }
                folders.append(SharedDescriptor(inner))
                names.append(try folders[folders.count - 1].descriptor.names())
            case S_IFREG, S_IFLNK:
                if status.st_nlink > 1, !seen.insert(Inode(status)).inserted { continue }
                body(status)
            default: break
            }
        }
    }
}

/// Caches layer sizes, which never change.
final class LayerSizeCache: Sendable {
    private let known = Mutex<[String: Int64]>([:])

    func bytes(of layer: String) throws(Errno) -> Int64 {
        if let bytes = known.withLock({ $0[layer] }) { return bytes }
        let bytes = try TreeSize.bytes(below: layer)
        known.withLock { known in
            if known.count >= ContainerFileLimits.layerSizes { known = [:] }
            known[layer] = bytes
        }
        return bytes
    }
}

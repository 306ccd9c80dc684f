import Glibc
public import LinuxSystem
import Synchronization

/// Sums file sizes below a directory, counting hard-linked files once.
public enum TreeSize {
    /// Files deleted during the walk are skipped.
    public static func bytes(below path: String) throws(Errno) -> Int64 {
        var total: Int64 = 0
        var seen: Set<Inode> = []
        let top: OwnedDescriptor
        do throws(Errno) {
            top = try File.open(path, O_RDONLY | O_DIRECTORY)
        } catch {
            // A container that never started has no upper directory.
            if error == .noSuchFile { return 0 }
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
                guard folders.count < ContainerFileLimits.depthFolders else { throw .nameTooLong }
                guard let inner = try? folder.descriptor.open(name, O_RDONLY | O_DIRECTORY) else { continue }
                folders.append(SharedDescriptor(inner))
                names.append(try folders[folders.count - 1].descriptor.names())
            case S_IFREG, S_IFLNK:
                if status.st_nlink > 1, !seen.insert(Inode(status)).inserted { continue }
                total += Int64(status.st_size)
            default: break
            }
        }
        return total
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

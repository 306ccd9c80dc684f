import Glibc
import LinuxSystem

/// Mount points that the runtime created in a container are not the container's changes, and belong in no image.
extension ContainerFiles {
    /// Removes empty mount points at these paths, and parent directories that become empty, unless the image contains
    /// them. Call after the container has exited.
    public func removeMountPoints(_ paths: [String], of tree: ContainerTree) async throws {
        try await copyWork {
            try reporting("clear the places of mounts") {
                let upper = try AnchoredFolder(path: tree.upper)
                // Deepest paths first.
                for path in paths.map({ ContainerPath($0).names }).sorted(by: { $0.count > $1.count }) {
                    for length in stride(from: path.count, to: 0, by: -1) {
                        let names = Array(path.prefix(length))
                        guard try !ContainerFiles.isInImage(names, tree.layers),
                            ContainerFiles.removeEmpty(names, in: upper)
                        else { break }
                    }
                }
            }
        }
    }

    private static func isInImage(_ names: [String], _ layers: [String]) throws(Errno) -> Bool {
        for layer in layers {
            let root = try AnchoredFolder(path: layer)
            do throws(Errno) {
                _ = try root.open("/" + names.joined(separator: "/"), File.pathOnly | O_NOFOLLOW)
                return true
            } catch {
                guard [.noSuchFile, .notDirectory, .tooManyLinks].contains(error) else { throw error }
            }
        }
        return false
    }

    /// - Returns: false if the path is missing or not empty.
    private static func removeEmpty(_ names: [String], in upper: borrowing AnchoredFolder) -> Bool {
        guard let name = names.last else { return false }
        do {
            let parent = try upper.open("/" + names.dropLast().joined(separator: "/"), File.pathOnly | O_DIRECTORY)
            guard let status = try parent.status(of: nullTerminated(name.utf8)) else { return false }
            switch status.st_mode & S_IFMT {
            case S_IFDIR: return unlinkat(parent.number, name, AT_REMOVEDIR) == 0
            case S_IFREG where status.st_size == 0: return unlinkat(parent.number, name, 0) == 0
            default: return false
            }
        } catch { return false }
    }
}

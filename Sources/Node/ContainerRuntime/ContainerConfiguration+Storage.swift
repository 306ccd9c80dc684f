import Glibc
import LaunchProtocol

extension ContainerConfiguration {
    /// Whether a writable data mount is still empty, so that the program may be about to initialize it.
    public var hasEmptyStorage: Bool {
        mounts.contains { mount in
            if mount.isReadOnly { return false }
            return switch mount.kind {
            case .bind(let source, _, _): ContainerConfiguration.isEmptyFolder(source)
            case .part(let folder, let path): ContainerConfiguration.isEmptyFolder("\(folder)/\(path)")
            case .tmpfs: !ContainerConfiguration.foldersWithoutData.contains(mount.target)
            case .image: false
            }
        }
    }

    /// Directories for temporary files, which programs do not need to initialize.
    private static let foldersWithoutData: Set = ["/dev/shm", "/run", "/tmp", "/var/run", "/var/tmp"]

    /// Ignores the `lost+found` of a dedicated file system. Reads only the first entries of a large directory.
    private static func isEmptyFolder(_ path: String) -> Bool {
        guard let stream = opendir(path) else { return false }
        defer { closedir(stream) }
        while let entry = readdir(stream) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) { tuple in
                tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if ![".", "..", "lost+found"].contains(name) { return false }
        }
        return true
    }
}

import Glibc
import LinuxSystem

/// The folders in which vendors' tools put their CDI files. All calls block.
public struct DeviceFolders: Sendable {
    /// Differs if a file has been added, removed or written.
    public struct Stamp: Hashable, Sendable {
        fileprivate var files: [String: [Int]] = [:]
    }

    private let paths: [String]

    /// - Parameter paths: the later folder's devices replace those of the earlier one.
    public init(_ paths: [String] = ["/etc/cdi", "/var/run/cdi"]) {
        self.paths = paths
    }

    public func read() -> DeviceCatalog { DeviceCatalog(paths.map(Self.read(folder:))) }

    /// Costs two failing system calls on a node without the folders.
    public var stamp: Stamp {
        var stamp: Stamp = Stamp()
        for path in paths.flatMap({ ((try? Self.files(in: $0)) ?? []).prefix(DeviceFileLimits.filesPerFolder + 1) }) {
            var status: stat = stat()
            guard stat(path, &status) == 0 else { continue }
            let change: timespec = status.st_ctim
            stamp.files[path] = [Int(truncatingIfNeeded: status.st_ino), status.st_size, change.tv_sec, change.tv_nsec]
        }
        return stamp
    }

    private static func files(in folder: String) throws(Errno) -> [String] {
        try File.names(in: folder).filter { $0.hasSuffix(".json") || $0.hasSuffix(".yaml") }.map { "\(folder)/\($0)" }
    }

    private static func read(folder: String) -> DeviceCatalog.Folder {
        let paths: [String]
        do throws(Errno) {
            paths = try files(in: folder)
        } catch {
            return error == .noSuchFile ? [] : [(folder, .failure(FileDefect(error.description)))]
        }
        let limit: Int = DeviceFileLimits.filesPerFolder
        var files: DeviceCatalog.Folder = paths.prefix(limit).map { path in
            (path, Result { () throws(FileDefect) in try DeviceFile(try bytes(of: path)) })
        }
        if paths.count > limit {
            files.append((folder, .failure(FileDefect("only the first \(limit) of its files are read"))))
        }
        return files
    }

    private static func bytes(of path: String) throws(FileDefect) -> [UInt8] {
        do throws(Errno) {
            // Opening a pipe would otherwise wait for a writer.
            return try File.open(path, O_RDONLY | O_NONBLOCK).readAll(maximumBytes: DeviceFileLimits.fileBytes)
        } catch {
            throw FileDefect(
                error.rawValue == EFBIG ? "it has more than \(DeviceFileLimits.fileBytes) bytes" : error.description)
        }
    }
}

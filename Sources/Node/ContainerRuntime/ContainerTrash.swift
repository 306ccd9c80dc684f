import Glibc
import LinuxSystem
import Primitives

/// A trash directory for removed containers. Deleting their files can take long, so it happens in the background.
final class ContainerTrash: Sendable {
    private let place: String
    private let thread: BlockingPool

    /// Resumes the deletions that an earlier daemon left unfinished.
    ///
    /// - Parameter stateFolder: the parent of the container directories. The trash is its sibling, on the same file
    ///   system.
    init(besides stateFolder: String) throws(Failure) {
        place = stateFolder + ".removed"
        thread = try ContainerRuntime.attempt("start threads") { () throws(Errno) in try BlockingPool(threads: 1) }
        // The trash does not exist before the first removal.
        for name in (try? File.names(in: place)) ?? [] { delete(place + "/" + name) }
    }

    /// Moves a directory to the trash; its path is free when this returns. Succeeds if it does not exist.
    func take(_ folder: String, id: String) throws(Errno) {
        // A full disk has no room for the trash.
        guard (try? File.createFolders(place, mode: 0o700)) != nil else { return try File.removeTree(folder) }
        // Random suffix: a container with the same id may be removed before this deletion finishes.
        let new = "\(place)/\(id).\(UInt64.random(in: 0 ... .max))"
        if rename(folder, new) == 0 { return delete(new) }
        if Errno.current != .noSuchFile { try File.removeTree(folder) }
    }

    func contains(_ id: String) -> Bool { (try? File.names(in: place))?.contains { $0.hasPrefix(id + ".") } == true }

    private func delete(_ path: String) {
        // After a failure, the next daemon retries.
        thread.give { try? File.removeTree(path) }
    }
}

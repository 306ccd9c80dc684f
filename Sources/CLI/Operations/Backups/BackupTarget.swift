import AsyncHTTPClient
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
package import NIOCore
import NIOHTTP1
import StackClient
package import SwarmClient

/// The destination of a backup.
package protocol BackupTarget {
    /// For the message after the commit.
    var name: String { get }
    func write(_ buffer: ByteBuffer) throws
    /// Called once the backup is complete.
    func commit() async throws
    func abandon()
}

/// Collects the backup, and then has the manager store it in a repository.
package final class RepositoryTarget: BackupTarget {
    package private(set) var name = ""
    private let location: String
    private let engine: EngineClient
    private var content = ByteBuffer()

    package init(location: String, engine: EngineClient) {
        self.location = location
        self.engine = engine
    }

    package func write(_ buffer: ByteBuffer) { content.writeImmutableBuffer(buffer) }

    package func commit() async throws {
        let answer = try await engine.answer(
            "POST", ["swarm", "backups", "cluster"], BackupAnswer.query(repository: location), body: .bytes(content))
        let stored = try await engine.decoded(answer, as: Docker.BackupLine.self)
        name = "snapshot \(BackupText.short(stored.Snapshot ?? "")) in \(stored.Repository ?? "")"
    }

    package func abandon() {}
}

/// Writes the backup to standard output, for another program.
package struct StandardOutput: BackupTarget {
    package let name = "standard output"

    package init() throws {
        if Console.isTerminal {
            throw CommandFailure("refusing to write the backup to the terminal: name a file or use a pipe")
        }
    }

    package func write(_ buffer: ByteBuffer) throws {
        do {
            try buffer.withUnsafeReadableBytes(OutputWriter(STDOUT_FILENO, exitsWhenUnread: false).writeBlocking)
        } catch is OutputWriter.Unread {
            throw CommandFailure("the backup is incomplete: the program that reads standard output has ended")
        }
    }

    package func commit() {}
    package func abandon() {}
}

/// A file readable only by its owner, which gets its name only once it is complete and synced.
package struct AtomicFile: BackupTarget {
    let path: String
    package let name: String
    private let aside: String
    private let file: SharedDescriptor

    /// - Parameter path: if it is a symbolic link, the link's target is replaced.
    /// - Throws: ``CommandFailure`` if the path is not a regular file, or the file cannot be created.
    package init(path: String) throws {
        let resolved = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        var status = stat()
        if stat(resolved, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
            throw CommandFailure(
                "\(path) is not a regular file and is not replaced: name another one, or - for standard output")
        }
        self.path = resolved
        self.name = path
        // Another backup may be written to the same name at the same time.
        var name = Array((resolved + ".part.XXXXXX").utf8CString)
        let descriptor = mkstemp(&name)
        guard descriptor >= 0 else {
            throw CommandFailure("cannot write to the folder of \(resolved): \(String(cString: strerror(errno)))")
        }
        aside = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        file = SharedDescriptor(OwnedDescriptor(adopting: descriptor))
    }

    package func write(_ buffer: ByteBuffer) throws {
        do { try buffer.withUnsafeReadableBytes { try file.descriptor.write(buffer: $0) } } catch {
            throw CommandFailure("cannot write \(path): \(error)")
        }
    }

    package func commit() throws {
        try file.descriptor.synchronize()
        guard rename(aside, path) == 0 else {
            throw CommandFailure("cannot write \(path): \(String(cString: strerror(errno)))")
        }
        try DirectorySync.keep(path)
    }

    /// Like ``commit()``, but never replaces an existing file.
    package func commitNew() throws {
        try file.descriptor.synchronize()
        guard link(aside, path) == 0 else {
            throw CommandFailure("cannot create \(path): \(String(cString: strerror(errno)))")
        }
        unlink(aside)
        try DirectorySync.keep(path)
    }

    package func abandon() { unlink(aside) }
}

/// Persists a file's directory entry.
private enum DirectorySync {
    /// Syncs the parent directory: a backup is useless if its key file is lost.
    static func keep(_ path: String) throws {
        do throws(Errno) {
            try File.synchronizeFolder(of: path)
        } catch {
            // Some file systems cannot sync directories (fsync(2)).
            if error == .invalidArgument { return }
            throw CommandFailure(
                "\(path) is written, but may be lost in a power failure, as its folder cannot be synced: \(error)")
        }
    }
}

import AgentCore
import ClusterModel
import ContainerRuntime
import Glibc
import LinuxSystem
import Primitives
import WorkerNode

/// Finds the running tasks that have an ``SQLiteFile`` in WAL mode bound alone.
struct BoundDatabaseFiles: Sendable {
    /// How long a new task's files are read at each call. Most programs choose the mode at their start, and the
    /// deployment should still name it.
    private static let watchDuration = Duration.seconds(30)

    private struct Reading: Sendable {
        /// The targets that are regular files, or may be.
        var files: [String]
        var logged: [String] = []
        let watchEnd: Instant
    }

    private var readings: [TaskID: Reading] = [:]

    /// - Parameter isDue: read the files of all tasks, because a program can change the mode at any time.
    mutating func measure(_ running: [ClusterTask], _ tasks: ContainerTasks, isDue: Bool) async -> [Shortfall] {
        let former = exchange(&readings, with: [:])
        var found: [Shortfall] = []
        for task in running {
            var reading =
                former[task.id]
                ?? Reading(
                    files: task.spec.container.bindsWithoutLastingNeighbors, watchEnd: Clock.now + Self.watchDuration)
            if !reading.files.isEmpty, isDue || Clock.now < reading.watchEnd,
                let pid = tasks.container(of: task.id)?.pid
            {
                let last = reading
                let next = try? await OwnThread.run("shortfalls") { try Self.read(last, in: "/proc/\(pid)/root") }
                reading = next ?? last
            }
            readings[task.id] = reading
            if reading.logged.isEmpty { continue }
            let reason =
                "\(reading.logged.joined(separator: ", ")) is in WAL mode and bound as a single file, so its -wal file "
                + "is in the container. A crash loses those commits, and no backup has them"
            found.append(Shortfall(.writeAheadLog, reason: reason, remedy: SQLiteFile.remedy, service: task.serviceID))
        }
        return found.sorted { $0.reason < $1.reason }
    }

    private static func read(_ last: Reading, in root: String) throws -> Reading {
        let folder = try AnchoredFolder(path: root)
        var (next, status) = (Reading(files: [], watchEnd: last.watchEnd), stat())
        for target in last.files {
            guard let opened = try? SharedDescriptor(folder.openPath(target)) else {
                next.files.append(target)
                continue
            }
            defer { withExtendedLifetime(opened) {} }
            // Opening a device or a pipe for reading has effects.
            guard fstat(opened.descriptor.number, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { continue }
            next.files.append(target)
            let header = try? File.open(opened.descriptor.path, O_RDONLY | O_NONBLOCK).read(
                upTo: SQLiteFile.headerBytes)
            if SQLiteFile.usesWriteAheadLog(header ?? []) { next.logged.append(target) }
        }
        return next
    }
}

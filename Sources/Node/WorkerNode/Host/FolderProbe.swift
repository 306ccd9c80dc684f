import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization

/// Answers the managers' questions about this node's paths. Each path is read on a thread of its own, because a share
/// may hang.
package final class FolderProbe: Sendable {
    /// A path stays unknown after this time. It is shorter than the managers' timeouts.
    private static let timeout = Duration.seconds(2)
    private static let pollInterval = Duration.milliseconds(2)
    private static let threadsMax = 64
    /// A folder with more directories than this counts as having files.
    private static let visitedFoldersMax = 64
    private static let countedEntriesMax: UInt32 = 1_000
    /// Entries that a new file system or a checkout puts into a folder without data.
    static let placeholders = PathState.placeholders.union([".", "..", "lost+found"])
    static let localFileSystems: Set = ["ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "tmpfs", "overlay"]

    private final class Findings: Sendable {
        let states = Mutex<[String: PathState]>([:])
    }

    private let sockets: APISockets
    private let busy = Mutex<Set<String>>([])
    private let inventories = FolderInventories()

    init(_ sockets: APISockets) { self.sockets = sockets }

    func answer(_ inquiry: PathInquiry) async throws -> PathInquiry {
        let (findings, deadline) = (Findings(), Clock.now + Self.timeout)
        let disks = try await OwnThread.run("paths") { try Disks() }
        let compared = inquiry.states.map(\.path).filter { $0.hasPrefix(PathState.inventoryPrefix) }
        var waiting = Set(inquiry.states.map(\.path)).subtracting(compared)
        let count = waiting.count
        while Clock.now < deadline, findings.states.withLock({ $0.count }) < count {
            waiting = try waiting.filter { try !begin($0, disks, findings) }
            try await Clock.sleep(for: Self.pollInterval)
        }
        var answer = inquiry
        answer.states = findings.states.withLock { Array($0.values) }
        answer.states += try await inventories.answer(compared)
        return answer
    }

    /// Returns false while an earlier reading of the path lasts, or all threads are taken.
    private func begin(_ path: String, _ disks: Disks, _ findings: Findings) throws -> Bool {
        guard busy.withLock({ $0.count < Self.threadsMax && $0.insert(path).inserted }) else { return false }
        do {
            try SystemThread.start(name: "paths") { [self] in
                var state = Self.state(of: sockets.source(ofBind: path), disks)
                state.path = path
                if DockerFolder.isAbsent(path) { state.content = .empty }
                findings.states.withLock { [state] in $0[path] = state }
                busy.withLock { _ = $0.remove(path) }
            }
        } catch {
            busy.withLock { _ = $0.remove(path) }
            throw error
        }
        return true
    }

    /// The mount points that the machine has, and those of fstab that it lacks.
    package struct Disks: Sendable {
        let mounted: [[Substring]]
        let unmounted: [[Substring]]
        /// The mount points of file systems that other machines may have too.
        private(set) var shares: [[Substring]] = []

        init() throws {
            let mounts = try MountInfo.ofProcess("self")
            self.init(
                fstab: File.exists("/etc/fstab") ? try File.readText("/etc/fstab") : "",
                mountPoints: mounts.map(\.mountPoint))
            shares = mounts.filter { !FolderProbe.localFileSystems.contains($0.fileSystem) }.map(\.mountPoint.pathNames)
        }

        init(fstab: String, mountPoints: [String]) {
            let present = mountPoints.map(\.pathNames)
            mounted = present
            unmounted = Self.entries(of: fstab, present: present).map(\.names).filter { !present.contains($0) }
        }

        /// The mount points of fstab, except for the root.
        package static func entries(of fstab: String, present: [[Substring]]) -> [(
            names: [Substring], isAutomatic: Bool
        )] {
            fstab.split(separator: "\n").compactMap { line in
                let fields = line.split(whereSeparator: \.isWhitespace)
                guard fields.count > 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/"), fields[2] != "swap" else {
                    return nil
                }
                let point = fields[1].split(separator: "\\040").joined(separator: " ")
                if point == "/" { return nil }
                // Only a point that seems unmounted is resolved, because a mounted one may hang.
                let names = present.contains(point.pathNames) ? point.pathNames : FolderProbe.resolved(point).names
                return (names, fields.count < 4 || !fields[3].split(separator: ",").contains("noauto"))
            }
        }
    }

    static func state(of path: String, _ disks: Disks) -> PathState {
        var (state, status, budget) = (PathState(path: path, .filled), stat(), visitedFoldersMax)
        if stat(path, &status) != 0 {
            // A share may deny root what it allows the container's user.
            state.content = errno == EACCES ? .filled : [ENOENT, ENOTDIR, ELOOP].contains(errno) ? .missing : .unknown
        } else {
            let isFolder = status.st_mode & S_IFMT == S_IFDIR
            if isFolder, !hasFiles(path, &budget) { state.content = .empty }
            // Many programs that copy a file keep only the seconds of its time.
            let time = status.st_mtim.tv_sec &* 1_000_000_000 &+ (isFolder ? status.st_mtim.tv_nsec : 0)
            let mark = isFolder ? UInt64(status.st_ino) : UInt64(truncatingIfNeeded: status.st_size)
            state.stamp = UInt64(truncatingIfNeeded: time) ^ mark.byteSwapped
            state.isFile = status.st_mode & S_IFMT == S_IFREG
            state.usesWriteAheadLog = usesWriteAheadLog(path, status)
        }
        let (names, depth) = resolved(path)
        let mountDepth = disks.mounted.filter { names.starts(with: $0) }.map(\.count).max() ?? 0
        (state.depth, state.mountDepth) = (UInt32(depth), UInt32(mountDepth))
        if status.st_mode & S_IFMT == S_IFDIR, !disks.shares.contains(Array(names.prefix(mountDepth))) {
            // Machines that were set up alike have equal numbers for devices and inodes.
            var system = statvfs()
            let disk = statvfs(path, &system) == 0 ? UInt64(system.f_fsid) : 0
            state.localID = UInt64(status.st_ino) ^ (UInt64(status.st_dev) &+ disk).byteSwapped
            state.entryCount = entryCount(of: path)
        }
        state.isUnmounted =
            state.content != .filled && disks.unmounted.contains { $0.count > mountDepth && names.starts(with: $0) }
        return state
    }

    /// Reads only a regular file that consists of whole pages, because reading a file of the kernel can have effects.
    private static func usesWriteAheadLog(_ path: String, _ status: stat) -> Bool {
        guard status.st_mode & S_IFMT == S_IFREG, status.st_size > 0, !path.hasPrefix("/sys/"),
            status.st_size.isMultiple(of: SQLiteFile.smallestPageBytes)
        else { return false }
        let header = try? File.open(path, O_RDONLY | O_NONBLOCK).read(upTo: SQLiteFile.headerBytes)
        return SQLiteFile.usesWriteAheadLog(header ?? [])
    }

    /// The path with the links in its existing part resolved, and the number of names in that part.
    private static func resolved(_ path: String) -> (names: [Substring], depth: Int) {
        let names = path.pathNames
        for depth in (0...names.count).reversed() {
            guard let real = realpath("/" + names.prefix(depth).joined(separator: "/"), nil) else { continue }
            defer { free(real) }
            return (String(cString: real).pathNames + names.dropFirst(depth), depth)
        }
        return (names, 0)
    }

    /// Counts the entries that an inventory would have.
    private static func entryCount(of path: String) -> UInt32 {
        guard let stream = opendir(path) else { return 0 }
        defer { closedir(stream) }
        var count: UInt32 = 0
        while count < countedEntriesMax, let entry = readdir(stream) {
            let type = Int(entry.pointee.d_type)
            if type == DT_UNKNOWN { return 0 }
            if [DT_DIR, DT_REG].contains(type), !placeholders.contains(name(of: entry)) { count += 1 }
        }
        return count
    }

    private static func name(of entry: UnsafeMutablePointer<dirent>) -> String {
        withUnsafePointer(to: &entry.pointee.d_name) { tuple in
            tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        }
    }

    /// True also for anything that cannot be read as a folder.
    private static func hasFiles(_ path: String, _ budget: inout Int) -> Bool {
        guard budget > 0, let stream = opendir(path) else { return true }
        defer { closedir(stream) }
        budget -= 1
        while let entry = readdir(stream) {
            let name = name(of: entry)
            if placeholders.contains(name) { continue }
            if Int(entry.pointee.d_type) == DT_LNK || hasFiles("\(path)/\(name)", &budget) { return true }
        }
        return false
    }
}

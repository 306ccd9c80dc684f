import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Reads whole folders for the managers. A large one takes longer than an answer may, so a later question gets its result.
final class FolderInventories: Sendable {
    /// An answer waits this long for new results. It is shorter than the interval of the managers' questions.
    private static let timeout = Duration.milliseconds(500)
    private static let pollInterval = Duration.milliseconds(5)
    /// A result is dropped once the managers have not asked for this long.
    private static let lifetime = Duration.seconds(10)
    /// The pause after a reading, as a multiple of its duration.
    private static let pauseFactor = 3
    private static let threadsMax = 8
    /// A folder counts as changing for this long after its last change.
    private static let quietTime = Duration.seconds(10)

    private struct Entry {
        var result: FolderInventory?
        var isBusy = false
        var askedAt = Clock.now
        var dueAt = Clock.now
    }

    private let entries = Mutex<[String: Entry]>([:])

    /// - Parameter questions: paths after ``PathState/inventoryPrefix``.
    func answer(_ questions: [String]) async throws -> [PathState] {
        let deadline = Clock.now + Self.timeout
        for question in questions where claim(question) { try begin(question) }
        while Clock.now < deadline, entries.withLock({ all in questions.contains { all[$0]?.isBusy == true } }) {
            try await Clock.sleep(for: Self.pollInterval)
        }
        return questions.map { question in
            var state = PathState(path: question, .unknown)
            state.inventory = entries.withLock { $0[question]?.result }
            return state
        }
    }

    /// Returns whether a new reading is due.
    private func claim(_ question: String) -> Bool {
        entries.withLock { all in
            all = all.filter { $0.value.isBusy || Clock.now < $0.value.askedAt + Self.lifetime }
            var entry = all[question] ?? Entry()
            let isDue = !entry.isBusy && entry.dueAt <= Clock.now && all.values.count(where: \.isBusy) < Self.threadsMax
            (entry.askedAt, entry.isBusy) = (Clock.now, entry.isBusy || isDue)
            all[question] = entry
            return isDue
        }
    }

    private func begin(_ question: String) throws {
        do {
            try SystemThread.start(name: "inventory") { [self] in
                let start = Clock.now
                let result = Self.inventory(of: String(question.dropFirst(PathState.inventoryPrefix.count)))
                let due = Clock.now + (Clock.now - start) * Self.pauseFactor
                entries.withLock { $0[question] = Entry(result: result, dueAt: due) }
            }
        } catch {
            entries.withLock { $0[question] = nil }
            throw error
        }
    }

    /// Links and special files do not count, because programs copy them in different ways.
    static func inventory(of root: String) -> FolderInventory {
        var (inventory, status, folders, start) = (FolderInventory(), stat(), [""], timespec())
        clock_gettime(CLOCK_REALTIME, &start)
        while let folder = folders.popLast() {
            // An entry that has vanished or cannot be read is missing from the digest.
            for name in (try? File.names(in: root + folder)) ?? [] where !FolderProbe.placeholders.contains(name) {
                let path = "\(folder)/\(name)"
                guard lstat(root + path, &status) == 0, [S_IFDIR, S_IFREG].contains(status.st_mode & S_IFMT) else {
                    continue
                }
                let isFile = status.st_mode & S_IFMT == S_IFREG
                inventory.digest &+= hash("\(isFile ? status.st_size : -1)\(path)")
                inventory.changedAt = max(inventory.changedAt, time(status.st_ctim))
                if isFile {
                    inventory.timeSum &+= UInt64(clamping: status.st_mtim.tv_sec)
                    inventory.writtenAt = max(inventory.writtenAt, time(status.st_mtim))
                } else {
                    folders.append(path)
                }
            }
        }
        var end = timespec()
        clock_gettime(CLOCK_REALTIME, &end)
        inventory.isChanging = time(start) < inventory.changedAt + quietTime && inventory.changedAt <= time(end)
        guard stat(root, &status) == 0 else { return inventory }
        // Creating an entry gives its time to both the folder's ctime and mtime.
        let own = time(status.st_ctim)
        if own > inventory.changedAt || own == inventory.changedAt && own != time(status.st_mtim) {
            inventory.sealedAt = own
        }
        return inventory
    }

    /// FNV-1a, with the high bits folded in, so that differences do not cancel out in a sum.
    private static func hash(_ text: String) -> UInt64 {
        let value = text.utf8.reduce(0xcbf2_9ce4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        return value ^ (value >> 29)
    }

    private static func time(_ value: timespec) -> Timestamp {
        Timestamp(nanoseconds: Int64(UInt32(clamping: value.tv_sec)) * 1_000_000_000 + Int64(value.tv_nsec))
    }
}

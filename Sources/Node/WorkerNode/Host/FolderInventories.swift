import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization
import TreeSync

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
                let folder: String = String(question.dropFirst(PathState.inventoryPrefix.count))
                let result = FolderInventory.read(folder, ignoring: FolderProbe.placeholders)
                let due = Clock.now + (Clock.now - start) * Self.pauseFactor
                entries.withLock { $0[question] = Entry(result: result, dueAt: due) }
            }
        } catch {
            entries.withLock { $0[question] = nil }
            throw error
        }
    }
}

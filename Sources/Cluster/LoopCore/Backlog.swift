/// The keys that a rescan has yet to check. It is spread over several runs, so that a new leader of a large cluster
/// answers nodes and places tasks in the meantime.
public struct Backlog<Key: Hashable & Sendable>: Sendable {
    private var keys: ArraySlice<Key> = []

    public init() {}

    public var isEmpty: Bool { keys.isEmpty }

    /// Appends the keys that are not waiting yet, so that repeated rescans cannot starve the last ones.
    public mutating func add(_ more: [Key]) {
        let waiting = Set(keys)
        keys += more.filter { !waiting.contains($0) }
    }

    /// Removes and returns the keys of one run.
    ///
    /// - Parameter tasks: the number of tasks that the check of a key reads.
    public mutating func take(tasks: (Key) -> Int) -> [Key] {
        var (taken, sum): ([Key], Int) = ([], 0)
        while sum < OrchestrationLimits.rescannedTasksPerRun, let key = keys.popFirst() {
            taken.append(key)
            sum += tasks(key)
        }
        if keys.isEmpty { keys = [] }
        return taken
    }
}

extension [Docker.Task] {
    /// Sorts by a key that is computed once for each task. The commands' module is not optimized, and would need
    /// seconds to sort a large stack's tasks itself.
    ///
    /// - Parameter isBefore: the order of tasks with equal keys.
    public func sorted(
        byKey key: (Docker.Task) -> String, then isBefore: (Docker.Task, Docker.Task) -> Bool
    ) -> [Docker.Task] {
        let keys = map(key)
        return indices.sorted { keys[$0] == keys[$1] ? isBefore(self[$0], self[$1]) : keys[$0] < keys[$1] }
            .map { self[$0] }
    }
}

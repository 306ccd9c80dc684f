extension Sequence where Element: Sendable {
    /// Transforms up to `limit` elements at a time. The results are in the order of the elements.
    public func concurrentMap<Value: Sendable>(
        limit: Int = .max, _ transform: @escaping @Sendable (Element) async -> Value
    ) async -> [Value] {
        await withTaskGroup(of: (Int, Value).self) { group in
            var results: [(Int, Value)] = []
            for (index, element) in enumerated() {
                if index >= limit, let result = await group.next() { results.append(result) }
                group.addTask {
                    // An optimized build (Swift 6.3.1) loses the elements of a tuple before an `await`.
                    let value = await transform(element)
                    return (index, value)
                }
            }
            for await result in group { results.append(result) }
            return results.sorted { $0.0 < $1.0 }.map { $0.1 }
        }
    }
}

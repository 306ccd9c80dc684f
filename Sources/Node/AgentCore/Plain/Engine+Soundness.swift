import Primitives

extension Engine {
    /// Called after every event. Costs nothing in optimized programs.
    public func assertSound() { assert(contradiction == nil, "the engine contradicts itself: \(contradiction ?? "")") }

    /// The first broken invariant, or nil.
    var contradiction: String? {
        containers.contradiction
            ?? all.lazy.compactMap { container in
                container.contradiction.map { "container \(container.record.name) is \(container.phase), but \($0)" }
            }.first
    }
}

extension PlainContainer {
    fileprivate var contradiction: String? {
        if record.isUp != isUp { return "its record says that it is \(record.isUp ? "up" : "down")" }
        if hasProcess != (upSince != nil) { return "its start time is \(hasProcess ? "missing" : "set")" }
        if !hasProcess, isPaused { return "paused" }
        if !hasProcess, health != nil { return "its health is monitored" }
        if phase == .removing, !record.wish.isRemoval { return "its removal was not requested" }
        if retry.retryAt != nil, phase != .stopping, phase != .removing { return "a stop or removal is to be retried" }
        if record.isRemovedAtEnd, record.rule != .no { return "has both --rm and a restart policy" }
        return nil
    }
}

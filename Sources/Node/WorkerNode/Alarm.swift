import LinuxSystem
public import Primitives

/// A timer that wakes a shell at its instance's next deadline.
public struct Alarm: Sendable {
    private var set: (at: Instant, task: Task<Void, Never>)?

    public init() {}

    /// - Parameters:
    ///   - next: the deadline, or nil if there is none. An earlier pending alarm is kept; its handler sets the next
    ///     one.
    ///   - ring: the handler, which may be called early. It must replace this alarm with a new one, pass the time to
    ///     the instance, and set the new alarm.
    public mutating func set(for next: Instant?, ring: @escaping @Sendable () async -> Void) {
        guard let next else { return }
        if let set, set.at <= next, set.at > Clock.now { return }
        set?.task.cancel()
        set = (next, Task { await Alarm.wait(until: next, ring) })
    }

    private static func wait(until next: Instant, _ ring: @Sendable () async -> Void) async {
        // The sleep ends early only on cancellation.
        guard (try? await Clock.sleep(for: next - Clock.now)) != nil else { return }
        await ring()
    }

    public func cancel() { set?.task.cancel() }
}

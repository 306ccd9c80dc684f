import Glibc

/// How the kernel treats a thread that wakes while all CPUs are busy (sched(7)).
public enum SchedulingPolicy: Int32, Sendable {
    /// SCHED_OTHER: it preempts a thread that has had more CPU time.
    case normal = 0
    /// SCHED_BATCH: it waits until a running thread sleeps or uses up its time slice. Work that accumulates meanwhile
    /// is done in one batch, with fewer context switches.
    case batch = 3

    /// Sets the calling thread's policy. A policy other than these two, chosen by the user (`chrt`, systemd's
    /// CPUSchedulingPolicy), is kept.
    public func apply() { apply(to: 0) }

    private func apply(to thread: Int32) {
        guard let present = SchedulingPolicy(rawValue: sched_getscheduler(thread)), present != self else { return }
        // Switching between these two needs no privilege.
        var parameters = sched_param()
        _ = sched_setscheduler(thread, rawValue, &parameters)
    }

    /// Sets the policy of all threads of this process. Threads of Swift's pool inherit the policy of the thread that
    /// caused their start.
    ///
    /// - Throws: if the threads cannot be listed; no policy changes in that case.
    public func applyToProcess() throws(Errno) {
        for thread in try File.names(in: "/proc/self/task") {
            if let thread = Int32(thread) { apply(to: thread) }
        }
    }
}

import Glibc
public import Primitives

/// Wakes one thread that waits with a timeout. If the signal is already set, the wait returns at once.
///
/// A condition variable costs one system call to wait and one to wake; a pipe costs three.
public final class ThreadSignal: @unchecked Sendable {
    // Thread safety: `mutex` guards `isSet`. The mutex and the condition never move, and are used only through
    // thread-safe functions (pthread_cond_wait(3)).
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    private var isSet = false

    public init() {
        pthread_mutex_init(mutex, nil)
        var attributes = pthread_condattr_t()
        pthread_condattr_init(&attributes)
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        pthread_cond_init(condition, &attributes)
        pthread_condattr_destroy(&attributes)
    }

    deinit {
        pthread_cond_destroy(condition)
        pthread_mutex_destroy(mutex)
        condition.deallocate()
        mutex.deallocate()
    }

    public func set() {
        pthread_mutex_lock(mutex)
        isSet = true
        pthread_mutex_unlock(mutex)
        pthread_cond_signal(condition)
    }

    /// The waiting thread calls this before it checks for work.
    public func clear() {
        pthread_mutex_lock(mutex)
        isSet = false
        pthread_mutex_unlock(mutex)
    }

    /// Waits until the signal is set or the deadline passes, then clears the signal.
    public func wait(until instant: Instant) {
        var time = timespec(instant)
        pthread_mutex_lock(mutex)
        while !isSet, pthread_cond_timedwait(condition, mutex, &time) == 0 {}
        isSet = false
        pthread_mutex_unlock(mutex)
    }
}

extension timespec {
    init(_ instant: Instant) {
        self.init(
            tv_sec: Int(instant.nanoseconds / 1_000_000_000), tv_nsec: Int(instant.nanoseconds % 1_000_000_000))
    }
}

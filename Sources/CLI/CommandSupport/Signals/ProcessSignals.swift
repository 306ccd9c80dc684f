import Glibc
import LinuxSystem
import Synchronization

/// The signals that this process receives, as a sequence. They do not terminate the process until ``end()`` or the
/// object's release, after which they act as before.
///
/// Dispatch's signal sources cannot do that, because they never remove their handlers.
package final class ProcessSignals: Sendable {
    /// The signals commonly sent to make a program exit, stop or reload its configuration.
    package static let forwarded = [SIGHUP, SIGINT, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGTERM]

    /// A signal that at least one object catches.
    private struct Subscription {
        let formerAction: sigaction
        var receivers: [ObjectIdentifier: AsyncStream<Int32>.Continuation] = [:]
    }

    private static let subscriptions = Mutex<[Int32: Subscription]>([:])
    /// A bit for each signal that the handler has received. A handler may only use atomics and `sem_post`.
    private static let pending = Atomic<UInt64>(0)
    // Semaphores are thread-safe.
    private nonisolated(unsafe) static let arrival: UnsafeMutablePointer<sem_t> = .allocate(capacity: 1)
    /// Whether the thread that delivers signals runs. Without it, signals keep their actions.
    private static let isDelivering: Bool = {
        // A handler must not be the first to use a static property.
        pending.store(0, ordering: .relaxed)
        sem_init(arrival, 0, 0)
        return (try? SystemThread.start(name: "signals") { deliver() }) != nil
    }()

    package let numbers: AsyncStream<Int32>
    private let continuation: AsyncStream<Int32>.Continuation

    package init(_ caught: [Int32]) {
        let stream = AsyncStream.makeStream(of: Int32.self)
        numbers = stream.stream
        continuation = stream.continuation
        guard Self.isDelivering else { return }
        let id = ObjectIdentifier(self)
        Self.subscriptions.withLock { subscriptions in
            for number in caught {
                var subscription = subscriptions[number] ?? Subscription(formerAction: Self.handle(number))
                subscription.receivers[id] = stream.continuation
                subscriptions[number] = subscription
            }
        }
    }

    deinit { end() }

    /// Ends the sequence, and restores the action of each signal that no other object catches.
    package func end() {
        let id = ObjectIdentifier(self)
        Self.subscriptions.withLock { subscriptions in
            for (number, var subscription) in subscriptions {
                subscription.receivers[id] = nil
                subscriptions[number] = subscription.receivers.isEmpty ? nil : subscription
                var former = subscription.formerAction
                if subscription.receivers.isEmpty { sigaction(number, &former, nil) }
            }
        }
        continuation.finish()
    }

    /// Installs the handler, and returns the former action.
    private static func handle(_ number: Int32) -> sigaction {
        var action = sigaction()
        action.sa_flags = SA_RESTART
        action.__sigaction_handler.sa_handler = { number in
            ProcessSignals.pending.bitwiseOr(1 << UInt64(number), ordering: .sequentiallyConsistent)
            sem_post(ProcessSignals.arrival)
        }
        var former = sigaction()
        sigaction(number, &action, &former)
        return former
    }

    private static func deliver() {
        while true {
            sem_wait(arrival)
            let bits = pending.exchange(0, ordering: .sequentiallyConsistent)
            for number in 0..<Int32(UInt64.bitWidth) where bits & (1 << UInt64(number)) != 0 {
                subscriptions.withLock { subscriptions in
                    guard let subscription = subscriptions[number] else {
                        // Its last receiver has just ended, so the former action applies.
                        kill(getpid(), number)
                        return
                    }
                    for receiver in subscription.receivers.values { receiver.yield(number) }
                }
            }
        }
    }
}

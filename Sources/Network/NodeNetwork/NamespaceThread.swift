import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// A thread that runs jobs in order, in any network namespace. One instance, the network thread, makes all changes to
/// links and rules.
///
/// It is a dedicated thread because setns(2) is per thread, and because netlink calls block.
final class NamespaceThread: Sendable {
    private struct Jobs {
        var waiting: [@Sendable () -> Void] = []
        var isStopped = false
    }

    private let jobs = Mutex(Jobs())
    private let wakeUp: WakeUp
    private let events: EventQueue
    /// The namespace that the process was started in.
    let host: SharedDescriptor

    init() throws(Errno) {
        wakeUp = try WakeUp()
        events = try EventQueue()
        try events.add(wakeUp.descriptor, token: 0)
        host = SharedDescriptor(try File.open("/proc/thread-self/ns/net", O_RDONLY))
    }

    func start(name: String) throws(Errno) {
        try SystemThread.start(name: name) { [self] in work() }
    }

    private func work() {
        while true {
            let (next, isStopped) = jobs.withLock { jobs in
                defer { jobs.waiting.removeAll() }
                return (jobs.waiting, jobs.isStopped)
            }
            for job in next { job() }
            if next.isEmpty {
                if isStopped { return }
                _ = try? events.wait(timeoutMilliseconds: nil)
                wakeUp.clear()
            }
        }
    }

    /// Runs a job after all earlier ones. Jobs run in call order, because there is no suspension before the job is
    /// queued.
    func run<Result: Sendable>(_ job: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await withCheckedThrowingContinuation { continuation in
            if !give({ continuation.resume(with: Swift.Result { try job() }) }) {
                continuation.resume(throwing: Failure(.failedPrecondition, "the node's network was stopped"))
            }
        }
    }

    /// Queues a job without waiting for it. Returns false if the thread was stopped.
    func give(_ job: @escaping @Sendable () -> Void) -> Bool {
        let isTaken = jobs.withLock { jobs in
            if jobs.isStopped { return false }
            jobs.waiting.append(job)
            return true
        }
        if isTaken { wakeUp.signal() }
        return isTaken
    }

    /// Ends the thread after the queued jobs have finished.
    func stop() {
        jobs.withLock { $0.isStopped = true }
        wakeUp.signal()
    }

    /// Runs `body` in a namespace, then returns to the host's. Only jobs of this thread may call it.
    func inside<Result>(_ namespace: SharedDescriptor, _ body: () throws -> Result) throws -> Result {
        try Namespaces.network.enter(namespace.descriptor)
        defer { try? Namespaces.network.enter(host.descriptor) }
        return try body()
    }
}

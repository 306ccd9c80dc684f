import Glibc
import Primitives
import Synchronization

/// An OS thread, for work that blocks or that changes per-thread state such as the network namespace.
public enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void
        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Runs `body` on a new detached thread; `name` (15 bytes at most) is what `top -H` shows.
    public static func start(name: String, _ body: @escaping @Sendable () -> Void) throws(Errno) {
        _ = try create(name: name, state: PTHREAD_CREATE_DETACHED, body)
    }

    private final class Outcome<Value: Sendable>: Sendable {
        let value = Mutex<Result<Value, Errno>?>(nil)
    }

    /// Runs `body` on a thread in the caller's namespaces that shares only the first three descriptors, and waits for
    /// it.
    ///
    /// For libraries that call select(2): glibc aborts a process that does so with a descriptor above 1,023, and on a
    /// node with hundreds of containers all new descriptors are that high.
    public static func runWithOwnDescriptors<Value: Sendable>(
        name: String, _ body: @escaping @Sendable () -> Value
    ) throws(Errno) -> Value {
        let outcome = Outcome<Value>()
        let thread = try create(name: name, state: PTHREAD_CREATE_JOINABLE) {
            let result: Result<Value, Errno>
            do throws(Errno) {
                try CurrentProcess.leaveDescriptors(from: 3)
                result = .success(body())
            } catch { result = .failure(error) }
            outcome.value.withLock { $0 = result }
        }
        let status = pthread_join(thread, nil)
        guard status == 0, let result = outcome.value.withLock({ $0 }) else { throw Errno(status) }
        return try result.get()
    }

    private static func create(
        name: String, state: Int, _ body: @escaping @Sendable () -> Void
    ) throws(Errno) -> pthread_t {
        let box = Unmanaged.passRetained(
            Body {
                CurrentProcess.setName(name)
                // Do not inherit the scheduling policy of the creating thread.
                SchedulingPolicy.normal.apply()
                body()
            })
        var attributes = pthread_attr_t()
        pthread_attr_init(&attributes)
        pthread_attr_setdetachstate(&attributes, Int32(state))
        defer { pthread_attr_destroy(&attributes) }
        var thread = pthread_t()
        let result = pthread_create(&thread, &attributes, runBody, box.toOpaque())
        guard result == 0 else {
            box.release()
            throw Errno(result)
        }
        return thread
    }

    /// Defined separately: an inline closure would inherit the isolation of its context.
    private static let runBody: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = { pointer in
        if let pointer { Unmanaged<Body>.fromOpaque(pointer).takeRetainedValue().run() }
        return nil
    }
}

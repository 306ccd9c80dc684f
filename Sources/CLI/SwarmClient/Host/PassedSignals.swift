import Glibc
import Synchronization

/// Forwards signals to a child, so that a wrapper exits with the program it runs and not before it.
enum PassedSignals {
    private static let numbers = [SIGHUP, SIGINT, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGTERM]
    /// The child's PID. It is atomic because the signal handler reads it, and a lock-free load is async-signal-safe.
    private static let child = Atomic<pid_t>(0)

    /// Starts the child, and forwards the signals to it until `wait` returns. They then act as before.
    static func pass(toChild start: () throws -> pid_t, until wait: (pid_t) -> Int32) throws -> Int32 {
        var formerActions = Array(repeating: sigaction(), count: numbers.count)
        for (index, number) in numbers.enumerated() { sigaction(number, nil, &formerActions[index]) }
        defer { for (index, number) in numbers.enumerated() { sigaction(number, &formerActions[index], nil) } }
        return wait(try forward(toChild: start))
    }

    private static func forward(toChild start: () throws -> pid_t) throws -> pid_t {
        var (passed, mask) = (sigset_t(), sigset_t())
        sigemptyset(&passed)
        for number in numbers { sigaddset(&passed, number) }
        // Block the signals until the child exists.
        pthread_sigmask(SIG_BLOCK, &passed, &mask)
        defer { pthread_sigmask(SIG_SETMASK, &mask, nil) }
        let pid = try start()
        child.store(pid, ordering: .relaxed)
        var action = sigaction()
        action.sa_flags = SA_SIGINFO
        action.__sigaction_handler.sa_sigaction = { number, origin, _ in
            // A positive code means that the kernel sent it, as for Ctrl-C. The child then gets it from the terminal
            // anyway.
            guard let origin, origin.pointee.si_code <= 0 else { return }
            kill(PassedSignals.child.load(ordering: .relaxed), number)
        }
        for number in numbers { sigaction(number, &action, nil) }
        return pid
    }
}

import Glibc
import LinuxSystem

/// A minimal pid 1: reaps orphans, forwards signals to the program, and exits with the program's exit code.
enum Init {
    /// Signals that concern this process itself and are not forwarded.
    private static let kept: Set<Int32> = [
        SIGKILL, SIGSTOP, SIGTTIN, SIGTTOU, SIGSEGV, SIGBUS, SIGFPE, SIGILL,
    ]

    /// SIGCHLD and the forwarded signals. glibc reserves 32 and 33.
    private static let awaited = (Int32(1)...64).filter { !kept.contains($0) && $0 != 32 && $0 != 33 }

    /// This process stays as pid 1; only its child returns, with no signal blocked.
    static func fork(for arguments: [String], hasTerminal: Bool, profile: String) throws(Errno) {
        // Block signals before the fork, so that an early exit or stop request is queued for pid 1.
        _ = try SignalQueue(awaited)
        try ChildProcess.becomeChild { child in
            AppArmorChange.now(profile)
            CurrentProcess.setName("swarm-init")
            // Hide the supervisor's command line from the container.
            CurrentProcess.setCommandLine(["container-init", "--"] + arguments)
            run(child: child)
        }
        if hasTerminal {
            // Make the program the foreground process group, so that it does not get terminal signals a second time
            // through pid 1.
            setpgid(0, 0)
            signal(SIGTTOU, SIG_IGN)
            tcsetpgrp(0, getpid())
        }
        CurrentProcess.resetSignals()
    }

    private static func run(child: Int32) -> Never {
        // Keep only the standard streams: EOF on the stage's socket tells the supervisor that the program runs.
        try? CurrentProcess.closeDescriptors(from: 3)
        guard let signals = try? SignalQueue(awaited) else { _exit(125) }
        var end: ProcessEnd?
        while end == nil {
            var ready = pollfd(fd: signals.descriptor.number, events: Int16(POLLIN), revents: 0)
            poll(&ready, 1, -1)
            while let signal = try? signals.next() {
                if signal != SIGCHLD { kill(child, signal) }
            }
            while let (pid, ended) = ChildProcess.reap() {
                if pid == child { end = ended }
            }
        }
        _exit(end?.exitCode ?? 125)
    }
}

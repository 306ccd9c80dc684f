import Glibc
import LinuxSystem

/// A minimal pid 1: reaps orphans, forwards signals to the program, and exits with the program's exit code.
///
/// Programs write to /proc/1/fd/1 and read /proc/1/environ, so pid 1 must be open to the container. The stage must not
/// be, because it is a copy of the supervisor. It therefore executes `container-init` anew, after it has dropped its
/// privileges and before the program starts. That discards the supervisor's memory and descriptors (CVE-2016-9962,
/// CVE-2024-21626). The file is static, so it loads nothing from the image, and its mount is read-only (CVE-2019-5736).
enum Init {
    /// Signals that concern this process itself and are not forwarded.
    private static let kept: Set<Int32> = [
        SIGKILL, SIGSTOP, SIGTTIN, SIGTTOU, SIGSEGV, SIGBUS, SIGFPE, SIGILL,
    ]

    /// SIGCHLD and the forwarded signals. glibc reserves 32 and 33.
    private static let awaited = (Int32(1)...64).filter { !kept.contains($0) && $0 != 32 && $0 != 33 }

    /// The subcommand of `container-init`. Its arguments are the program's pid and command line.
    static let command = "init"
    /// Swift's runtime obeys the variables with this prefix, which are meant for the container's program. So they have
    /// another first byte while it starts.
    private static let runtimePrefix = (real: "SWIFT_", hidden: "?WIFT_")

    /// This process stays as pid 1; only its child returns, with no signal blocked.
    static func fork(
        for arguments: [String], environment: [String], hasTerminal: Bool, profile: String
    ) throws(Errno) {
        // Block signals before the fork, so that an early exit or stop request is queued for pid 1.
        _ = try SignalQueue(awaited)
        let gate = try Pipe()
        try ChildProcess.becomeChild { child in
            // The gate takes the place of the stage's socket, whose EOF tells the supervisor that the program runs.
            if AppArmorChange.allowsInit(profile), (try? gate.writing.duplicate(onto: StreamDescriptors.channel)) != nil
            {
                let (real, hidden) = runtimePrefix
                _ = CurrentProcess.execute(
                    "/proc/self/exe", arguments: ["container-init", command, "\(child)"] + arguments,
                    environment: environment.map { $0.hasPrefix(real) ? hidden + $0.dropFirst(real.count) : $0 })
            }
            // Without the exec, as for a user who may not execute the file, pid 1 stays non-dumpable.
            AppArmorChange.now(profile)
            run(child: child, arguments)
        }
        // Wait until pid 1 closes the gate, because the program's first line may open /proc/1/fd/1.
        let reading = gate.reading
        _ = consume gate.writing
        _ = try reading.read(upTo: 1)
        if hasTerminal {
            // Make the program the foreground process group, so that it does not get terminal signals a second time
            // through pid 1.
            setpgid(0, 0)
            signal(SIGTTOU, SIG_IGN)
            tcsetpgrp(0, getpid())
        }
        CurrentProcess.resetSignals()
    }

    /// Continues as pid 1 after the exec; returns only for wrong arguments.
    static func resume(_ arguments: [String]) -> Int32 {
        guard let child = arguments.first.flatMap({ Int32($0) }), child > 0 else { return 2 }
        var entry = environ
        while let variable = entry.pointee {
            let (real, hidden) = runtimePrefix
            if strncmp(variable, hidden, hidden.utf8.count) == 0 { memcpy(variable, real, real.utf8.count) }
            entry += 1
        }
        run(child: child, Array(arguments.dropFirst()))
    }

    private static func run(child: Int32, _ arguments: [String]) -> Never {
        CurrentProcess.setName("swarm-init")
        CurrentProcess.setCommandLine(["container-init", "--"] + arguments)
        // Keep only the standard streams, which lets the program start.
        try? CurrentProcess.closeDescriptors(from: 3)
        guard let signals = try? SignalQueue(awaited) else { _exit(125) }
        CurrentProcess.trimMemory()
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

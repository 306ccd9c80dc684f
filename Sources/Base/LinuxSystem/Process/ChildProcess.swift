import CLinux
import Glibc

@frozen
public struct ForkedChild: ~Copyable {
    public let pid: Int32
    /// Refers to this child even if its pid is reused.
    public let pidfd: OwnedDescriptor

    init(pid: Int32, pidfd: consuming OwnedDescriptor) {
        self.pid = pid
        self.pidfd = pidfd
    }
}

/// How a process ended.
public enum ProcessEnd: Hashable, Sendable {
    case exited(code: Int32)
    case killed(signal: Int32)

    public init(waitStatus: Int32) {
        let signal = waitStatus & 0x7f
        self = signal == 0 ? .exited(code: waitStatus >> 8 & 0xff) : .killed(signal: signal)
    }

    /// The code a shell would report: 128 plus the signal number for a killed process.
    public var exitCode: Int32 {
        switch self {
        case .exited(let code): code
        case .killed(let signal): 128 + signal
        }
    }
}

/// Creates and reaps child processes.
public enum ChildProcess {
    /// clone3 without shared memory; only for single-threaded processes. The child runs `body`.
    ///
    /// `cgroup` is a v2 cgroup directory in which the child is created (Linux 5.7).
    public static func fork(
        _ namespaces: Namespaces = [], cgroup: Int32 = -1, _ body: () -> Never
    ) throws(Errno) -> ForkedChild {
        var pidfd: Int32 = -1
        let pid = try checked(clinux_clone(namespaces.rawValue, cgroup, &pidfd))
        if pid == 0 { body() }
        return ForkedChild(pid: pid, pidfd: OwnedDescriptor(adopting: pidfd))
    }

    /// Forks and returns in the child, while the parent runs `body`. Only for single-threaded processes.
    ///
    /// `cgroup` is as in ``fork(_:cgroup:_:)``.
    public static func becomeChild(cgroup: Int32 = -1, _ body: (_ child: Int32) -> Never) throws(Errno) {
        let pid = try checked(cgroup < 0 ? clinux_fork() : clinux_clone(0, cgroup, nil))
        if pid != 0 { body(pid) }
    }

    /// Forks a sibling (CLONE_PARENT), which this process's parent reaps. Returns in the sibling, while this process
    /// runs `body`. Only for single-threaded processes.
    public static func becomeSibling(_ body: (_ sibling: Int32) -> Never) throws(Errno) {
        let pid = try checked(clinux_fork_sibling())
        if pid != 0 { body(pid) }
    }

    /// Waits for one child.
    public static func wait(_ pid: Int32) throws(Errno) -> ProcessEnd {
        var status: Int32 = 0
        _ = try retrying { waitpid(pid, &status, 0) }
        return ProcessEnd(waitStatus: status)
    }

    /// Reaps an exited child without blocking; nil if there is none.
    public static func reap() -> (pid: Int32, end: ProcessEnd)? {
        var status: Int32 = 0
        let pid = waitpid(-1, &status, WNOHANG)
        return pid > 0 ? (pid, ProcessEnd(waitStatus: status)) : nil
    }

    /// Starts a program whose descriptor i is `descriptors[i]`. It inherits `executable` as the next one, and no
    /// others.
    ///
    /// Safe in a process with threads (posix_spawn). The caller waits for the returned pid.
    public static func spawn(
        _ executable: borrowing OwnedDescriptor, arguments: [String], environment: [String], descriptors: [Int32],
        isSessionLeader: Bool = false
    ) throws(Errno) -> Int32 {
        let argv = CStringArray(arguments)
        let envp = CStringArray(environment)
        var pid: pid_t = -1
        let result = clinux_spawn(
            executable.number, argv.pointer, envp.pointer, descriptors, descriptors.count, isSessionLeader ? 1 : 0, 0,
            &pid)
        guard result == 0 else { throw Errno(result) }
        return pid
    }

    /// Starts a command as a shell does: a first word without a slash is searched in PATH, and the program inherits the
    /// environment and the ignored signals. Its descriptor i is `descriptors[i]`.
    ///
    /// - Parameter keepsOthers: whether it also inherits the descriptors that are not closed on exec.
    public static func spawn(
        command: [String], descriptors: [Int32], keepsOthers: Bool = false, isSessionLeader: Bool = false
    ) throws(Errno) -> Int32 {
        guard !command.isEmpty else { throw Errno(EINVAL) }
        let argv = CStringArray(command)
        defer { withExtendedLifetime(argv) {} }
        var pid: pid_t = -1
        let result = clinux_spawn(
            -1, argv.pointer, environ, descriptors, descriptors.count, isSessionLeader ? 1 : 0, keepsOthers ? 1 : 0,
            &pid)
        guard result == 0 else { throw Errno(result) }
        return pid
    }
}

/// A null-terminated array of C strings, as exec wants it.
final class CStringArray {
    let pointer: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
    private let count: Int

    init(_ strings: [String]) {
        count = strings.count
        pointer = .allocate(capacity: count + 1)
        for (index, string) in strings.enumerated() { (pointer + index).initialize(to: strdup(string)) }
        (pointer + count).initialize(to: nil)
    }

    deinit {
        for index in 0..<count { free(pointer[index]) }
        pointer.deallocate()
    }
}

import CLinux
import Glibc
import Primitives

/// Operations on the calling process, mostly to prepare for an exec.
public enum CurrentProcess {
    public static var pid: Int32 { getpid() }

    /// The path of the running executable; nil if /proc is not mounted.
    public static var program: String? {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        guard readlink("/proc/self/exe", &buffer, buffer.count - 1) > 0 else { return nil }
        return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The executable's directory, which holds the other programs of the same build.
    public static var folder: String {
        program.flatMap { path in path.lastIndex(of: "/").map { String(path[..<$0]) } } ?? "."
    }

    /// CLONE_FS
    private static let sharedFolders: Int32 = 0x200
    private static let parentDeathSignal: Int32 = 1
    private static let keepCapabilities: Int32 = 8
    private static let dumpable: Int32 = 4
    private static let setName: Int32 = 15
    private static let dropBounding: Int32 = 24
    private static let noNewPrivileges: Int32 = 38
    private static let ambient: Int32 = 47
    private static let ambientClearAll: UInt = 4

    /// Sets the signal that this process gets when its parent thread exits. A change of user clears it.
    public static func setParentDeathSignal(_ signal: Int32) throws(Errno) {
        try checked(clinux_prctl(parentDeathSignal, UInt(signal), 0, 0, 0))
    }

    /// Sets whether other processes of the same user may trace this one and read its /proc/PID/exe, environ and mem.
    public static func setDumpable(_ isDumpable: Bool) throws(Errno) {
        try checked(clinux_prctl(dumpable, isDumpable ? 1 : 0, 0, 0, 0))
    }

    /// Sets the calling thread's name, at most 15 bytes. `ps` shows that of the main thread.
    public static func setName(_ name: String) {
        _ = name.withCString { clinux_prctl(setName, UInt(bitPattern: $0), 0, 0, 0) }
    }

    /// Replaces the command line that `ps` shows, truncated to the length of the original.
    public static func setCommandLine(_ words: [String]) {
        // Its address range is in fields 48 and 49 of proc_pid_stat(5). Field 2, a name in parentheses, may contain
        // spaces.
        let fields = (try? File.readText("/proc/self/stat"))?.split(separator: ")").last?.split(separator: " ") ?? []
        guard fields.count > 46, let start = UInt(fields[45]), let end = UInt(fields[46]), start < end,
            let place = UnsafeMutablePointer<UInt8>(bitPattern: start)
        else { return }
        let room = UnsafeMutableBufferPointer(start: place, count: Int(end - start))
        room.update(repeating: 0)
        for (index, byte) in words.joined(separator: "\0").utf8.prefix(room.count - 1).enumerated() {
            room[index] = byte
        }
    }

    /// Runs a closure in another working directory. The calling thread's working directory stays unshared afterwards.
    static func withOwnFolder(_ path: String, _ body: () throws(Errno) -> Void) throws(Errno) {
        try checked(clinux_unshare(sharedFolders))
        let former = try File.open(".", File.pathOnly | O_DIRECTORY)
        try checked(chdir(path))
        defer { _ = fchdir(former.number) }
        try body()
    }

    /// Leaves the session and process group of the parent for new ones.
    public static func startSession() throws(Errno) {
        try checked(setsid())
    }

    /// Tunes glibc's malloc. Call before starting other threads.
    ///
    /// - Parameters:
    ///   - heaps: the number of arenas. The default is up to eight per CPU, and memory freed in one is unavailable to
    ///     the others; with too few, threads contend.
    ///   - trimBytes: the free space at the top of a heap above which it is returned to the kernel.
    ///   - mappedBytes: blocks of at least this size get their own mapping, which costs two system calls and a fault
    ///     per page.
    public static func tuneHeaps(_ heaps: Int32, trimBytes: Int32, mappedBytes: Int32) {
        clinux_tune_heaps(heaps, trimBytes, mappedBytes)
    }

    /// Re-executes this program with a larger per-thread malloc cache, which glibc reads only from the environment at
    /// startup (glibc.malloc.tcache_count). Call before anything else.
    ///
    /// Returns if the re-exec has already happened or is impossible, or if the user has set other tunables.
    public static func restart(keepingBlocks count: Int) {
        let (name, value) = ("GLIBC_TUNABLES", "glibc.malloc.tcache_count=\(count)")
        if let present = getenv(name) {
            // Do not pass the setting on to child programs.
            if String(cString: present) == value { unsetenv(name) }
            return
        }
        // In secure mode the loader drops the setting, so the program would re-execute forever.
        guard clinux_is_secure() == 0 else { return }
        // Give up if the executable's name differs from argv[0]. It is then a loader, which takes other arguments, or
        // its file was replaced.
        func fileName(_ path: String) -> Substring? { path.split(separator: "/").last }
        guard let path = program, let called = CommandLine.arguments.first, fileName(called) == fileName(path)
        else { return }
        setenv(name, value, 1)
        execv(path, CommandLine.unsafeArgv)
        unsetenv(name)
    }

    /// Turns the checks of invariants off unless the environment asks for them. Call before any thread starts.
    public static func configureInvariants() {
        Invariants.configure(getenv(Invariants.variable).map { String(cString: $0) })
    }

    public static func setNoNewPrivileges() throws(Errno) {
        try checked(clinux_prctl(noNewPrivileges, 1, 0, 0, 0))
    }

    /// Installs a filter (`struct sock_filter[]`); without no_new_privs this needs CAP_SYS_ADMIN.
    public static func installSeccompFilter(_ filter: [UInt8]) throws(Errno) {
        try checked(filter.withUnsafeBytes { clinux_seccomp_install($0.baseAddress, $0.count, 0) })
    }

    /// The permitted set, which bounds the capabilities that this process can pass on.
    public static func permittedCapabilities() throws(Errno) -> Capabilities {
        var permitted: UInt64 = 0
        try checked(clinux_capget_permitted(&permitted))
        return Capabilities(rawValue: permitted)
    }

    /// Permanently drops every capability outside `bounding`: no program that is started later can regain it.
    public static func limitBoundingSet(to bounding: Capabilities) throws(Errno) {
        for number in 0..<UInt64.bitWidth where !bounding.contains(Capabilities(rawValue: 1 << UInt64(number))) {
            if clinux_prctl(dropBounding, UInt(number), 0, 0, 0) == -1 {
                // EINVAL: the kernel knows no capability of that number, nor any above it.
                if Errno.current == .invalidArgument { return }
                throw Errno.current
            }
        }
    }

    /// Becomes a user, keeping these capabilities as effective and permitted, none inheritable and none ambient.
    public static func become(
        user: UInt32, group: UInt32, groups: [UInt32], capabilities: Capabilities
    ) throws(Errno) {
        try checked(clinux_prctl(keepCapabilities, 1, 0, 0, 0))
        do throws(Errno) { try checked(clinux_setgroups(groups, groups.count)) } catch {
            guard OuterNamespace.current?.hasFixedGroups == true else { throw error }
        }
        try checked(clinux_setresgid(group))
        try checked(clinux_setresuid(user))
        try checked(clinux_capset(capabilities.rawValue, capabilities.rawValue, 0))
        try checked(clinux_prctl(keepCapabilities, 0, 0, 0, 0))
        try checked(clinux_prctl(ambient, ambientClearAll, 0, 0, 0))
    }

    /// `resource` is a RLIMIT_ number; `UInt64.max` is unlimited.
    public static func setResourceLimit(_ resource: Int32, soft: UInt64, hard: UInt64) throws(Errno) {
        try checked(clinux_setrlimit(resource, soft, hard))
    }

    /// The hard limit of open files.
    public static func openFilesMaximum() throws(Errno) -> UInt64 {
        let line = try File.readText("/proc/self/limits").split(separator: "\n").first {
            $0.hasPrefix("Max open files")
        }
        guard let hard = line?.split(separator: " ").dropFirst(4).first else { throw .invalidArgument }
        return UInt64(hard) ?? .max
    }

    /// Raises the soft limit of open files to the hard limit. The default is low to protect select(2), so code that
    /// calls select must then run in `SystemThread.runWithOwnDescriptors`.
    public static func raiseOpenFiles() throws(Errno) {
        let limit = try openFilesMaximum()
        try setResourceLimit(Int32(RLIMIT_NOFILE.rawValue), soft: limit, hard: limit)
    }

    /// Leaves the host's session keyring for a new, empty one.
    public static func joinNewKeyring() throws(Errno) {
        try checked(clinux_join_new_session_keyring())
    }

    /// Closes every descriptor from `first` on.
    public static func closeDescriptors(from first: UInt32) throws(Errno) {
        try checked(clinux_close_range(first, .max, 0))
    }

    /// Gives the calling thread a private descriptor table with only the descriptors below `first`.
    static func leaveDescriptors(from first: UInt32) throws(Errno) {
        let unshare: UInt32 = 2
        try checked(clinux_close_range(first, .max, unshare))
    }

    /// Marks every descriptor from `first` on as close-on-exec.
    public static func closeDescriptorsOnExec(from first: UInt32) throws(Errno) {
        let closeOnExec: UInt32 = 4
        try checked(clinux_close_range(first, .max, closeOnExec))
    }

    /// Unblocks all signals and gives each its default effect again.
    public static func resetSignals() { clinux_reset_signals() }

    /// Executes another program; returns only on failure.
    public static func execute(_ path: String, arguments: [String], environment: [String]) -> Errno {
        let argv = CStringArray(arguments)
        let envp = CStringArray(environment)
        _ = clinux_execve(path, argv.pointer, envp.pointer)
        return Errno.current
    }

    /// Returns free pages to the kernel. By itself, malloc returns only those at the top of a heap.
    public static func trimHeaps() { clinux_trim_heaps() }

    /// Releases freed memory and the program's resident text pages; for processes that idle for long.
    public static func trimMemory() { clinux_trim_memory() }
}

import Following
import Glibc
import LinuxSystem
import Primitives
import Synchronization
import WorkerNode

/// Runs one program that reads a remote, without root.
///
/// The program gets a user id and a `/tmp` of its own. That is in memory and in a private mount namespace, so the
/// remote's credentials reach no disk and no other process. It is the first process of a pid namespace: whatever it
/// starts ends with it, and it ends with swarmd.
struct GitSandbox: Sendable {
    struct Ending: Sendable {
        var code: Int32
        var isTimedOut: Bool
        /// Nil if it exceeds ``FollowLimits/branchListBytes``.
        var output: [UInt8]?
        /// The end of the standard error.
        var errors: String
        var knownHosts: String
    }

    /// Where the program finds ``socket``.
    static let socketPath = "/tmp/api.sock"
    /// systemd reserves the ids from 60578 to 61183 for nothing, and `useradd` stays below them.
    static let firstUser: UInt32 = 60600
    private static let programFolders = ["/usr/local/bin", "/usr/bin", "/bin"]
    private static let proxyVariables = ["http_proxy", "https_proxy", "no_proxy", "HTTPS_PROXY", "NO_PROXY"]
    private static let memoryOptions = "size=64m,mode=0700"
    private static let readBytes = 64 << 10

    /// An empty folder, on which each sandbox prepares its `/tmp`.
    let stage: String
    /// No other process has it meanwhile.
    let user: UInt32
    var remote: GitRemote?
    /// The program's working directory, on disk; nil for `/tmp`.
    var folder: String?
    /// The API's socket for the program.
    var socket: String?
    /// A folder of git's objects, which the program's repositories read too.
    var objects: String?

    /// - Parameter preferred: a folder to search first.
    static func locate(_ name: String, preferring preferred: String? = nil) throws(Failure) -> String {
        let folders = (preferred.map { [$0] } ?? []) + programFolders
        guard let path = folders.map({ "\($0)/\(name)" }).first(where: File.exists) else {
            throw Failure(.failedPrecondition, "\(name) is not installed on this manager")
        }
        return path
    }

    /// Cancellation kills the program.
    ///
    /// - Throws: ``Failure`` if it cannot be started.
    func run(_ path: String, _ arguments: [String], input: [UInt8] = [], timeout: Duration) async throws -> Ending {
        let (child, setpriv) = (Child(), try GitSandbox.locate("setpriv"))
        return try await withTaskCancellationHandler {
            try await OwnThread.run("git") {
                do {
                    return try runOnThisThread(path, arguments, input, setpriv, child, until: Clock.now + timeout)
                } catch { throw Failure(.unavailable, "cannot run \(path) without root: \(error)") }
            }
        } onCancel: {
            child.end()
        }
    }

    /// Moves the calling thread into the program's namespaces, so the thread must end afterwards.
    private func runOnThisThread(
        _ path: String, _ arguments: [String], _ input: [UInt8], _ setpriv: String, _ child: Child,
        until deadline: Instant
    ) throws -> Ending {
        // The program is passed as descriptor 3, because its user may be unable to enter its folder.
        let program = try File.open(path, File.pathOnly)
        let launcher = try File.open(try GitSandbox.locate("unshare"), File.pathOnly)
        let stdin = try File.inMemory(named: "input", input)
        _ = lseek(stdin.number, 0, SEEK_SET)
        try enterNamespaces()
        let output = try Pipe()
        let errors = try Pipe()
        // Only a process of the pid namespace can mount its /proc. libdispatch looks its threads up there, and traps if
        // it finds another namespace's process that is just ending.
        let command =
            ["unshare", "--mount-proc", "--propagation=unchanged", "--", setpriv] + GitSandbox.unprivileged(as: user)
        let pid = try ChildProcess.spawn(
            launcher, arguments: command + arguments, environment: variables,
            descriptors: [stdin.number, output.writing.number, errors.writing.number, program.number],
            isSessionLeader: true)
        child.adopt(pid)
        var ending = Ending(code: 0, isTimedOut: false, output: [], errors: "", knownHosts: "")
        do {
            // The pipes end only once this process has closed their writing ends, too.
            try output.writing.close()
            try errors.writing.close()
            try GitSandbox.collect(output.reading, errors.reading, into: &ending, child, until: deadline)
        } catch {
            child.end()
            _ = try? child.wait(for: pid)
            throw error
        }
        ending.code = try child.wait(for: pid).exitCode
        // The program may have replaced the file with a link or a pipe.
        let flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK
        let hosts = try? File.open("/tmp/" + GitRemote.knownHostsFile, flags).read(upTo: FollowLimits.messageBytes)
        ending.knownHosts = String(decoding: hosts ?? [], as: UTF8.self)
        return ending
    }

    /// `PATH`, and swarmd's values of the proxy variables and of these.
    static func inheritedVariables(with names: [String] = []) -> [String] {
        ["PATH=" + programFolders.joined(separator: ":")]
            + (proxyVariables + names).compactMap { name in getenv(name).map { "\(name)=\(String(cString: $0))" } }
    }

    /// The arguments of `setpriv` that run descriptor 3 as this user, until the calling thread ends.
    static func unprivileged(as user: UInt32) -> [String] {
        [
            "--reuid=\(user)", "--regid=\(user)", "--clear-groups", "--no-new-privs", "--pdeathsig=KILL", "--",
            "/proc/self/fd/3",
        ]
    }

    private var variables: [String] {
        let alternates: [String] = objects == nil ? [] : ["GIT_ALTERNATE_OBJECT_DIRECTORIES=/tmp/objects"]
        return GitSandbox.inheritedVariables() + ["HOME=/tmp", "TMPDIR=\(workingFolder)", "LC_ALL=C"] + alternates
            + (remote?.variables(folder: "/tmp") ?? [])
    }

    private var workingFolder: String { folder == nil ? "/tmp" : "/tmp/work" }

    private func enterNamespaces() throws(Errno) {
        func bind(_ source: String, at target: String) throws(Errno) {
            try MountTree.add(source, at: target, fileSystem: nil, [.bind, .recursive], data: "")
        }
        func write(_ name: String, _ text: String) throws(Errno) {
            let file = try File.open("\(stage)/\(name)", O_WRONLY | O_CREAT | O_EXCL, mode: 0o600)
            try file.write(all: text.utf8)
            try file.changeOwner(user: user, group: user)
        }
        try Namespaces([.mount, .process]).unshare()
        // As a slave, the namespace does not hold on to the mounts of containers that end meanwhile.
        try MountTree.add(nil, at: "/", fileSystem: nil, [.slave, .recursive], data: "")
        try MountTree.add(
            "tmpfs", at: stage, fileSystem: "tmpfs", [.noSetUserID, .noDevices, .noExecution],
            data: "\(GitSandbox.memoryOptions),uid=\(user),gid=\(user)")
        for (name, text) in remote?.files ?? [:] { try write(name, text) }
        // ssh refuses to run for a user id without an account.
        try write("passwd", "swarm-follow:x:\(user):\(user)::/tmp:/bin/sh\n")
        try bind("\(stage)/passwd", at: "/etc/passwd")
        if let socket {
            try write("api.sock", "")
            try bind(socket, at: "\(stage)/api.sock")
        }
        if let folder {
            try File.createFolders("\(stage)/work")
            try bind(folder, at: "\(stage)/work")
        }
        if let objects {
            try File.createFolders("\(stage)/objects")
            try bind(objects, at: "\(stage)/objects")
        }
        try bind(stage, at: "/tmp")
        if chdir(workingFolder) == -1 { throw Errno.current }
    }

    /// Reads both pipes to their ends. Kills the program at the deadline, or when its output is too long.
    private static func collect(
        _ output: borrowing OwnedDescriptor, _ errors: borrowing OwnedDescriptor, into ending: inout Ending,
        _ child: Child, until deadline: Instant
    ) throws(Errno) {
        var pipes = [output.number, errors.number].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        var tail: [UInt8] = []
        while pipes.contains(where: { $0.fd >= 0 }) {
            let now = Clock.now
            if now >= deadline, !ending.isTimedOut {
                ending.isTimedOut = true
                child.end()
            }
            let pause = ending.isTimedOut ? -1 : Int32(clamping: (deadline - now).wholeMilliseconds + 1)
            guard poll(&pipes, 2, pause) > 0 else { continue }
            if pipes[0].revents != 0 {
                let bytes = try output.read(upTo: readBytes)
                if bytes.isEmpty { pipes[0].fd = -1 }
                ending.output?.append(contentsOf: bytes)
                if ending.output?.count ?? 0 > FollowLimits.branchListBytes {
                    ending.output = nil
                    child.end()
                }
            }
            if pipes[1].revents != 0 {
                let bytes = try errors.read(upTo: readBytes)
                if bytes.isEmpty { pipes[1].fd = -1 }
                tail = Array((tail + bytes).suffix(FollowLimits.messageBytes))
            }
        }
        ending.errors = String(decoding: tail, as: UTF8.self)
    }

    /// The program's process, which another thread may kill.
    final class Child: Sendable {
        private let state = Mutex<(pid: Int32?, isEnded: Bool)>((nil, false))

        func adopt(_ pid: Int32) {
            // swarmd is spared when memory runs out, and its children would be, too. Like a build, a fetch can be repeated.
            try? File.writeValue("/proc/\(pid)/oom_score_adj", "\(OutOfMemoryPolicy.buildScore)")
            state.withLock { state in
                state.pid = pid
                if state.isEnded { kill(pid, SIGKILL) }
            }
        }

        func end() {
            state.withLock { state in
                state.isEnded = true
                if let pid = state.pid { kill(pid, SIGKILL) }
            }
        }

        func wait(for pid: Int32) throws(Errno) -> ProcessEnd {
            // Wait without reaping, so that the pid is not reused while `end()` could still signal it.
            var information = siginfo_t()
            while waitid(P_PID, id_t(pid), &information, Int32(WEXITED | WNOWAIT)) == -1, Errno.current == .interrupted
            {}
            state.withLock { $0.pid = nil }
            return try ChildProcess.wait(pid)
        }
    }
}

import Glibc
import LaunchProtocol
import LinuxSystem

extension ProcessConfiguration {
    /// Call while the host's /proc is mounted.
    func applyOutOfMemoryScore() throws(LaunchFailure) {
        let score = "\(outOfMemoryScoreAdjustment)"
        try during("oom_score_adj", score) { () throws(Errno) in
            do throws(Errno) { try File.writeValue("/proc/self/oom_score_adj", score) } catch {
                // The host of an unprivileged container sets the lowest score, which may be above 0.
                guard error == .accessDenied, OuterNamespace.current != nil else { throw error }
            }
        }
    }
}

/// The last steps before exec, shared by the main program and execs.
struct ProgramStart {
    var process: ProcessConfiguration
    /// The descriptors of the standard streams that are pipes.
    var pipes: [Int32]
    /// Whether all standard streams are one terminal.
    var hasTerminal: Bool
    /// The range of the container's user namespace, if it has one.
    var ids: IDRange?
    /// Create the working directory if it is missing, since an image may name one that it lacks. False if an exec
    /// requests the directory.
    var makesWorkingDirectory = true

    /// Applies the user, limits, capabilities, seccomp filter and working directory. Order matters: a step that needs a
    /// privilege comes before the one that drops it.
    func confine() throws(LaunchFailure) {
        let user = try UserDatabase.ofCurrentRoot().resolve(process.user, additionalGroups: process.groups)
        if let outer = OuterNamespace.current,
            let id = outer.users.contains(user.user)
                ? ([user.group] + user.groups).first(where: { !outer.groups.contains($0) }) : user.user
        {
            throw LaunchFailure(
                stage: "user", subject: process.user, errno: EINVAL,
                reason: "there is no id \(id): \(outer.obstacle); choose a lower one, or add it to the host's lxc.idmap"
            )
        }
        let (owner, group) = (try ids.outer(user.user, of: "user"), try ids.outer(user.group, of: "group"))
        // A program may open /dev/stdout, a link to its pipe, only if it owns the pipe.
        // A failure here breaks only that, so it is ignored.
        for descriptor in pipes { _ = fchown(descriptor, owner, group) }
        // Keep the terminal's group, which all terminals share: its members may write to it.
        if hasTerminal { _ = fchown(0, owner, .max) }
        try applyLimits()
        let capabilities = try during("capabilities") { () throws(Errno) in
            // "All" means all that the node has: a virtual machine or another runtime may have withheld some.
            Capabilities(rawValue: process.capabilities).intersection(try CurrentProcess.permittedCapabilities())
        }
        try ids?.enter()
        // If the kernel lacks keyrings or has run out of them (ENOSYS, EDQUOT, EPERM), the program runs without one.
        try? CurrentProcess.joinNewKeyring()
        try during("capabilities") { () throws(Errno) in try CurrentProcess.limitBoundingSet(to: capabilities) }
        // Try as root, then as the user: root can enter directories that the user cannot, and the reverse on NFS with
        // `root_squash`.
        let refusal = enterWorkingDirectory()
        if let refusal, refusal.errno != EACCES { throw refusal }
        // Without no_new_privs, installing the filter needs CAP_SYS_ADMIN, so it precedes the user change. With
        // no_new_privs it comes last, so that it may also forbid the calls in between.
        if !process.noNewPrivileges { try installFilter() }
        try during("user", process.user) { () throws(Errno) in
            try CurrentProcess.become(
                user: user.user, group: user.group, groups: user.groups, capabilities: capabilities)
        }
        if refusal != nil, let refusal = enterWorkingDirectory() { throw refusal }
        if process.noNewPrivileges {
            try during("no_new_privs") { () throws(Errno) in try CurrentProcess.setNoNewPrivileges() }
            try installFilter()
        }
        // A container must not outlive its supervisor. Set after the user change, which would clear it.
        try during("prctl") { () throws(Errno) in try CurrentProcess.setParentDeathSignal(SIGKILL) }
        umask(0o022)
    }

    /// The environment with defaults for HOME (from the user database) and, with a terminal, TERM.
    func environment() -> [String] {
        var process = process
        if hasTerminal, !process.environment.contains(where: { $0.hasPrefix("TERM=") }) {
            process.environment.append("TERM=xterm")
        }
        if process.environment.contains(where: { $0.hasPrefix("HOME=") }) { return process.environment }
        let user = try? UserDatabase.ofCurrentRoot().resolve(process.user, additionalGroups: [])
        return process.environment + ["HOME=" + (user?.home ?? "/")]
    }

    private func installFilter() throws(LaunchFailure) {
        if process.seccompFilter.isEmpty { return }
        try during("seccomp") { () throws(Errno) in try CurrentProcess.installSeccompFilter(process.seccompFilter) }
    }

    /// - Returns: the failure; nil on success.
    private func enterWorkingDirectory() -> LaunchFailure? {
        let path = process.workingDirectory.isEmpty ? "/" : process.workingDirectory
        do throws(LaunchFailure) {
            try during("chdir", path) { () throws(Errno) in
                if chdir(path) == -1 {
                    guard makesWorkingDirectory, Errno.current == .noSuchFile else { throw Errno.current }
                    // A link of /proc could lead out of the container.
                    _ = try AnchoredFolder(path: "/").createFolders(path)
                    if chdir(path) == -1 { throw Errno.current }
                }
                // A directory outside the root has no absolute path, which would mean an escape (CVE-2024-21626).
                var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
                guard getcwd(&buffer, buffer.count) != nil, buffer[0] == CChar(UInt8(ascii: "/")) else {
                    throw .noSuchFile
                }
            }
            return nil
        } catch { return error }
    }

    private func applyLimits() throws(LaunchFailure) {
        for limit in process.limits {
            guard let number = limit.number else {
                throw LaunchFailure(stage: "ulimit", subject: limit.name, errno: EINVAL, reason: "no such limit")
            }
            try during("ulimit", limit.name) { () throws(Errno) in
                try CurrentProcess.setResourceLimit(number, soft: limit.soft, hard: limit.hard)
            }
        }
    }

    // MARK: Exec

    /// Executes the program; returns only on failure.
    func execute(_ environment: [String]) -> LaunchFailure {
        guard let name = process.arguments.first, !name.isEmpty else {
            return LaunchFailure(stage: "exec", errno: EINVAL, reason: "no command specified")
        }
        if name.contains("/") { return failure(name, attempt(name, environment)) }
        let path =
            environment.last { $0.hasPrefix("PATH=") }.map { String($0.dropFirst(5)) }
            ?? ProcessConfiguration.defaultPath
        var refused: LaunchFailure?
        for folder in path.split(separator: ":", omittingEmptySubsequences: false) {
            let candidate = (folder.isEmpty ? "." : String(folder)) + "/" + name
            let error = attempt(candidate, environment)
            // If the file is missing or not executable for this user, try the next PATH entry.
            if error == .notDirectory || error == .noSuchFile && !File.exists(candidate) { continue }
            if error != .accessDenied { return failure(candidate, error) }
            refused = refused ?? failure(candidate, error)
        }
        return refused
            ?? LaunchFailure(
                stage: "exec", subject: name, errno: ENOENT, reason: "executable file not found in $PATH",
                exitCode: LaunchFailure.notFound)
    }

    private func attempt(_ path: String, _ environment: [String]) -> Errno {
        CurrentProcess.execute(path, arguments: process.arguments, environment: environment)
    }

    private func failure(_ path: String, _ error: Errno) -> LaunchFailure {
        let isMissing = error == .noSuchFile || error == .notDirectory
        var detail = error == .noSuchFile ? ProgramInterpreter.absence(for: path) : nil
        if error.rawValue == E2BIG {
            detail =
                "the environment and the arguments are too large: with this stack ulimit, the kernel's limit is "
                + "\(sysconf(Int32(_SC_ARG_MAX)) >> 10) KiB for both together; put large values into a file"
        }
        return LaunchFailure(
            stage: "exec", subject: path, errno: error.rawValue,
            reason: error.description + (detail.map { ": " + $0 } ?? ""),
            exitCode: isMissing ? LaunchFailure.notFound : LaunchFailure.notExecutable)
    }
}

import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives
import Synchronization

/// The node's AppArmor: the default profile, and whether containers get it without asking.
public final class AppArmor: Sendable {
    public static let defaultProfile = LaunchConfiguration.defaultAppArmorProfile

    private struct State {
        var isDefault: Bool
        /// Whether the marker agrees with ``isDefault``.
        var isSaved = true
    }

    private static let profilesFile = "/sys/kernel/security/apparmor/profiles"
    private static let parsers = ["/usr/sbin/apparmor_parser", "/sbin/apparmor_parser", "/usr/bin/apparmor_parser"]
    private static let parserOutputBytes = 4096
    private static let parserTimeoutMilliseconds: Int32 = 60_000
    private static let parserAttempts = 2
    private static let parserPollMilliseconds: Int32 = 10

    private let marker: String?
    private let state: Mutex<State>
    /// Whether this process has loaded the default profile, which replaces that of an earlier version.
    private let hasLoaded = Mutex(false)

    /// - Parameter marker: a file that exists while ``isDefault`` is set, for the containers that start before a manager
    ///   is reached.
    public init(marker: String? = nil) {
        self.marker = marker
        state = Mutex(State(isDefault: marker.map(File.exists) ?? false))
    }

    /// Whether the kernel enforces profiles, and this process can manage them.
    public static var isEnabled: Bool { File.exists(profilesFile) }

    /// The profile of a process; nil without AppArmor.
    public static func profile(ofProcess pid: Int32) -> String? {
        let label = try? File.readText("/proc/\(pid)/attr/apparmor/current")
        return label.map { String($0.prefix { !$0.isWhitespace }) }
    }

    /// The cluster's setting.
    public var isDefault: Bool { state.withLock { $0.isDefault } }

    /// - Throws: ``Failure`` if the marker cannot be written. The setting applies anyway, and the next call tries again.
    public func setDefault(_ isDefault: Bool) throws {
        try state.withLock { state in
            if state.isDefault == isDefault, state.isSaved { return }
            state = State(isDefault: isDefault, isSaved: false)
            if let marker {
                try ContainerRuntime.attempt("store the cluster's AppArmor setting in \(marker)") { () throws(Errno) in
                    if isDefault {
                        try File.replace(marker, with: [])
                    } else if File.exists(marker) {
                        try File.remove(marker)
                    }
                }
            }
            state.isSaved = true
        }
    }

    /// Loads the default profile if necessary, and checks that any other is loaded. Blocks.
    func prepare(_ profile: String) throws {
        guard profile == AppArmor.defaultProfile else {
            if try AppArmor.isLoaded(profile) { return }
            throw Failure(
                .failedPrecondition,
                "the AppArmor profile \(profile) is not loaded on this node: load it with `apparmor_parser -r FILE`")
        }
        try hasLoaded.withLock { hasLoaded in
            // A restart of the system's AppArmor service may remove profiles that have no file.
            if hasLoaded, try AppArmor.isLoaded(profile) { return }
            try AppArmor.load(AppArmor.text(daemon: AppArmor.profile(ofProcess: getpid()) ?? "unconfined"))
            hasLoaded = true
        }
    }

    private static func isLoaded(_ profile: String) throws(Failure) -> Bool {
        let list = try ContainerRuntime.attempt("read \(profilesFile)") { () throws(Errno) in
            try File.readText(profilesFile)
        }
        return list.split(separator: "\n").contains { $0.hasPrefix(profile + " (") }
    }

    private static func load(_ text: String, attempt: Int = 1) throws(Failure) {
        guard let parser = parsers.first(where: File.exists) else {
            throw Failure(
                .failedPrecondition,
                "the kernel has AppArmor, but apparmor_parser is missing to load its profile: apt install apparmor")
        }
        let (end, output) = try ContainerRuntime.attempt("run \(parser)") { () throws(Errno) -> (ProcessEnd, [UInt8]) in
            let input = try File.inMemory(named: "profile", Array(text.utf8))
            let output = try File.inMemory(named: "output", [])
            lseek(input.number, 0, SEEK_SET)
            let pid = try ChildProcess.spawn(
                try File.open(parser, File.pathOnly), arguments: ["apparmor_parser", "--replace", "--skip-cache"],
                environment: ["LC_ALL=C"], descriptors: [input.number, output.number, output.number])
            let end = try wait(for: pid)
            return (end, try output.read(upTo: parserOutputBytes, at: 0))
        }
        if end.exitCode == 0 { return }
        // A container would run without the profile for all its life, because of one slow moment.
        if end == .killed(signal: SIGKILL), attempt < parserAttempts { return try load(text, attempt: attempt + 1) }
        let reason = String(decoding: output, as: UTF8.self).split(separator: "\n").last ?? "no output"
        throw Failure(
            .failedPrecondition,
            "cannot load the AppArmor profile \(defaultProfile): \(parser) exited with \(end.exitCode): \(reason)")
    }

    /// Kills the parser after ``parserTimeoutMilliseconds``.
    private static func wait(for pid: Int32) throws(Errno) -> ProcessEnd {
        for _ in 0..<parserTimeoutMilliseconds / parserPollMilliseconds {
            var status: Int32 = 0
            let ended = waitpid(pid, &status, WNOHANG)
            if ended == pid { return ProcessEnd(waitStatus: status) }
            if ended == -1 { throw Errno.current }
            poll(nil, 0, parserPollMilliseconds)
        }
        kill(pid, SIGKILL)
        return try ChildProcess.wait(pid)
    }

    /// The default profile. It allows what Docker's does: all except for mounts, changes of the kernel's settings, and
    /// signals or traces that leave the containers. It includes no files, whose presence differs between systems.
    ///
    /// - Parameter daemon: the profile of swarmd, and so of the supervisors, which signal their containers.
    static func text(daemon: String) -> String {
        """
        profile \(defaultProfile) flags=(attach_disconnected,mediate_deleted) {
          capability,
          file,
          network,
          unix,
          umount,
          deny mount,

          signal (receive) peer=unconfined,
          signal (receive) peer="\(daemon)",
          signal (send,receive) peer=\(defaultProfile),
          ptrace (read,readby,trace,tracedby) peer=\(defaultProfile),

          # In /proc, only the folders of processes and sys/kernel/shm* stay writable.
          deny /proc/* w,
          deny /proc/{[^1-9s]*,s,s[^y]*,sy,sy[^s]*,sys?*}/** w,
          deny /proc/sys/[^k]** w,
          deny /proc/sys/kernel/{?,??,[^s]**,s[^h]**,sh[^m]**} w,
          deny /proc/{kcore,sysrq-trigger} rwklx,

          # In /sys, only fs/cgroup stays writable.
          deny /sys/{[^f]*,f[^s]*}/** wklx,
          deny /sys/fs/{[^c]*,c[^g]*,cg[^r]*}/** wklx,
          deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,
        }

        """
    }
}

extension ContainerRuntime {
    /// Makes sure that containers can get the profile.
    ///
    /// - Throws: ``Failure`` saying why they cannot.
    public func prepare(appArmorProfile profile: String) async throws {
        try await pool.run { [appArmor] in try appArmor.prepare(profile) }
    }
}

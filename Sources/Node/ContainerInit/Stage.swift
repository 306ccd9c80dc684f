import Glibc
import LaunchProtocol
import LinuxSystem

/// The container's first process: it sets up the container, waits for `start`, and executes the program.
///
/// It is created in the container's new namespaces, single-threaded, with copies of the supervisor's descriptors.
struct Stage: ~Copyable {
    private let configuration: LaunchConfiguration
    private let channel: StageChannel
    private let streams: StreamDescriptors
    private let users: ContainerUsers?

    static func run(
        _ configuration: LaunchConfiguration, channel: borrowing MessageSocket, streams: StreamDescriptors,
        users: ContainerUsers?
    ) -> Never {
        // A signal to process group 0 must not reach the supervisor: process groups span pid namespaces.
        guard (try? CurrentProcess.startSession()) != nil, (try? streams.take(channel: channel, users: users)) != nil
        else {
            _exit(LaunchFailure.runtimeFailed)
        }
        let stage = Stage(
            configuration: configuration, channel: StageChannel.ofThisProcess(), streams: streams, users: users)
        let failure = stage.perform()
        try? stage.channel.send(.failed(failure))
        _exit(failure.exitCode)
    }

    /// Returns only on failure.
    private func perform() -> LaunchFailure {
        do throws(LaunchFailure) {
            CurrentProcess.setName("swarm-stage")
            try prepare(sharingMemoryWith: try joinNamespaces())
            // EOF means that the supervisor is gone, and the program must not run unsupervised.
            guard channel.receive() == .start else { _exit(LaunchFailure.runtimeFailed) }
            let notice = configuration.notice
            if !notice.isEmpty { _ = write(STDERR_FILENO, notice + "\n", notice.utf8.count + 1) }
            let start = ProgramStart(
                process: configuration.process, pipes: streams.pipes, hasTerminal: hasTerminal, ids: users?.range)
            let environment = start.environment()
            try start.confine()
            // The init process gets the same user, capabilities and seccomp filter as the program.
            if configuration.usesInit {
                try during("fork init") { () throws(Errno) in
                    try Init.fork(
                        for: configuration.process.arguments, environment: environment, hasTerminal: hasTerminal,
                        profile: configuration.appArmorProfile)
                }
            }
            return start.execute(environment)
        } catch {
            return error
        }
    }

    private var hasTerminal: Bool {
        if case .terminal = configuration.streams { true } else { false }
    }

    // MARK: Namespaces

    /// Joins the namespaces of other containers. The pid namespace comes last, because it changes the meaning of pids.
    ///
    /// - Returns: the mount namespace of the container whose ipc namespace was joined, for its /dev/shm.
    private func joinNamespaces() throws(LaunchFailure) -> SharedDescriptor? {
        let namespaces = configuration.namespaces
        try join(.network, "net", namespaces.network)
        try join(.interProcess, "ipc", namespaces.interProcess)
        var memoryOwner: SharedDescriptor?
        if case .ofProcess(let pid) = namespaces.interProcess {
            memoryOwner = try during("share /dev/shm of process", "\(pid)") { () throws(Errno) in
                SharedDescriptor(try open("mnt", of: pid))
            }
        }
        try join(.hostname, "uts", namespaces.hostname)
        guard case .ofProcess = namespaces.process else { return memoryOwner }
        try join(.process, "pid", namespaces.process)
        // The other container sees only the child, which holds none of the supervisor's descriptors.
        try during("fork") { () throws(Errno) in
            try ChildProcess.becomeSibling { pid in
                try? channel.send(.entered(pid: pid))
                _exit(0)
            }
            try CurrentProcess.startSession()
        }
        return memoryOwner
    }

    private func join(
        _ namespace: Namespaces, _ name: String, _ source: ContainerNamespaces.Source
    ) throws(LaunchFailure) {
        var source = source
        if source == .own, let users { source = .ofProcess(users.helper) }
        guard case .ofProcess(let pid) = source else { return }
        try during("join the \(name) namespace of process", "\(pid)") { () throws(Errno) in
            try namespace.enter(try open(name, of: pid))
        }
    }

    /// Opens a namespace of a host process through the host's /proc, which is still mounted. In a new pid namespace, no
    /// system call could resolve the pid.
    private func open(_ namespace: String, of pid: Int32) throws(Errno) -> OwnedDescriptor {
        try File.open("/proc/\(pid)/ns/\(namespace)", O_RDONLY)
    }

    // MARK: Container setup

    private func prepare(sharingMemoryWith owner: SharedDescriptor?) throws(LaunchFailure) {
        umask(0)
        try enterCgroups()
        try configuration.process.applyOutOfMemoryScore()
        if configuration.hooks.isEmpty { try AppArmorChange.atExec(configuration.appArmorProfile) }
        let mounts: StageMounts = StageMounts(configuration, sharedMemoryOwner: owner, ids: users?.range)
        let root: StageMounts.Root = try mounts.build { () throws(LaunchFailure) in try runHooks() }
        try identify()
        // An unknown user fails the start, as it does without a user namespace.
        let (process, ids) = (configuration.process, users?.range)
        if ids != nil,
            let user = try? UserDatabase.ofCurrentRoot().resolve(process.user, additionalGroups: process.groups)
        {
            for id in [user.user, user.group] + user.groups { _ = try ids.outer(id, of: "its user") }
        }
        guard let terminal = root.terminal else {
            try during("use /dev/null") { () throws(Errno) in try root.nullDevice.become(streams.others) }
            return try during("report") { () throws(Errno) in try channel.send(.ready) }
        }
        try during("use the terminal") { () throws(Errno) in try terminal.ends.becomeStreams() }
        try during("report") { () throws(Errno) in
            try channel.send(.ready, descriptors: [terminal.ends.master.number, terminal.ends.terminal.number])
        }
    }

    /// Lets the supervisor run the hooks of the node's namespaces, and then runs the others.
    private func runHooks() throws(LaunchFailure) {
        if configuration.hooks.isEmpty { return }
        try during("report") { () throws(Errno) in try channel.send(.mounted) }
        guard channel.receive() == .proceed else { _exit(LaunchFailure.runtimeFailed) }
        try HookRunner(configuration: configuration).run(in: .container, pid: CurrentProcess.pid)
        // The hooks would have inherited the profile, which forbids their mounts.
        try AppArmorChange.atExec(configuration.appArmorProfile)
    }

    /// Enters the v1 cgroups before unsharing the cgroup namespace, so that /proc/self/cgroup shows `/`. The process
    /// was created in its v2 cgroup.
    private func enterCgroups() throws(LaunchFailure) {
        for folder in configuration.cgroups.legacy { try GroupEntry.enter(legacy: folder.value) }
        try during("unshare cgroup namespace") { () throws(Errno) in try Namespaces.cgroup.unshare() }
    }

    private func identify() throws(LaunchFailure) {
        if configuration.namespaces.hostname == .own {
            if !configuration.hostname.isEmpty {
                try during("sethostname", configuration.hostname) { () throws(Errno) in
                    try HostIdentity.setHostname(configuration.hostname)
                }
            }
            if !configuration.domainName.isEmpty {
                try during("setdomainname", configuration.domainName) { () throws(Errno) in
                    try HostIdentity.setDomainName(configuration.domainName)
                }
            }
        }
        if configuration.namespaces.network == .own {
            try during("bring up lo") { () throws(Errno) in try Loopback.bringUp() }
        }
    }
}

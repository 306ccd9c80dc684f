import Glibc
public import LaunchProtocol
public import LinuxSystem
public import Primitives
import Telemetry

/// The locations of a node's containers. No defaults: a node, a lab node and a test each have their own.
public struct RuntimeSettings: Hashable, Sendable {
    /// Holds a directory per container: `/var/lib/swarm/tasks`. Must not be on an overlay file system.
    public var stateFolder: String
    /// Holds a directory with the control socket per container: `/run/swarm/tasks`.
    public var runFolder: String
    /// The cgroup, below the mount points, that holds all containers and their supervisors: `swarm`.
    public var cgroupParent: String
    /// The `container-init` program.
    public var initPath: String

    public init(stateFolder: String, runFolder: String, cgroupParent: String, initPath: String) {
        self.stateFolder = stateFolder
        self.runFolder = runFolder
        self.cgroupParent = cgroupParent
        self.initPath = initPath
    }
}

/// Starts containers and reconnects to them.
///
/// A container belongs to its supervisor, not to this process: it keeps running when this process exits, and its log
/// and exit status are recorded in its directory.
public final class ContainerRuntime: Sendable {
    let settings: RuntimeSettings
    let layout: CgroupLayout
    let pool: BlockingPool
    public let appArmor: AppArmor
    public let figures = RuntimeMetrics()
    private let reactor: SupervisorReactor
    private let removed: ContainerTrash
    /// `container-init` on its own read-only mount: a process in a container may reach the file through /proc/PID/exe,
    /// but cannot write to it (CVE-2019-5736).
    let program: SharedDescriptor

    /// Throws if the node has no cgroups or `container-init` is missing.
    public init(_ settings: RuntimeSettings, appArmor: AppArmor = AppArmor()) throws {
        OuterNamespace.load()
        self.appArmor = appArmor
        self.settings = settings
        layout = try ContainerRuntime.attempt("find the cgroup mounts") { () throws(Errno) in
            try CgroupLayout.ofThisNode()
        }
        pool = try ContainerRuntime.attempt("start threads") { () throws(Errno) in
            try BlockingPool(threads: RuntimeLimits.blockingThreads)
        }
        reactor = try ContainerRuntime.attempt("start threads") { () throws(Errno) in try SupervisorReactor() }
        program = try ContainerRuntime.attempt("open \(settings.initPath)") { () throws(Errno) in
            let file = try File.open(settings.initPath, File.pathOnly)
            let mount = try DetachedMount(copyOf: file, isRecursive: false)
            try mount.set(DetachedMount.Attributes.readOnly, isRecursive: false)
            defer { withExtendedLifetime(mount) {} }
            // Closing the mount's own descriptor unmounts it. Not even CAP_SYS_ADMIN can make it writable after that.
            return SharedDescriptor(try File.open(mount.descriptor.path, File.pathOnly))
        }
        for folder in [settings.stateFolder, settings.runFolder] {
            try ContainerRuntime.attempt("create \(folder)") { () throws(Errno) in
                try File.createFolders(folder, mode: 0o700)
            }
        }
        removed = try ContainerTrash(besides: settings.stateFolder)
    }

    package static func attempt<Result: ~Copyable>(
        _ what: String, _ body: () throws(Errno) -> Result
    ) throws(Failure) -> Result {
        do throws(Errno) {
            return try body()
        } catch {
            throw Failure(error == .noSpace ? .resourceExhausted : .internal, "cannot \(what): \(error)")
        }
    }

    static func failure(_ what: String, _ cause: Cgroup.Failure) -> Failure {
        Failure(cause.errno == .invalidArgument ? .invalidArgument : .internal, "cannot \(what)", cause: cause)
    }

    func paths(_ id: String) throws(Failure) -> ContainerPaths {
        try ContainerPaths.check(id: id)
        let parent = try? File.readText(settings.stateFolder + "/" + id + "/" + ContainerPaths.parentFile)
        return ContainerPaths(id: id, settings: settings, layout: layout, cgroupParent: parent ?? "")
    }

    /// The paths of a container that may not exist yet.
    private func paths(of configuration: ContainerConfiguration) throws(Failure) -> ContainerPaths {
        try ContainerPaths.check(id: configuration.id)
        return ContainerPaths(
            id: configuration.id, settings: settings, layout: layout, cgroupParent: configuration.cgroupParent)
    }

    // MARK: Creating

    /// Creates the container's namespaces, mounts and cgroups; its program waits for ``Container/start()``.
    ///
    /// On failure nothing is left behind. A ``LaunchFailure`` names the step that failed.
    ///
    /// - Parameter keepsContent: for restarting an exited container: keeps its writable layer and log, even on failure,
    ///   and removes its old records.
    public func create(
        _ configuration: ContainerConfiguration, keepsContent: Bool = false
    ) async throws -> Container {
        let begun = Clock.now
        let paths = try paths(of: configuration)
        // `launch` may contain secrets: they stay in memory here and in the supervisor, and never reach a disk.
        let launch = LaunchConfiguration(configuration, paths: paths)
        try check(launch)
        if configuration.hasUserNamespace, let outer = OuterNamespace.current {
            throw LaunchFailure(userNamespace: outer.obstacle)
        }
        if configuration.hasUserNamespace, let device = configuration.deviceNames.first {
            throw LaunchFailure(userNamespace: "it has the device \(device)")
        }
        guard keepsContent || !File.exists(paths.stateFolder) else {
            throw Failure(.alreadyExists, "container \(configuration.id) exists already in \(paths.stateFolder)")
        }
        do {
            let connection = try await pool.run { [self] in
                // This also resets the cgroup counters, which would report OOM kills of the previous run.
                if keepsContent { try ContainerRuntime.removeTraces(of: paths) }
                try makeFolders(configuration, paths)
                try makeCgroups(configuration, paths)
                return try spawn(launch, paths)
            }
            try ContainerRuntime.attempt("watch the supervisor") { () throws(Errno) in try reactor.add(connection) }
            let hookTime: Duration = launch.hooks.reduce(.zero) { $0 + .seconds($1.timeoutSeconds) }
            switch try await connection.firstMessage(timeout: RuntimeLimits.createTimeout + hookTime) {
            case .created(let state):
                figures.creations.note(Clock.now - begun)
                return Container(self, paths, connection, process: state.process)
            case .failed(let failure):
                throw failure
            case .exited(let record):
                throw record.failure ?? Failure(.internal, "container \(paths.id) ended while it was made")
            default:
                throw Failure(.internal, "the supervisor of container \(paths.id) said something unexpected")
            }
        } catch {
            try? await pool.run {
                try keepsContent ? ContainerRuntime.removeTraces(of: paths) : self.removeAll(paths)
            }
            throw error
        }
    }

    /// The limits that this node's kernel does not support, named as `docker run` options. Containers run without them.
    public func missing(_ limits: CgroupLimits) async throws -> [String] {
        let group = Cgroup(layout: layout, path: settings.cgroupParent).child("containers")
        return try await pool.run {
            do throws(Cgroup.Failure) {
                // Check in a child cgroup: a hierarchy's root lacks most files.
                return try group.visit { group.missing(limits) }
            } catch {
                throw ContainerRuntime.failure("look for the node's limits", error)
            }
        }
    }

    /// Rejects configurations that could not start with any image. Errors use the field names of Docker's API.
    public func check(_ configuration: ContainerConfiguration) throws(Failure) {
        let launch = LaunchConfiguration(configuration, paths: try paths(of: configuration))
        try check(launch)
        try launch.checkFields()
    }

    private func check(_ launch: LaunchConfiguration) throws(Failure) {
        guard !launch.process.arguments.isEmpty else {
            throw Failure(.invalidArgument, "container \(launch.id) has no command")
        }
        let lists = [
            ("the environment", "variables", launch.process.environment.count),
            ("the command", "arguments", launch.process.arguments.count),
            ("the list of groups", "entries", launch.process.groups.count),
            ("the list of mounts", "entries", launch.mounts.count),
        ]
        for (list, unit, count) in lists where count > LaunchLimits.listCountMax {
            throw Failure(
                .invalidArgument,
                "\(list) is too large: it has \(count) \(unit), the limit is \(LaunchLimits.listCountMax)")
        }
        for (what, texts) in [("argument", launch.process.arguments), ("variable", launch.process.environment)] {
            let wrong = texts.first { $0.utf8.count >= LaunchLimits.textBytesMax || $0.utf8.contains(0) }
            guard let wrong else { continue }
            throw Failure(
                .invalidArgument,
                "the \(what) \"\(wrong.prefix { $0 != "\0" }.prefix(40))…\" holds a zero byte or is longer than 128 KiB"
            )
        }
        // Targets of secrets and configs follow the same rules as tmpfs targets.
        for mount in launch.mounts + launch.files.map({ LaunchMount(.tmpfs(sizeBytes: 0, mode: 0), target: $0.target) })
        {
            guard mount.target.hasPrefix("/") else {
                throw Failure(.invalidArgument, "mount target \"\(mount.target)\" is not an absolute path")
            }
            guard !mount.isRefused else {
                throw Failure(
                    .invalidArgument,
                    "mount target \"\(mount.target)\" is the runtime's own: choose a place outside of it")
            }
        }
        guard launch.log.maximumFiles <= RuntimeLimits.logFilesMax else {
            throw Failure(
                .invalidArgument, "log option max-file \(launch.log.maximumFiles) is above \(RuntimeLimits.logFilesMax)"
            )
        }
    }

    private func makeFolders(_ configuration: ContainerConfiguration, _ paths: ContainerPaths) throws(Failure) {
        try ContainerRuntime.attempt("write the folder of container \(paths.id)") { () throws(Errno) in
            try File.createFolders(paths.stateFolder, mode: 0o700)
            try File.createFolders(paths.runFolder, mode: 0o700)
            if !configuration.cgroupParent.isEmpty {
                let file = try File.open(
                    paths.stateFolder + "/" + ContainerPaths.parentFile, O_WRONLY | O_CREAT | O_TRUNC, mode: 0o600)
                try file.write(all: Array(configuration.cgroupParent.utf8))
            }
            try paths.writeOwnFiles(LaunchConfiguration.ownFileTexts(configuration))
            if configuration.hasMarkers { try paths.writeMarkers(of: configuration) }
        }
    }

    private func makeCgroups(_ configuration: ContainerConfiguration, _ paths: ContainerPaths) throws(Failure) {
        do throws(Cgroup.Failure) {
            try paths.supervisors.create()
            try paths.cgroup.create()
            try paths.cgroup.apply(configuration.limits)
            do throws(Cgroup.Failure) {
                try paths.cgroup.restrictDevices(to: configuration.deviceRules + configuration.tunRules)
            } catch {
                // The host restricts the devices of an unprivileged container, and nothing in it can create one.
                if OuterNamespace.current == nil { throw error }
            }
        } catch {
            throw ContainerRuntime.failure("limit container \(paths.id)", error)
        }
    }

    /// Starts the supervisor. It daemonizes at once, so this waits only for its initial process.
    private func spawn(_ launch: LaunchConfiguration, _ paths: ContainerPaths) throws(Failure) -> SupervisorConnection {
        try ContainerRuntime.attempt("start \(settings.initPath)") { () throws(Errno) in
            let configuration = try File.inMemory(named: "launch", launch.versionedBytes)
            let null = try File.open("/dev/null", O_RDWR)
            let pair = try MessageSocket.makePair()
            // The id argument identifies the supervisor in process listings.
            let pid = try ChildProcess.spawn(
                program.descriptor, arguments: ["container-init", "monitor", paths.id], environment: [],
                descriptors: [
                    null.number, null.number, null.number, configuration.number, pair.second.descriptor.number,
                ],
                isSessionLeader: true)
            _ = try ChildProcess.wait(pid)
            return SupervisorConnection(pair.first, id: paths.id, stateFolder: paths.stateFolder)
        }
    }

    // MARK: Reconnecting

    /// The sorted ids of all containers that have a directory: running, exited and broken ones.
    public func list() async throws -> [String] {
        let folder = settings.stateFolder
        return try await pool.run {
            try ContainerRuntime.attempt("read \(folder)") { () throws(Errno) in
                try File.names(in: folder).filter { File.isDirectory(folder + "/" + $0) }
            }
        }
    }

    /// Finds the state of a container that another or an earlier process created.
    ///
    /// - Throws: ``Failure`` `resourceExhausted` if file descriptors run out; the container may still be running.
    public func reconnect(_ id: String) async throws -> FoundContainer {
        let paths = try paths(id)
        if let record = try await pool.run({ SupervisorRecords.readExit(paths.stateFolder) }) { return .exited(record) }
        let connection = try await pool.run { () -> SupervisorConnection? in
            do throws(Errno) {
                let folder = try File.open(paths.runFolder, O_RDONLY | O_DIRECTORY)
                let socket = try MessageSocket(connectingTo: ControlSocket.fileName, in: folder)
                return SupervisorConnection(socket, id: id, stateFolder: paths.stateFolder)
            } catch {
                guard error.isShortage else { return nil }
                throw Failure(
                    .resourceExhausted,
                    "cannot connect to the supervisor of container \(id), which keeps running: "
                        + "\(error); raise swarmd's limit of open files, or the machine's"
                )
            }
        }
        guard let connection else {
            // The container may have exited since the first check.
            let record = try await pool.run { SupervisorRecords.readExit(paths.stateFolder) }
            if let record { return .exited(record) }
            try await pool.run {
                paths.killContainer()
                paths.noteLoss()
            }
            return .lost
        }
        try ContainerRuntime.attempt("watch the supervisor") { () throws(Errno) in try reactor.add(connection) }
        let answer: SupervisorConnection.Answer
        do {
            answer = try await connection.request(
                .status, what: "find container \(id)", timeout: RuntimeLimits.answerTimeout)
        } catch let failure as Failure where failure.code == .failedPrecondition {
            return try await FoundContainer(connection.outcome())
        }
        guard case .status(let status) = answer.reply else { return .lost }
        guard let state = status.state else {
            // Half created by a daemon that has exited: its network configuration is unknown.
            _ = try? await connection.request(.signal(Signal.kill), what: "kill container \(id)")
            return try await FoundContainer(connection.outcome())
        }
        let container = Container(self, paths, connection, process: state.process, startedAt: status.startedAt)
        return status.phase == .running ? .running(container) : .created(container)
    }

    /// Kills any remaining processes of a container and removes its cgroups and directories. Succeeds if it does not
    /// exist.
    public func remove(_ id: String) async throws {
        let begun = Clock.now
        let paths = try paths(id)
        do {
            switch try await reconnect(id) {
            case .created(let container), .running(let container): return try await container.remove()
            case .exited, .lost: break
            }
        } catch let failure as Failure where [.deadlineExceeded, .unavailable].contains(failure.code) {
            try await kill(id)
        }
        let isThere = File.exists(paths.stateFolder)
        try await pool.run { try self.removeAll(paths) }
        if isThere { figures.removals.note(Clock.now - begun) }
    }

    /// Kills a container and its unresponsive supervisor directly, keeping their files. Succeeds if the container does
    /// not exist.
    public func kill(_ id: String) async throws {
        let paths = try paths(id)
        try await pool.run {
            paths.killContainer()
            paths.killSupervisor()
            paths.noteLoss()
        }
    }

    /// A container's creation time and exit record; each is nil if not recorded.
    public func records(of id: String) throws -> (createdAt: Timestamp?, exit: ExitRecord?) {
        let folder = try paths(id).stateFolder
        return (SupervisorRecords.readState(folder)?.createdAt, SupervisorRecords.readExit(folder))
    }

    /// Whether the files of a removed container still take room.
    public func isDeleting(_ id: String) -> Bool { removed.contains(id) }

    /// The parent of all container directories.
    public var folder: String { settings.stateFolder }

    /// The directory with a container's log and, in `etc`, its hosts, hostname and resolv.conf.
    public func folder(of id: String) -> String { folder + "/" + id }

    /// The layers that the runtime has put below the image's; none before the container's first start.
    public func ownLayers(of id: String) -> [String] {
        [folder(of: id) + "/" + ContainerPaths.markerLayerName].filter { File.exists($0) }
    }

    /// Whether the container's directory, which holds its log, exists.
    public func hasFolder(of id: String) -> Bool { File.exists(folder(of: id)) }

    /// The log of a container, whether it runs or not.
    public func log(of id: String) throws -> ContainerLog {
        let paths = try paths(id)
        return ContainerLog(path: paths.logPath, exitPath: paths.stateFolder + "/" + ExitRecord.fileName, pool: pool)
    }

    /// Removes the cgroups and records of a container's last run, but not its data. Its supervisor must have exited.
    private static func removeTraces(of paths: ContainerPaths) throws(Failure) {
        try removeCgroups(of: paths)
        try attempt("remove records of container \(paths.id)") { () throws(Errno) in
            try File.removeTree(paths.runFolder)
            for name in [StateRecord.fileName, ExitRecord.fileName, LaunchConfiguration.idMapFile] {
                try File.remove(paths.stateFolder + "/" + name)
            }
        }
    }

    private static func removeCgroups(of paths: ContainerPaths) throws(Failure) {
        do throws(Cgroup.Failure) {
            try paths.cgroup.remove()
        } catch {
            throw failure("remove cgroups of container \(paths.id)", error)
        }
    }

    func removeAll(_ paths: ContainerPaths) throws(Failure) {
        try ContainerRuntime.removeCgroups(of: paths)
        try ContainerRuntime.attempt("remove the folders of container \(paths.id)") { () throws(Errno) in
            try File.removeTree(paths.runFolder)
            try removed.take(paths.stateFolder, id: paths.id)
        }
    }
}

extension ContainerRuntime {
    /// Remounts a host socket in the running containers that have an earlier instance of it mounted.
    ///
    /// A bind mount refers to an inode, not a path, so it goes stale when the socket's server restarts and recreates
    /// the socket.
    ///
    /// - Parameter path: the socket's path on the host.
    /// - Returns: the containers for which this failed, with the errors.
    public func renewMounts(ofSocket path: String) async throws -> [(id: String, failure: Failure)] {
        let folders = try await list().map { (id: $0, state: try paths($0).stateFolder) }
        return try await OwnThread.run("mounted sockets") {
            do throws(Errno) {
                return try renew(path, in: folders)
            } catch { throw Failure(.internal, "cannot find the mount of \(path): \(error)") }
        }
    }
}

/// Must run on a disposable thread, because it switches mount namespaces.
private func renew(
    _ path: String, in containers: [(id: String, state: String)]
) throws(Errno) -> [(id: String, failure: Failure)] {
    // setns(2) fails for a thread that shares its root with others; unsharing gives it its own.
    try Namespaces.mount.unshare()
    let own = try File.open("/proc/thread-self/ns/mnt", O_RDONLY)
    let socket = try File.open(path, File.pathOnly)
    let place = try MountedFile(path)
    var failures: [(id: String, failure: Failure)] = []
    for (id, folder) in containers {
        guard let record = SupervisorRecords.readState(folder)?.process else { continue }
        let process = record
        guard process.isAlive else { continue }
        do throws(Errno) {
            for former in place.staleMounts(in: try MountInfo.ofProcess("\(process.pid)")) {
                try replace(former, by: socket, in: process, returningTo: own)
            }
        } catch {
            // The container may have exited meanwhile.
            guard process.isAlive else { continue }
            failures.append((id, Failure(.internal, "cannot mount \(path) anew in container \(id): \(error)")))
        }
    }
    return failures
}

private func replace(
    _ former: MountInfo, by socket: borrowing OwnedDescriptor, in process: ProcessIdentity,
    returningTo own: borrowing OwnedDescriptor
) throws(Errno) {
    let mount = try DetachedMount(copyOf: socket, isRecursive: false)
    try mount.set(DetachedMount.Propagation.private, isRecursive: false)
    if former.isReadOnly { try mount.set(DetachedMount.Attributes.readOnly, isRecursive: false) }
    let namespace = try File.open("/proc/\(process.pid)/ns/mnt", O_RDONLY)
    // The pid may have been reused since its mounts were read.
    guard process.isAlive else { throw .noSuchProcess }
    try Namespaces.mount.enter(namespace)
    defer { try? Namespaces.mount.enter(own) }
    let place = try File.open(former.mountPoint, File.pathOnly | O_NOFOLLOW)
    do throws(Errno) {
        // Mount before unmounting: if this process were killed with no mount in place, the next daemon could not find
        // the path.
        try mount.attach(beneath: place)
        try MountTree.detach(former.mountPoint)
    } catch .invalidArgument {
        // Older kernels cannot mount beneath: mount on top.
        try mount.attach(to: place)
    }
}

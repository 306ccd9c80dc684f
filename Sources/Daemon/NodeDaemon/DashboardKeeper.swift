import AccessSchema
import ClusterModel
import ClusterState
import Glibc
import LinuxSystem
import Logging
import ManagerNode
import NodeNetwork
import Primitives
import Synchronization
import WorkerNode

/// Keeps `swarmctl dashboard serve` running on a manager, as long as the cluster has a ``ServedDashboard``.
///
/// The process faces the internet, so it has neither root nor the API's socket: it gets listening sockets, and reaches
/// the cluster only through the sessions that people open at the login socket. It ends with swarmd, whose successor
/// starts the new version.
final class DashboardKeeper: Sendable {
    private struct Wish: Hashable {
        var dashboard: ServedDashboard
        /// The node's address in the ingress network, if the dashboard is behind the front door.
        var address: IPv4Address?

        init?(_ runtime: NodeRuntime?) {
            guard let runtime, let tables = runtime.manager?.replayedTables,
                let stored = tables.cluster?.frontDoor.dashboard
            else { return nil }
            dashboard = stored
            if stored.host.isEmpty { return }
            guard let own = tables.ingressNetwork?.allocation?.nodeAddresses[runtime.id] else { return nil }
            address = own
        }
    }

    private struct Attempt {
        var dashboard: ServedDashboard
        var fault: String?
    }

    private static let pollInterval = Duration.seconds(1)
    private static let restarts = Backoff(first: .seconds(1), ceiling: .seconds(8))

    private let settings: DaemonSettings
    private let log: Logger
    private let latest = Mutex<Attempt?>(nil)

    init(settings: DaemonSettings, log: Logger) { (self.settings, self.log) = (settings, log) }

    /// Nil while a process serves these settings.
    func fault(of dashboard: ServedDashboard) -> String? {
        latest.withLock { $0?.dashboard == dashboard ? $0?.fault : "it has not started yet" }
    }

    /// Whether the dashboard's process has this port of the host. It outlives its settings by up to a poll.
    func serves(at port: UInt16) -> Bool {
        latest.withLock { $0?.fault == nil && $0?.dashboard.host == "" && $0?.dashboard.port == port }
    }

    /// Runs until the task is cancelled.
    func run(_ runtime: @escaping @Sendable () -> NodeRuntime?) async throws {
        while true {
            if let wish = Wish(runtime()) {
                await withTaskGroup(of: Void.self) { group in
                    group.addTask { await self.keep(wish) }
                    while Wish(runtime()) == wish, (try? await PollTimer.wait(Self.pollInterval)) != nil {}
                    group.cancelAll()
                }
                latest.withLock { $0 = nil }
            }
            try await PollTimer.wait(Self.pollInterval)
        }
    }

    private func keep(_ wish: Wish) async {
        var backoff = Self.restarts
        repeat {
            let (child, start) = (GitSandbox.Child(), Clock.now)
            let fault: String
            do {
                let sockets = try await OwnThread.run("dashboard") { try self.listen(wish) }
                let end = try await withTaskCancellationHandler {
                    try await OwnThread.run("dashboard") { try self.serve(wish.dashboard, at: sockets, child) }
                } onCancel: {
                    child.end()
                }
                fault = "swarmctl has ended with \(end.exitCode): see the log of swarmd"
            } catch { fault = "\(error)" }
            if Task.isCancelled { return }
            let former = latest.withLock { exchange(&$0, with: Attempt(dashboard: wish.dashboard, fault: fault)) }
            if former?.fault != fault { log.error("the dashboard is not served: \(fault)") }
            if Clock.now - start > backoff.pause(after: .max) { backoff.reset() }
        } while (try? await Clock.sleep(for: backoff.next())) != nil
    }

    /// May move the calling thread into the node's network namespace.
    private func listen(_ wish: Wish) throws -> [SharedDescriptor] {
        let port = wish.address == nil ? wish.dashboard.port : ServedDashboard.innerPort
        do {
            if wish.address != nil { try NodeNetwork.enterNamespace(runFolder: "\(settings.run)/network") }
            switch IPAddress(wish.dashboard.listenAddress) {
            case .v4(let own)?: return [SharedDescriptor(try InternetSocket.listenTCP(own.description, port: port))]
            case .v6(let own)?: return [SharedDescriptor(try IPv6Socket.listenTCP(own, port: port))]
            case nil: break
            }
            let host = wish.address?.description ?? "0.0.0.0"
            let socket = SharedDescriptor(try InternetSocket.listenTCP(host, port: port))
            guard wish.address == nil, File.exists("/proc/net/if_inet6") else { return [socket] }
            return [socket, SharedDescriptor(try IPv6Socket.listenTCP(IPv6Address(high: 0, low: 0), port: port))]
        } catch {
            let reason = PortOwner.of(port).map { "it is in use by \($0)" } ?? "\(error)"
            let address = wish.dashboard.listenAddress.isEmpty ? "" : " of \(wish.dashboard.listenAddress)"
            throw Failure(.unavailable, "cannot listen on port \(port)\(address): \(reason)")
        }
    }

    /// Blocks until the process has ended.
    private func serve(_ dashboard: ServedDashboard, at sockets: [SharedDescriptor], _ child: GitSandbox.Child) throws
        -> ProcessEnd
    {
        // Only root can enter the state folder itself.
        let home = String(settings.state.reversed().drop { $0 == "/" }.reversed()) + "-dashboard"
        if File.exists(home) { try File.removeTree(home) }
        try File.createFolders(home, mode: 0o700)
        defer { try? File.removeTree(home) }
        try File.open(home, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
            .changeOwner(user: ServedDashboard.user, group: ServedDashboard.user)
        let program = try File.open(try GitSandbox.locate("swarmctl", preferring: CurrentProcess.folder), File.pathOnly)
        let input = try File.inMemory(named: "dashboard", dashboard.serialized())
        let ready = try Pipe()
        let logins = AccessJSON.LoginRequest.socket(besideRunFolder: settings.run)
        let pid = try ChildProcess.spawn(
            try File.open(try GitSandbox.locate("setpriv"), File.pathOnly),
            arguments: ["setpriv"] + GitSandbox.unprivileged(as: ServedDashboard.user)
                + ["dashboard", "serve", logins, "\(sockets.count)"],
            environment: GitSandbox.inheritedVariables(with: ["LD_LIBRARY_PATH", "SWARM_CATALOGUE"])
                + ["HOME=\(home)", "TMPDIR=\(home)"],
            descriptors: [input.number, STDERR_FILENO, STDERR_FILENO, program.number, ready.writing.number]
                + sockets.map { $0.descriptor.number }, isSessionLeader: true)
        child.adopt(pid)
        try? ready.writing.close()
        if (try? ready.reading.read(upTo: 1))?.isEmpty == false {
            latest.withLock { $0 = Attempt(dashboard: dashboard) }
        }
        return try child.wait(for: pid)
    }
}

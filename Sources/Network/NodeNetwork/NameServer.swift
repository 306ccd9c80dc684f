import ClusterModel
import LinuxSystem
import NameService
import Primitives
import Synchronization

/// The resolver for all containers of the node: one thread, and a UDP and a TCP socket in each container's namespace.
final class NameServer: Sendable {
    /// A container to serve.
    struct Container: Sendable {
        var task: TaskID
        var networks: [NetworkID]
        var udp: SharedDescriptor
        var tcp: SharedDescriptor
        /// Nil means the host's resolvers. Others are queried from the container's namespace, unless they are at an
        /// address of this node.
        var upstreams: [String]?
        /// Link aliases, visible only to this container.
        var links: [String: String] = [:]
        /// The stack of its service; empty if there is none.
        var stack = ""
        /// Search domains for single-label names.
        var search: [String] = []
    }

    enum Command: Sendable {
        case serve(Container)
        case forget(TaskID)
        /// The container's networks or links have changed.
        case move(TaskID, networks: [NetworkID], links: [String: String])
        /// Nil means not known yet.
        case clusterTables([NetworkID: NameTable]?)
        case unreadyPeers(UnreadyPeers)
        case localTables([NetworkID: NameTable])
        case upstreams([String])
        case listRecentAddresses(@Sendable (Set<IPv4Address>) -> Void)
    }

    private let thread: LoopThread<NameLoop>
    private let patience: Duration
    private let onRefusal: DutyRefusal
    let figures = NameFigures()
    private let listed = Mutex<Set<IPv4Address>>([])

    /// - Parameters:
    ///   - patience: how long a TCP client may go without sending a query or reading a response.
    ///   - onRefusal: called for a container that cannot be served.
    init(
        patience: Duration = .seconds(NetworkLimits.nameConnectionSeconds), onRefusal: @escaping DutyRefusal
    ) throws(Errno) {
        self.patience = patience
        self.onRefusal = onRefusal
        thread = try LoopThread()
    }

    /// Starts the thread in the calling thread's namespace, from which it queries upstreams.
    func start() throws(Errno) {
        try thread.start(name: "names") { [patience, figures, onRefusal] in
            NameLoop(patience: patience, figures, onRefusal: onRefusal)
        }
    }

    func post(_ command: Command) { thread.post(command) }

    /// Returns when all commands posted so far are processed.
    func settle() throws(Errno) { try thread.settle() }

    /// The addresses that containers have lately looked up, by the time that all commands posted so far are processed.
    func recentAddresses() throws(Errno) -> Set<IPv4Address> {
        post(.listRecentAddresses { [self] addresses in listed.withLock { $0 = addresses } })
        try settle()
        return listed.withLock { exchange(&$0, with: []) }
    }

    func stop() { thread.stop() }
}

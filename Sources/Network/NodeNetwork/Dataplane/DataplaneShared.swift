import CLinux
import ClusterModel
import OverlayProtocol
import Synchronization

enum DataplaneCommand: Sendable {
    case tables(OverlayTables)
    case add(NetworkTAP)
    case remove(vni: UInt32)
    /// A message from another data path thread.
    case message(TrackMessage)
    case parcel(Parcel)
    /// Calls back from the thread, which shows that its loop runs.
    case probe(@Sendable () -> Void)
    case testIdlePaths
    case stop(handsOver: Bool)

    fileprivate var isTables: Bool { if case .tables = self { true } else { false } }
    fileprivate var isMessage: Bool { if case .message = self { true } else { false } }
}

/// The state that a thread shares with callers and other threads: a mailbox for input, and counters and statuses for
/// output.
final class DataplaneShared: Sendable {
    private struct Mailbox {
        var commands: [DataplaneCommand] = []
        var parcels = 0
        var isClosed = false

        /// Drops superseded tables, so that they do not pile up for a slow thread. Tables followed by a message are
        /// kept, because the message may concern a peer that they introduced.
        mutating func dropTables() {
            let start = commands.lastIndex(where: \.isMessage).map { $0 + 1 } ?? 0
            commands.replaceSubrange(start..., with: commands[start...].filter { !$0.isTables })
        }
    }

    /// An eventfd that is readable while the mailbox may have commands.
    let wakeup: Int32
    private let mailbox = Mutex(Mailbox())
    private let isMailWaiting = Atomic(false)
    private let figures = Mutex(DataplaneCounters())
    private let statuses = Mutex<[OverlayPeerStatus]>([])
    private let silentPeers = Mutex<Set<NodeID>>([])
    /// The sessions that the thread left for a handover when it stopped.
    private let sessions = Mutex<[PeerHandover]>([])

    init(wakeup: Int32) { self.wakeup = wakeup }

    deinit {
        for case .add(let network) in mailbox.withLock({ $0.commands }) { overlay_close(network.tap) }
        overlay_close(wakeup)
    }

    /// Whether there is a command. Takes no lock.
    var hasMail: Bool { isMailWaiting.load(ordering: .acquiring) }

    /// Queues a command. Returns false and drops it after `stop`, or if too many parcels are queued.
    @discardableResult
    func post(_ command: DataplaneCommand) -> Bool {
        let isAccepted = mailbox.withLock { mailbox in
            guard !mailbox.isClosed else { return false }
            switch command {
            case .stop: mailbox.isClosed = true
            case .parcel:
                if mailbox.parcels == DataplaneLimits.waitingParcels { return false }
                mailbox.parcels += 1
            case .tables: mailbox.dropTables()
            case .add, .remove, .message, .probe, .testIdlePaths: break
            }
            mailbox.commands.append(command)
            isMailWaiting.store(true, ordering: .releasing)
            return true
        }
        if isAccepted { overlay_wakeup_signal(wakeup) }
        return isAccepted
    }

    func takeCommands() -> [DataplaneCommand] {
        mailbox.withLock { mailbox in
            defer {
                mailbox.commands = []
                mailbox.parcels = 0
            }
            isMailWaiting.store(false, ordering: .relaxed)
            return mailbox.commands
        }
    }

    func publish(_ counters: DataplaneCounters) { figures.withLock { $0 = counters } }
    func counters() -> DataplaneCounters { figures.withLock { $0 } }
    func publish(_ peers: [OverlayPeerStatus]) { statuses.withLock { $0 = peers } }
    func peers() -> [OverlayPeerStatus] { statuses.withLock { $0 } }

    /// Returns whether the set has changed.
    func publish(silent peers: Set<NodeID>) -> Bool {
        silentPeers.withLock { silent in
            defer { silent = peers }
            return silent != peers
        }
    }

    func silent() -> Set<NodeID> { silentPeers.withLock { $0 } }

    func leave(_ left: [PeerHandover]) { sessions.withLock { $0 = left } }

    func takeSessions() -> [PeerHandover] {
        sessions.withLock { sessions in
            defer { sessions = [] }
            return sessions
        }
    }
}

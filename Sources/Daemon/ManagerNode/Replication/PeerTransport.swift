import ClusterMessages
import ClusterWire
import Consensus
import GRPCCore
import LinuxSystem
import Logging
import Primitives
import Synchronization

/// Sends Raft messages to the other managers, over two links to each: one for heartbeats, one for everything else.
final class PeerTransport: Sendable {
    private struct Peer {
        let address: String
        let heartbeats: PeerOutbox
        let messages: PeerOutbox
        let tasks: [Task<Void, Never>]

        func end() {
            for task in tasks { task.cancel() }
        }
    }

    private let connections: NodeConnections
    private let announcement: PeerAnnouncement
    private let addressOf: @Sendable (RaftID) -> String?
    private let report: @Sendable (RaftInput) -> Void
    private let log: Logger
    /// Nil once the transport is closed.
    private let peers = Mutex<[RaftID: Peer]?>([:])
    /// The members that have accepted a link for messages, which is still open.
    let linked = Mutex<Set<RaftID>>([])

    /// - Parameters:
    ///   - announcement: sent at the start of each link.
    ///   - addressOf: `HOST:PORT` of a member as far as it is known.
    ///   - report: receives the network events that Raft needs to know about.
    init(
        connections: NodeConnections, log: Logger, announcement: PeerAnnouncement,
        addressOf: @escaping @Sendable (RaftID) -> String?, report: @escaping @Sendable (RaftInput) -> Void
    ) {
        self.connections = connections
        self.announcement = announcement
        self.addressOf = addressOf
        self.report = report
        self.log = log
    }

    /// Never blocks. Messages that do not fit in a peer's queue are dropped, and Raft resends them.
    func send(_ messages: [Consensus.Message]) {
        for message in messages {
            guard let address = addressOf(message.to) else {
                report(.unreachable(message.to))
                continue
            }
            guard let peer = peer(message.to, at: address) else { return }
            let lane = message.isHeartbeat ? peer.heartbeats : peer.messages
            if !lane.push(message) { report(.unreachable(message.to)) }
        }
    }

    /// Opens links to members before there is a message for them. Followers need each other only for an election, and
    /// by then every node is connecting to them: a new link would wait behind thousands of handshakes.
    func open(to members: [RaftID]) {
        for member in members {
            if let address = addressOf(member) { _ = peer(member, at: address) }
        }
    }

    /// The links to a member, which are replaced if its address has changed; nil once the transport is closed.
    private func peer(_ id: RaftID, at address: String) -> Peer? {
        let (peer, former) = peers.withLock { peers -> (Peer?, Peer?) in
            let known = peers?[id]
            if known?.address == address || peers == nil { return (known, nil) }
            let peer = connect(id, address)
            peers?[id] = peer
            return (peer, known)
        }
        if let former {
            former.end()
            // The old address is unused now, or belongs to another member, which is then reconnected.
            connections.drop(former.address)
        }
        return peer
    }

    func sendSnapshot(_ transfer: SnapshotTransfer, _ source: any SnapshotSource) {
        let to = transfer.message.to
        guard let address = addressOf(to) else { return report(.snapshotSent(to, succeeded: false)) }
        // The task needs no handle: the call has a deadline.
        Task { [connections, report, log] in
            do {
                let client = try connections.client(to: address)
                var options = CallOptions.defaults
                options.timeout = ManagerLimits.snapshotCall
                try await client.exchange(
                    NodeCalls.installSnapshot, options: options,
                    writing: { writer in
                        var source = source
                        while let piece = try source.next() { try await writer.write(.data(piece)) }
                        try await writer.write(.message(transfer.message))
                    }, reading: { answers in for try await _ in answers {} })
                report(.snapshotSent(to, succeeded: true))
            } catch {
                log.warning("cannot send a snapshot to \(address): \(error)")
                report(.snapshotSent(to, succeeded: false))
            }
        }
    }

    /// Opens a link only to announce this member's address.
    func introduce(to address: String) async throws {
        let isWelcome = Mutex(false)
        let use = LinkUse(receive: { frame in
            guard frame.field == LinkFrame.Field.welcome else { return }
            isWelcome.withLock { $0 = true }
            throw Failure(.unavailable, "all is said")
        })
        do {
            try await connections.link(to: address, announcement.hello(.introduction), LinkBell(), use)
        } catch {
            if !isWelcome.withLock({ $0 }) { throw error }
        }
    }

    func close() {
        let all = peers.withLock { peers in
            defer { peers = nil }
            return Array((peers ?? [:]).values)
        }
        for peer in all { peer.end() }
    }

    /// Closes the links to removed members.
    func end(where isGone: (RaftID) -> Bool) {
        let gone = peers.withLock { peers in
            let gone = (peers ?? [:]).keys.filter(isGone)
            return gone.compactMap { peers?.removeValue(forKey: $0) }
        }
        for peer in gone { peer.end() }
    }

    private func connect(_ id: RaftID, _ address: String) -> Peer {
        func lane(_ lane: LinkLane) -> (PeerOutbox, Task<Void, Never>) {
            let outbox = PeerOutbox()
            // Owned by the peer: `end()` cancels it.
            return (outbox, Task { await self.run(lane, outbox, id, address) })
        }
        let (heartbeats, first) = lane(.heartbeats)
        let (messages, second) = lane(.messages)
        return Peer(address: address, heartbeats: heartbeats, messages: messages, tasks: [first, second])
    }

    private func run(_ lane: LinkLane, _ outbox: PeerOutbox, _ id: RaftID, _ address: String) async {
        let isWelcome = Atomic(false)
        let use = LinkUse(
            next: { outbox.next() },
            receive: { [self] frame in
                guard frame.field == LinkFrame.Field.welcome else { return }
                isWelcome.store(true, ordering: .relaxed)
                if case .messages = lane { linked.withLock { _ = $0.insert(id) } }
            })
        var backoff = ManagerLimits.peerBackoff
        while !Task.isCancelled {
            do {
                defer { if case .messages = lane { linked.withLock { _ = $0.remove(id) } } }
                try await connections.link(to: address, announcement.hello(lane), outbox.bell, use)
            } catch {
                if Task.isCancelled { return }
                log.debug("the link to \(address) ended: \(error)")
            }
            report(.unreachable(id))
            if isWelcome.exchange(false, ordering: .relaxed) { backoff.reset() }
            try? await Clock.sleep(for: backoff.next())
        }
    }
}

extension Consensus.Message {
    fileprivate var isHeartbeat: Bool {
        switch payload {
        case .heartbeat, .heartbeatResponse: true
        default: false
        }
    }
}

import ClusterWire
import Consensus
import DequeModule
import Synchronization

/// Messages queued for one peer. The queue outlives individual links; without a link, messages wait.
final class PeerOutbox: Sendable {
    private let messages = Mutex<Deque<Consensus.Message>>([])
    let bell = LinkBell()

    /// False when the peer is too far behind: the message is dropped.
    func push(_ message: Consensus.Message) -> Bool {
        let isTaken = messages.withLock { messages in
            guard messages.count < ManagerLimits.peerMessages else { return false }
            messages.append(message)
            return true
        }
        if isTaken { bell.ring() }
        return isTaken
    }

    /// The queued messages, up to the size limit of a frame.
    func next() -> LinkFrame? {
        let taken = messages.withLock { $0.takeFrame(\.entryBytes) }
        return taken.isEmpty ? nil : LinkFrame(LinkContent.messages(taken))
    }
}

extension Consensus.Message {
    /// The total size of the data in the message's entries.
    var entryBytes: Int {
        guard case .append(let append) = payload else { return 0 }
        return append.entries.reduce(0) { $0 + $1.data.count }
    }
}

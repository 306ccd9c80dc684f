import Consensus
import Synchronization

/// The other members' addresses, from their announcements, from the state, and from the join.
///
/// A member that returns with a new address cannot store it before the others reach it, so it announces the address on
/// each link that it opens. Its certificate proves its identity.
final class PeerBook: Sendable {
    private struct Announced {
        var address: String
        /// The stored address at the time of the announcement. If the stored address changes later, it takes
        /// precedence.
        var stored: String?
    }

    private let told: [RaftID: String]
    /// The number of open links from each member, by announced address.
    private let links = Mutex<[RaftID: [String: Int]]>([:])
    private let announced = Mutex<[RaftID: Announced]>([:])

    /// - Parameter told: the addresses that a joiner knows before it has any state.
    init(_ told: [RaftID: String]) {
        self.told = told
    }

    /// Registers a link from the member at `address`. Returns false while the member has links from another address: a
    /// manager that moved has closed its old links, while a clone finds the original's still open.
    func beginLink(_ id: RaftID, at address: String) -> Bool {
        links.withLock { links in
            guard links[id]?.keys.allSatisfy({ $0 == address }) ?? true else { return false }
            links[id, default: [:]][address, default: 0] += 1
            return true
        }
    }

    func endLink(_ id: RaftID, at address: String) {
        links.withLock { links in
            guard let count = links[id]?[address] else { return }
            links[id]?[address] = count > 1 ? count - 1 : nil
            if links[id]?.isEmpty == true { links[id] = nil }
        }
    }

    /// Whether the member has an open link from an address other than `address`.
    func speaks(_ id: RaftID, elsewhereThan address: String) -> Bool {
        links.withLock { $0[id]?.keys.contains { $0 != address } ?? false }
    }

    /// Drops an announcement that turned out to come from a clone.
    func forget(_ id: RaftID) { announced.withLock { _ = $0.removeValue(forKey: id) } }

    /// Records the address that a member announces.
    ///
    /// - Parameter stored: the address in the state.
    /// - Returns: whether the address changed.
    func announce(_ id: RaftID, at address: String, stored: String?) -> Bool {
        announced.withLock { announced in
            let known = announced[id].flatMap { $0.stored == stored || $0.address == stored ? $0.address : nil }
            announced[id] = Announced(address: address, stored: stored)
            return (known ?? stored) != address
        }
    }

    /// `HOST:PORT`; nil if unknown.
    ///
    /// - Parameter stored: the address in the state.
    func address(of id: RaftID, stored: String?) -> String? {
        let said = announced.withLock { $0[id] }
        if let said, said.stored == stored || said.address == stored { return said.address }
        return stored ?? told[id]
    }
}

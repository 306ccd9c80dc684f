import ClusterModel
public import ClusterWire
public import GRPCCore
public import NodeExchange
import Synchronization

/// Holds a node's manager, if any. The manager services are always registered and answer only while the slot is filled,
/// so that a role change needs no new listener.
public final class ManagerSlot: Sendable {
    private let held = Mutex<Manager?>(nil)
    private let told = Mutex(KnownMembers())
    let renewals = RenewalGate()

    public init() {}

    public var manager: Manager? { held.withLock { $0 } }

    public func set(_ manager: Manager?) { held.withLock { $0 = manager } }

    /// Learns the managers and removed nodes from assignments, for use while this node has no state of its own.
    public func take(_ message: AssignmentMessage) { told.withLock { $0.take(message) } }

    /// The peer's standing as far as this node knows.
    public func standing(of peer: PeerIdentity) -> Standing {
        manager?.standing(of: peer) ?? told.withLock { $0.standing(of: peer) }
    }

    /// The only root (PEM) accepted for the peer's certificate; nil if all trusted roots are accepted.
    public func root(for peer: PeerIdentity) -> String? { manager?.roster.root(for: peer) }

    /// A manager's gRPC services.
    public var services: [any RegistrableRPCService] {
        [
            RaftService(slot: self), ControlService(slot: self), IdentityService(slot: self),
            DispatcherService(slot: self),
        ]
    }

    /// The handler for links from other managers.
    public var links: any LinkService { ManagerLinks(slot: self) }

    func require() throws(RPCError) -> Manager {
        guard let manager else { throw RPCError(code: .unavailable, message: "this node is not a manager") }
        return manager
    }
}

import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import ManagerCore
import NodeExchange
import Primitives
import X509

/// An agent's registration at the start of its session.
///
/// A class, because the compiler (6.3.1) corrupts the stack if a struct with this many fields is passed to an async
/// function.
final class AgentHello: Sendable {
    let node: NodeID
    let marks: SessionMarks
    let description: NodeDescription
    /// The agent's host, as seen on the connection.
    let address: String
    /// The machine's MTU towards other nodes in bytes; 0 if unknown.
    let underlay: UInt32
    /// The shared assignments that the agent has from earlier sessions.
    let held: [ViewDigest]

    var isBehindNAT: Bool { description.privateAddress(seenAt: address) != nil }

    init(
        node: NodeID, marks: SessionMarks, description: NodeDescription, address: String, underlay: UInt32 = 0,
        held: [ViewDigest] = []
    ) {
        self.node = node
        self.marks = marks
        self.description = description
        self.address = address
        self.underlay = underlay
        self.held = held
    }

    /// - Parameters:
    ///   - message: the first message of the session.
    ///   - certificate: the certificate verified on the connection. The description's key digest comes from it, not
    ///     from the node.
    /// - Throws: `RPCError` if the message is not a registration.
    convenience init(
        _ message: AgentMessage, node: NodeID, address: String, _ certificate: Certificate?
    ) throws {
        guard case .registration(let registration) = message else {
            throw RPCError(code: .invalidArgument, message: "a session begins with a registration")
        }
        var description = registration.machine
        description.certificate?.keyDigest = try certificate?.keyDigest() ?? []
        description.otherAddresses = description.otherAddresses.contains(address) ? [address] : []
        self.init(
            node: node, marks: SessionMarks(shown: registration.mark, earlier: registration.earlierMarks),
            description: description, address: address, underlay: registration.underlayMTU, held: registration.held)
    }
}

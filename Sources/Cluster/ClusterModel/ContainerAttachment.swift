public import Primitives

/// A plain container's attachment to an attachable cluster network: requested by its node, granted by the managers.
public struct ContainerAttachment: Hashable, Sendable {
    public enum Outcome: Hashable, Sendable {
        /// The managers have not decided yet.
        case waiting
        case given(IPv4Address)
        /// Holds a human-readable reason.
        case refused(String)
    }

    public var container: TaskID
    public var network: NetworkID
    /// The container's DNS names in the network. The first is its own name, also used for reverse lookups.
    public var names: [String]
    /// The requested or previous address; nil means any.
    public var asked: IPv4Address?
    public var outcome: Outcome

    public init(
        container: TaskID, network: NetworkID, names: [String], asked: IPv4Address? = nil, outcome: Outcome = .waiting
    ) {
        self.container = container
        self.network = network
        self.names = names
        self.asked = asked
        self.outcome = outcome
    }

    public var address: IPv4Address? {
        if case .given(let address) = outcome { address } else { nil }
    }

    public func isSamePlace(as other: Self) -> Bool { container == other.container && network == other.network }
}

extension ContainerAttachment: StructMessage {
    public static let blank = ContainerAttachment(
        container: TaskID(value: 0), network: NetworkID(value: 0), names: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "container", &container)
        try coder.field(2, "network", &network)
        try coder.list(3, "names", &names)
        try coder.field(4, "asked_address", &asked)
        var given = address
        var refusal = ""
        if case .refused(let reason) = outcome { refusal = reason }
        try coder.field(5, "address", &given)
        try coder.field(6, "refusal", &refusal)
        if !coder.isReading { return }
        if let given {
            guard refusal.isEmpty else { throw MessageError("refusal", "\(refusal), and an address is given") }
            outcome = .given(given)
        } else {
            outcome = refusal.isEmpty ? .waiting : .refused(refusal)
        }
    }
}

extension Network {
    /// The reason why plain containers cannot attach; nil if they can.
    public var attachmentError: Failure? {
        if spec.isAttachable, !spec.isIngress { return nil }
        // Docker clients show this text, and users search for it.
        return Failure(
            .permissionDenied,
            "Could not attach to network \(spec.name): network \(spec.name) not manually attachable: create it with --attachable"
        )
    }
}

extension Node {
    /// Replaces the attachments that the node's plain containers request. Allocated addresses are kept unless a
    /// different one is requested.
    public mutating func want(_ wanted: [ContainerAttachment]) {
        attachments = wanted.sorted { ($0.container, $0.network) < ($1.container, $1.network) }.map { wish in
            guard var known = attachments.first(where: { $0.isSamePlace(as: wish) }), let address = known.address,
                wish.asked == nil || wish.asked == address
            else {
                var wish = wish
                wish.outcome = .waiting
                return wish
            }
            known.names = wish.names
            return known
        }
    }
}

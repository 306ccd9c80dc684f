public import Primitives

/// A port that a service publishes by ingress, and that a node leaves to the program which had it first.
public struct TakenPort: Hashable, Sendable {
    public var `protocol`: PortProtocol
    public var number: UInt16
    /// Nil for all addresses.
    public var address: IPv4Address?
    /// `nginx (pid 812)`, or a container.
    public var owner: String

    public init(_ protocol: PortProtocol, number: UInt16, address: IPv4Address?, owner: String) {
        (self.protocol, self.number, self.address, self.owner) = (`protocol`, number, address, owner)
    }
}

extension TakenPort: StructMessage {
    public static let blank = TakenPort(.tcp, number: 0, address: nil, owner: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "protocol", &`protocol`)
        try coder.field(2, "number", &number)
        try coder.field(3, "address", &address)
        try coder.field(4, "owner", &owner)
    }
}

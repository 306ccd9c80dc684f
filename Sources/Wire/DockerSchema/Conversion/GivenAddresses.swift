public import Primitives

/// The IPv4 address settings that a user requests for a network.
public struct GivenAddresses: Hashable, Sendable {
    public let subnet: IPv4Network?
    /// The range from which containers get addresses; nil means the whole subnet.
    public let range: IPv4Network?
    public let gateway: IPv4Address?
    /// Auxiliary addresses that are never allocated, by name.
    public let reserved: [String: IPv4Address]

    /// - Throws: ``Failure`` naming the field: `alreadyExists` for an address that is given twice, otherwise
    ///   `invalidArgument`.
    public init(_ config: Docker.IPAMConfig) throws(Failure) {
        let field = "IPAM.Config[0]"
        let subnet = try config.Subnet?.nonEmpty.map { text throws(Failure) in
            guard let subnet = IPv4Network(text) else {
                throw Failure(.invalidArgument, "\(field).Subnet: \"\(text)\" is not an IPv4 network")
            }
            return subnet
        }
        func known(_ name: String) throws(Failure) -> IPv4Network {
            guard let subnet else { throw Failure(.invalidArgument, "\(field).\(name) needs a subnet too") }
            return subnet
        }
        func host(_ text: String, _ name: String) throws(Failure) -> IPv4Address {
            let subnet = try known(name)
            guard let address = IPv4Address(text), subnet.contains(address), address != subnet.address,
                address != subnet.broadcast
            else {
                throw Failure(
                    .invalidArgument, "\(field).\(name): \"\(text)\" is not an address of the subnet \(subnet)")
            }
            return address
        }
        range = try config.IPRange?.nonEmpty.map { text throws(Failure) in
            let subnet = try known("IPRange")
            guard let range = IPv4Network(text), subnet.contains(range.address),
                range.prefixLength >= subnet.prefixLength
            else {
                throw Failure(.invalidArgument, "\(field).IPRange: \"\(text)\" is not a part of the subnet \(subnet)")
            }
            return range
        }
        gateway = try config.Gateway?.nonEmpty.map { text throws(Failure) in try host(text, "Gateway") }
        var reserved: [String: IPv4Address] = [:]
        for (name, text) in (config.AuxiliaryAddresses ?? [:]).sorted(by: { $0.key < $1.key }) {
            let address = try host(text, "AuxiliaryAddresses.\(name)")
            guard address != gateway, !reserved.values.contains(address) else {
                throw Failure(
                    .alreadyExists, "\(field).AuxiliaryAddresses.\(name): \(address) is given twice")
            }
            reserved[name] = address
        }
        self.subnet = subnet
        self.reserved = reserved
    }
}

/// Numbers of linux/netfilter/nf_tables.h.
private enum RulesMessage {
    static let newGeneration: UInt16 = 0xa0f
    static let getGeneration: UInt16 = 0xa10
    static let generation: UInt16 = 1
}

/// For sockets of the family `netfilter`.
extension NetlinkSocket {
    /// The generation of the namespace's nftables ruleset. It starts at 1 and increases by one with every change.
    public mutating func rulesGeneration() throws(Errno) -> UInt32 {
        // struct nfgenmsg.
        var header = NetlinkBytes()
        header.append(UInt32(0))
        let reply = try ask(NetlinkRequest(type: RulesMessage.getGeneration, flags: 0, payload: header))
        var payload = reply.payload
        guard reply.type == RulesMessage.newGeneration, payload.uint32() != nil else { throw .invalidArgument }
        while case (let type, var value)? = payload.attribute() {
            if type == RulesMessage.generation, let number = value.uint32() { return UInt32(bigEndian: number) }
        }
        throw .invalidArgument
    }
}

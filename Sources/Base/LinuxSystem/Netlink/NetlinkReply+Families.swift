/// Parses address and route messages for both IPv4 and IPv6.
extension NetlinkReply {
    struct Address {
        var link: Int32
        var bytes: [UInt8]
        var prefixLength: UInt8
    }

    /// Nil if the message is not an address of this family.
    func address(_ family: UInt8) -> Address? {
        var payload = payload
        guard type == RouteMessage.newAddress, payload.uint8() == family, let length = payload.uint8(),
            payload.uint16() != nil, let link = payload.int32()
        else { return nil }
        let attributes = payload.attributes()
        guard let bytes = attributes[AddressAttribute.local] ?? attributes[AddressAttribute.address] else { return nil }
        return Address(link: link, bytes: bytes, prefixLength: length)
    }

    /// A route of the main table.
    struct Route {
        /// Nil for the default route.
        var destination: [UInt8]?
        var prefixLength: UInt8
        var gateway: [UInt8]?
        var link: Int32
        var source: [UInt8]?
        /// RTPROT_…: the route's origin.
        var origin: UInt8
        /// RTN_…: `unicast`, or a type that does not forward.
        var kind: UInt8
    }

    /// Nil if the message is not a main-table route of this family, or is a multipath route.
    func route(_ family: UInt8) -> Route? {
        var payload = payload
        guard type == RouteMessage.newRoute, payload.uint8() == family, let length = payload.uint8(),
            payload.uint16() != nil, payload.uint8() == RouteMessage.mainTable, let origin = payload.uint8(),
            payload.uint8() != nil, let kind = payload.uint8(), payload.uint32() != nil
        else { return nil }
        let attributes = payload.attributes()
        guard let link = attributes[RouteAttribute.link], link.count == 4 else { return nil }
        var reader = NetlinkReader(link)
        return Route(
            destination: attributes[RouteAttribute.destination], prefixLength: length,
            gateway: attributes[RouteAttribute.gateway], link: reader.int32() ?? 0,
            source: attributes[RouteAttribute.source], origin: origin, kind: kind)
    }
}

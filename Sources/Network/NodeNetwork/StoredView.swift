import ClusterModel
import NodeExchange
import Primitives
import SettingParsers

/// Encodes the managers' last view, which is stored so that a restarted daemon knows names and peers before a manager
/// responds. The daemon also sends these bytes to the running network process, which may be that of an earlier release.
enum StoredView {
    private static let version: UInt8 = 4
    /// In version 3, services and endpoints have a single virtual IP, or 0 for none.
    private static let singleVirtualIPVersion: UInt8 = 3
    /// Version 2 also lacks IPv6, the host address of ports, the endpoint flags, and the list of services at the end.
    private static let portsVersion: UInt8 = 2
    /// In version 1 (release 0.1), endpoints also lack the virtual IP, their own names and the stack.
    private static let firstVersion: UInt8 = 1
    /// ``NetworkView/isolatesIngress``, among the flags of the ingress network. Older programs ignore it.
    private static let isolationFlag: UInt8 = 16
    /// ``NetworkEndpoint/isStopping``, among an endpoint's flags. Older programs ignore it.
    private static let stoppingFlag: UInt8 = 4
    /// The same for ``NetworkEndpoint/isMember``, and the flags below.
    private static let memberFlag: UInt8 = 8
    private static let followsUnhealthyFlag: UInt8 = 16
    private static let longUnreadyFlag: UInt8 = 32
    private static let greatestTextBytes = 1 << 16

    static func encode(_ view: NetworkView) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(version)
        writer.write(UInt32(view.networks.count))
        for network in view.networks { write(network, isolates: view.isolatesIngress, to: &writer) }
        writer.write(UInt32(view.endpoints.count))
        for endpoint in view.endpoints { write(endpoint, to: &writer) }
        let records = view.peers.flatMap(\.records)
        writer.write(UInt32(records.count))
        for peer in records {
            write(peer.node, to: &writer)
            writer.writePrefixed(bytes: peer.key)
            writer.writePrefixed(string: peer.endpoint)
        }
        let services = view.services.flatMap(\.records)
        writer.write(UInt32(services.count))
        for service in services { write(service, to: &writer) }
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8]) throws(DecodeError) -> NetworkView {
        var reader = ByteReader(bytes)
        let version = try reader.readUInt8()
        guard (firstVersion...self.version).contains(version) else {
            throw DecodeError("version of a stored view", offset: 0)
        }
        var view = NetworkView(networks: [], endpoints: [], peers: [])
        for _ in 0..<(try reader.readUInt32()) {
            view.networks.append(try network(&reader, isolates: &view.isolatesIngress))
        }
        for _ in 0..<(try reader.readUInt32()) { view.endpoints.append(try endpoint(&reader, version)) }
        for _ in 0..<(try reader.readUInt32()) {
            view.peers.add(
                record: OverlayPeer(
                    node: try identifier(&reader), key: Array(try reader.readPrefixedBytes(maximum: 64)),
                    endpoint: try reader.readPrefixedString(maximum: greatestTextBytes)))
        }
        if version > portsVersion {
            for _ in 0..<(try reader.readUInt32()) { view.services.add(record: try service(&reader, version)) }
        }
        guard reader.isAtEnd else { throw DecodeError("\(reader.remaining) bytes too many", offset: reader.offset) }
        return view
    }

    static func write<Entity>(_ id: Identifier<Entity>, to writer: inout ByteWriter) {
        writer.write(UInt64(truncatingIfNeeded: id.value >> 64))
        writer.write(UInt64(truncatingIfNeeded: id.value))
    }

    static func identifier<Entity>(_ reader: inout ByteReader) throws(DecodeError) -> Identifier<Entity> {
        let high = try reader.readUInt64()
        return Identifier(value: UInt128(high) << 64 | UInt128(try reader.readUInt64()))
    }

    /// Writes only the fields that this module uses. The record ends early for a network without an allocation.
    private static func write(_ network: Network, isolates: Bool, to writer: inout ByteWriter) {
        write(network.id, to: &writer)
        writer.writePrefixed(string: network.spec.name)
        let ipv6 = network.dualSubnet?.ipv6
        let configuration = network.spec.configuration
        let flags =
            (network.spec.isInternal ? 1 : 0) | (network.spec.isIngress ? 2 : 0) | (ipv6 == nil ? 0 : 4)
            | (configuration == nil ? 0 : 8)
        writer.write(UInt8(flags) | (isolates && network.spec.isIngress ? isolationFlag : 0))
        if let ipv6 { writer.writePrefixed(string: ipv6.description) }
        if let configuration { writer.writePrefixed(string: configuration) }
        let allocation = network.allocation
        writer.write(UInt8(allocation == nil ? 0 : 1))
        guard let allocation else { return }
        writer.write(allocation.vni)
        writer.write(allocation.subnet.address.value)
        writer.write(allocation.subnet.prefixLength)
        writer.write(allocation.gateway.value)
        writer.write(allocation.mtu)
        writer.write(UInt32(allocation.nodeAddresses.count))
        for (node, address) in allocation.nodeAddresses.sorted(by: { $0.key < $1.key }) {
            write(node, to: &writer)
            writer.write(address.value)
        }
    }

    private static func network(_ reader: inout ByteReader, isolates: inout Bool) throws(DecodeError) -> Network {
        let id: NetworkID = try identifier(&reader)
        let name = try reader.readPrefixedString(maximum: greatestTextBytes)
        let flags = try reader.readUInt8()
        if flags & isolationFlag != 0 { isolates = true }
        var spec = NetworkSpec(name: name, isInternal: flags & 1 != 0, isIngress: flags & 2 != 0)
        if flags & 4 != 0 { spec.ipv6Subnet = IPv6Network(try reader.readPrefixedString(maximum: greatestTextBytes)) }
        if flags & 8 != 0 { spec.configuration = try reader.readPrefixedString(maximum: greatestTextBytes) }
        guard try reader.readUInt8() != 0 else { return Network(id: id, spec: spec) }
        let vni = try reader.readUInt32()
        let address = IPv4Address(value: try reader.readUInt32())
        guard let subnet = IPv4Network(address: address, prefixLength: try reader.readUInt8()) else {
            throw DecodeError("subnet of a stored network", offset: 0)
        }
        var allocation = NetworkAllocation(
            vni: vni, subnet: subnet, gateway: IPv4Address(value: try reader.readUInt32()),
            mtu: try reader.readUInt16())
        for _ in 0..<(try reader.readUInt32()) {
            let node: NodeID = try identifier(&reader)
            allocation.nodeAddresses[node] = IPv4Address(value: try reader.readUInt32())
        }
        return Network(id: id, spec: spec, allocation: allocation)
    }

    private static func write(_ endpoint: NetworkEndpoint, to writer: inout ByteWriter) {
        write(endpoint.network, to: &writer)
        write(endpoint.task, to: &writer)
        write(endpoint.node, to: &writer)
        writer.write(endpoint.address.value)
        writer.writePrefixed(string: endpoint.serviceName)
        writer.writePrefixed(string: endpoint.taskName)
        write(endpoint.aliases, to: &writer)
        writer.write(UInt8(endpoint.isServing ? 1 : 0))
        writer.write(UInt32(endpoint.ports.count))
        for port in endpoint.ports {
            writer.writePrefixed(string: port.protocol.word)
            writer.write(port.targetPort)
            writer.write(port.publishedPort)
        }
        write(endpoint.ownNames, to: &writer)
        writer.writePrefixed(string: endpoint.stack)
        write(endpoint.virtualIPs, to: &writer)
        for port in endpoint.ports {
            // The allowed clients follow the address. An older program cannot read that, and leaves the port closed.
            let clients = endpoint.allowedClients[AllowedClients.label(of: port)].map { " " + $0 } ?? ""
            writer.writePrefixed(string: (port.hostAddress ?? "") + clients)
        }
        var newer: UInt8 = (endpoint.isStopping ? stoppingFlag : 0) | (endpoint.isMember ? memberFlag : 0)
        if endpoint.followsUnhealthy { newer |= followsUnhealthyFlag }
        if endpoint.isLongUnready { newer |= longUnreadyFlag }
        writer.write(UInt8((endpoint.keepsClientAddress ? 1 : 0) | (endpoint.isLost ? 2 : 0)) | newer)
    }

    private static func write(_ service: ServiceEndpoint, to writer: inout ByteWriter) {
        write(service.network, to: &writer)
        write(service.service, to: &writer)
        write(service.virtualIPs, to: &writer)
        writer.writePrefixed(string: service.name)
        write(service.aliases, to: &writer)
        writer.writePrefixed(string: service.stack)
    }

    private static func service(_ reader: inout ByteReader, _ version: UInt8) throws(DecodeError) -> ServiceEndpoint {
        ServiceEndpoint(
            network: try identifier(&reader), service: try identifier(&reader),
            virtualIPs: try virtualIPs(&reader, version),
            name: try reader.readPrefixedString(maximum: greatestTextBytes), aliases: try names(&reader),
            stack: try reader.readPrefixedString(maximum: greatestTextBytes))
    }

    private static func write(_ addresses: [IPv4Address], to writer: inout ByteWriter) {
        writer.write(UInt32(addresses.count))
        for address in addresses { writer.write(address.value) }
    }

    private static func virtualIPs(
        _ reader: inout ByteReader, _ version: UInt8
    ) throws(DecodeError) -> [IPv4Address] {
        let first = try reader.readUInt32()
        if version <= singleVirtualIPVersion { return first == 0 ? [] : [IPv4Address(value: first)] }
        var addresses: [IPv4Address] = []
        for _ in 0..<first { addresses.append(IPv4Address(value: try reader.readUInt32())) }
        return addresses
    }

    private static func write(_ names: [String], to writer: inout ByteWriter) {
        writer.write(UInt32(names.count))
        for name in names { writer.writePrefixed(string: name) }
    }

    private static func names(_ reader: inout ByteReader) throws(DecodeError) -> [String] {
        var names: [String] = []
        for _ in 0..<(try reader.readUInt32()) {
            names.append(try reader.readPrefixedString(maximum: greatestTextBytes))
        }
        return names
    }

    private static func endpoint(_ reader: inout ByteReader, _ version: UInt8) throws(DecodeError) -> NetworkEndpoint {
        var endpoint = NetworkEndpoint(
            network: try identifier(&reader), task: try identifier(&reader), node: try identifier(&reader),
            address: IPv4Address(value: try reader.readUInt32()),
            serviceName: try reader.readPrefixedString(maximum: greatestTextBytes),
            taskName: try reader.readPrefixedString(maximum: greatestTextBytes), aliases: [], isServing: false,
            ports: [])
        endpoint.aliases = try names(&reader)
        endpoint.isServing = try reader.readUInt8() != 0
        for _ in 0..<(try reader.readUInt32()) {
            let word = try reader.readPrefixedString(maximum: greatestTextBytes)
            guard let kind = PortProtocol.allCases.first(where: { $0.word == word }) else {
                throw DecodeError("protocol of a stored port", offset: 0)
            }
            endpoint.ports.append(
                PortConfig(
                    protocol: kind, targetPort: try reader.readUInt16(), publishedPort: try reader.readUInt16()))
        }
        if version > firstVersion {
            endpoint.ownNames = try names(&reader)
            endpoint.stack = try reader.readPrefixedString(maximum: greatestTextBytes)
            endpoint.virtualIPs = try virtualIPs(&reader, version)
        }
        if version > portsVersion {
            for index in endpoint.ports.indices {
                let parts = try reader.readPrefixedString(maximum: greatestTextBytes)
                    .split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
                if !parts[0].isEmpty { endpoint.ports[index].hostAddress = parts[0] }
                if parts.count > 1 {
                    endpoint.allowedClients[AllowedClients.label(of: endpoint.ports[index])] = parts[1]
                }
            }
            let flags = try reader.readUInt8()
            endpoint.keepsClientAddress = flags & 1 != 0
            endpoint.isLost = flags & 2 != 0
            endpoint.isStopping = flags & stoppingFlag != 0
            endpoint.isMember = flags & memberFlag != 0
            endpoint.followsUnhealthy = flags & followsUnhealthyFlag != 0
            endpoint.isLongUnready = flags & longUnreadyFlag != 0
        }
        return endpoint
    }
}

/// A field of a peer that release 0.5.0 does not have. It follows the peer as a record of the same shape, with this
/// byte as its key and the value as its endpoint. Older programs skip a peer with such a key, so they can still read
/// the view after a downgrade.
private enum PeerDetail: UInt8 {
    case fallbackEndpoint = 1
    case isRelay = 2
    // 3 is reserved.
    case hostname = 4
    case isUnheard = 5
}

extension OverlayPeer {
    fileprivate var records: [OverlayPeer] {
        var details = fallbackEndpoints.map { (PeerDetail.fallbackEndpoint, $0) }
        if isRelay { details.append((.isRelay, "")) }
        if !hostname.isEmpty { details.append((.hostname, hostname)) }
        if isUnheard { details.append((.isUnheard, "")) }
        return [self] + details.map { OverlayPeer(node: node, key: [$0.rawValue], endpoint: $1) }
    }
}

extension [OverlayPeer] {
    fileprivate mutating func add(record: OverlayPeer) {
        guard record.key.count == 1, last?.node == record.node else { return append(record) }
        switch PeerDetail(rawValue: record.key[0]) {
        case .fallbackEndpoint: self[count - 1].fallbackEndpoints.append(record.endpoint)
        case .isRelay: self[count - 1].isRelay = true
        case .hostname: self[count - 1].hostname = record.endpoint
        case .isUnheard: self[count - 1].isUnheard = true
        case nil: break
        }
    }
}

extension ServiceEndpoint {
    /// Release 0.5.0 has no ``slotNames``, and 0.6.0 no ``traits``. They follow the service as a record without a name,
    /// whose aliases are `ADDRESS NAME` and `TRAIT VALUE`. Older programs skip these, or read them as names that no
    /// client asks for.
    fileprivate var records: [ServiceEndpoint] {
        var lines = slotNames.map { "\($0.address) \($0.name)" }
        if let traits {
            lines += ["image \(traits.image)"] + traits.dependencies.map { "needs \($0)" }
            if let group = traits.memberGroup { lines.append("quorum \(group)") }
            if traits.isDatabase { lines.append("database yes") }
        }
        if lines.isEmpty { return [self] }
        return [self, ServiceEndpoint(network: network, service: service, virtualIPs: [], name: "", aliases: lines)]
    }

    fileprivate mutating func add(line: String) {
        let key = String(line.prefix { $0 != " " })
        let value = String(line.dropFirst(key.count + 1))
        switch key {
        case "image":
            traits = ServiceTraits()
            traits?.image = value
        case "needs": traits?.dependencies.append(value)
        case "quorum": traits?.memberGroup = value
        case "database": traits?.isDatabase = true
        default: if let address = IPv4Address(key) { slotNames.append(SlotName(name: value, address: address)) }
        }
    }
}

extension [ServiceEndpoint] {
    fileprivate mutating func add(record: ServiceEndpoint) {
        guard record.name.isEmpty, last?.service == record.service, last?.network == record.network else {
            return append(record)
        }
        for line in record.aliases { self[count - 1].add(line: line) }
    }
}

import ClusterModel
import OverlayProtocol
import Primitives

extension NetworkDuty {
    /// The encoded duty without its name, which is sent separately.
    var bytes: [UInt8] {
        var writer = ByteWriter()
        switch self {
        case .membership(let membership): membership.write(to: &writer)
        case .view(let view): return StoredView.encode(view)
        case .tap(_, let mtu): writer.write(mtu)
        case .container(let container): container.write(to: &writer)
        case .localNames(let networks):
            writer.write(UInt32(networks.count))
            for network in networks { network.write(to: &writer) }
        case .upstreams(let addresses): writer.write(addresses)
        case .relay(_, let port): writer.write(port)
        }
        return writer.bytes
    }

    /// - Throws: ``DecodeError``, also for an unknown duty name.
    init(name: String, bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        switch name {
        case DutyName.membership: self = .membership(try ClusterNetwork.Membership(from: &reader))
        case DutyName.view:
            self = .view(try StoredView.decode(bytes))
            return
        case DutyName.localNames:
            var networks: [LocalNames] = []
            for _ in 0..<(try reader.readUInt32()) { networks.append(try LocalNames(from: &reader)) }
            self = .localNames(networks)
        case DutyName.upstreams: self = .upstreams(try reader.readTexts())
        default:
            if let vni = DutyName.vni(of: name) {
                self = .tap(vni: vni, mtu: try reader.readUInt32())
            } else if let task = DutyName.task(of: name) {
                self = .container(try ServedContainer(task, from: &reader))
            } else if let relay = DutyName.relay(of: name) {
                self = .relay(relay, port: try reader.readUInt16())
            } else {
                throw DecodeError("unknown duty \"\(name)\"", offset: 0)
            }
        }
        guard reader.isAtEnd else { throw DecodeError("\(reader.remaining) bytes too many", offset: reader.offset) }
    }
}

extension ClusterNetwork.Membership {
    fileprivate func write(to writer: inout ByteWriter) {
        StoredView.write(cluster, to: &writer)
        StoredView.write(node, to: &writer)
        writer.writePrefixed(string: underlayAddress)
        writer.write(dataPathPort)
        keys.withSecretBytes { writer.writePrefixed(bytes: $0) }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        let cluster: ClusterID = try StoredView.identifier(&reader)
        let node: NodeID = try StoredView.identifier(&reader)
        let address = try reader.readText()
        let port = try reader.readUInt16()
        let start = reader.offset
        guard let keys = KeyPair(secretBytes: try reader.readPrefixedBytes(maximum: ProcessLimits.keyBytes)) else {
            throw DecodeError("a key of another length", offset: start)
        }
        self.init(cluster: cluster, node: node, underlayAddress: address, dataPathPort: port, keys: keys)
    }
}

extension ServedContainer {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(UInt32(networks.count))
        for network in networks { StoredView.write(network, to: &writer) }
        writer.write(UInt8((upstreams == nil ? 0 : 1) | (search.isEmpty ? 0 : 2)))
        if let upstreams { writer.write(upstreams) }
        if !search.isEmpty { writer.write(search) }
        writer.write(UInt32(links.count))
        for (name, target) in links.sorted(by: { $0.key < $1.key }) {
            writer.writePrefixed(string: name)
            writer.writePrefixed(string: target)
        }
        writer.writePrefixed(string: stack)
    }

    fileprivate init(_ task: TaskID, from reader: inout ByteReader) throws(DecodeError) {
        self.init(task: task, networks: [], upstreams: nil)
        for _ in 0..<(try reader.readUInt32()) { networks.append(try StoredView.identifier(&reader)) }
        let parts = try reader.readUInt8()
        if parts & 1 != 0 { upstreams = try reader.readTexts() }
        if parts & 2 != 0 { search = try reader.readTexts() }
        for _ in 0..<(try reader.readUInt32()) { links[try reader.readText()] = try reader.readText() }
        stack = try reader.readText()
    }
}

extension LocalNames {
    fileprivate func write(to writer: inout ByteWriter) {
        StoredView.write(network, to: &writer)
        writer.writePrefixed(string: name)
        writer.write(UInt8((isInternal ? 1 : 0) | (isHidden ? 2 : 0) | (dualSubnet == nil ? 0 : 4)))
        if let dualSubnet {
            writer.writePrefixed(string: dualSubnet.ipv4.description)
            writer.writePrefixed(string: dualSubnet.ipv6.description)
        }
        writer.write(UInt32(entries.count))
        for entry in entries {
            writer.write(entry.address.value)
            writer.write(entry.names)
            if dualSubnet != nil { writer.writePrefixed(string: entry.givenIPv6?.description ?? "") }
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        network = try StoredView.identifier(&reader)
        name = try reader.readText()
        let flags = try reader.readUInt8()
        (isInternal, isHidden) = (flags & 1 != 0, flags & 2 != 0)
        if flags & 4 != 0 {
            let start = reader.offset
            let (ipv4, ipv6) = (IPv4Network(try reader.readText()), IPv6Network(try reader.readText()))
            dualSubnet = ipv4.flatMap { ipv4 in ipv6.flatMap { DualSubnet(ipv4, $0) } }
            if dualSubnet == nil { throw DecodeError("subnets of a network", offset: start) }
        }
        entries = []
        for _ in 0..<(try reader.readUInt32()) {
            let address = IPv4Address(value: try reader.readUInt32())
            var entry = Entry(address: address, names: try reader.readTexts())
            if dualSubnet != nil { entry.givenIPv6 = IPv6Address(try reader.readText()) }
            entries.append(entry)
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ texts: [String]) {
        write(UInt32(texts.count))
        for text in texts { writePrefixed(string: text) }
    }
}

extension ByteReader {
    fileprivate mutating func readText() throws(DecodeError) -> String {
        try readPrefixedString(maximum: ProcessLimits.textBytes)
    }

    fileprivate mutating func readTexts() throws(DecodeError) -> [String] {
        var texts: [String] = []
        for _ in 0..<(try readUInt32()) { texts.append(try readText()) }
        return texts
    }
}

public import Primitives

/// A conntrack flow. NAT rules see only its first packet.
///
/// An IPv6 flow between hosts of a ``DualSubnet`` is described by the same hosts' IPv4 addresses.
public struct TrackedFlow: Hashable, Sendable {
    public struct End: Hashable, Sendable {
        public var address: IPv4Address
        /// 0 for protocols without ports.
        public var port: UInt16

        public init(address: IPv4Address, port: UInt16) {
            self.address = address
            self.port = port
        }
    }

    /// IP protocol numbers.
    public static let udp: UInt8 = 17
    public static let tcp: UInt8 = 6
    public static let icmp: UInt8 = 1
    public static let icmpv6: UInt8 = 58

    /// The number of the protocol in the IP header.
    public var transport: UInt8
    /// The addresses of the first packet. The source is nil for an IPv6 flow from outside the requested subnets.
    public var source: End?
    public var destination: End
    /// The destination after translation.
    public var receiver: End
    /// Whether packets came back.
    public var isAnswered: Bool
    /// Whether a rule translated the destination.
    public var isRedirected: Bool

    public init(
        transport: UInt8, source: End?, destination: End, receiver: End, isAnswered: Bool, isRedirected: Bool
    ) {
        self.transport = transport
        self.source = source
        self.destination = destination
        self.receiver = receiver
        self.isAnswered = isAnswered
        self.isRedirected = isRedirected
    }
}

/// Numbers of linux/netfilter/nfnetlink_conntrack.h and nf_conntrack_common.h.
private enum FlowMessage {
    static let new: UInt16 = 0x100
    static let get: UInt16 = 0x101
    static let delete: UInt16 = 0x102

    static let original: UInt16 = 1
    static let reply: UInt16 = 2
    static let status: UInt16 = 3
    static let protocolInformation: UInt16 = 4
    static let identifier: UInt16 = 12
    static let zone: UInt16 = 18
    static let filter: UInt16 = 25
    static let statusMask: UInt16 = 26

    static let tupleAddresses: UInt16 = 1
    static let tupleProtocol: UInt16 = 2
    static let source: UInt16 = 1
    static let destination: UInt16 = 2
    static let ipv6Source: UInt16 = 3
    static let ipv6Destination: UInt16 = 4
    static let transport: UInt16 = 1
    static let sourcePort: UInt16 = 2
    static let destinationPort: UInt16 = 3

    static let tcpInformation: UInt16 = 1
    static let tcpState: UInt16 = 1
    static let tcpReplyFlags: UInt16 = 5
    /// The states SYN_RECV and ESTABLISHED, and FIN_WAIT and CLOSE_WAIT.
    static let openStates: ClosedRange<UInt8> = 2...3
    static let halfClosedStates: ClosedRange<UInt8> = 4...5
    static let closedFirst: UInt8 = 0x04

    static let seenReply: UInt32 = 1 << 1
    static let destinationTranslated: UInt32 = 1 << 5

    static let nested: UInt16 = 0x8000
    static let filteredOriginal: UInt16 = 1
    static let filteredReply: UInt16 = 2
    static let byTransport: UInt32 = 1 << 3

    /// struct nfgenmsg.
    static func header(_ family: UInt8) -> NetlinkBytes {
        var payload = NetlinkBytes()
        payload.append(family)
        payload.append(UInt8(0))
        payload.append(UInt16(0))
        return payload
    }
}

extension NetlinkRequest {
    /// Dumps the flows of one protocol. Kernels before 5.8 ignore this filter and return all.
    static func dumpFlows(transport: UInt8, family: UInt8 = RouteMessage.ipv4) -> NetlinkRequest {
        var payload = FlowMessage.header(family)
        payload.attribute(FlowMessage.original | FlowMessage.nested) { tuple in
            tuple.attribute(FlowMessage.tupleProtocol | FlowMessage.nested) {
                $0.attribute(FlowMessage.transport, transport)
            }
        }
        payload.attribute(FlowMessage.filter | FlowMessage.nested) { filter in
            filter.attribute(FlowMessage.filteredOriginal, FlowMessage.byTransport)
            filter.attribute(FlowMessage.filteredReply, UInt32(0))
        }
        return NetlinkRequest(type: FlowMessage.get, flags: Flags.dump, payload: payload)
    }

    static func dumpAllFlows(family: UInt8) -> NetlinkRequest {
        NetlinkRequest(type: FlowMessage.get, flags: Flags.dump, payload: FlowMessage.header(family))
    }

    /// Dumps the flows that have seen no reply. Kernels before 5.15 ignore this filter and return all.
    static func dumpUnansweredFlows(family: UInt8 = RouteMessage.ipv4) -> NetlinkRequest {
        var payload = FlowMessage.header(family)
        payload.attribute(FlowMessage.status, UInt32(0))
        payload.attribute(FlowMessage.statusMask, FlowMessage.seenReply.bigEndian)
        return NetlinkRequest(type: FlowMessage.get, flags: Flags.dump, payload: payload)
    }

    /// Deletes the flow of a dump message, but not a later one from the same port to another receiver.
    static func deleteFlow(_ message: NetlinkReply) -> NetlinkRequest {
        NetlinkRequest(type: FlowMessage.delete, flags: Flags.acknowledge, payload: key(ofFlow: message))
    }

    /// Asks for the current state of the flow of a dump message.
    static func flow(_ message: NetlinkReply) -> NetlinkRequest {
        NetlinkRequest(type: FlowMessage.get, flags: 0, payload: key(ofFlow: message))
    }

    /// The key has the reply's tuple, which names the receiver. The original tuple and the id would also match the next
    /// connection from the same port: the id is a hash of that tuple and of a memory address that the kernel reuses.
    private static func key(ofFlow message: NetlinkReply) -> NetlinkBytes {
        var reader = message.payload
        var payload = FlowMessage.header(reader.uint8() ?? RouteMessage.ipv4)
        _ = (reader.uint8(), reader.uint16())
        while let (type, value) = reader.attribute() {
            switch type {
            case FlowMessage.reply: payload.attribute(type | FlowMessage.nested, value.rest)
            case FlowMessage.zone, FlowMessage.identifier: payload.attribute(type, value.rest)
            default: break
            }
        }
        return payload
    }
}

extension TrackedFlow {
    fileprivate struct Tuple {
        var transport: UInt8?
        private var addresses: (source: IPv4Address?, destination: IPv4Address?)
        private(set) var ports: (source: UInt16, destination: UInt16) = (0, 0)
        /// The addresses of either family, in network order.
        private(set) var bytes: (source: [UInt8], destination: [UInt8]) = ([], [])

        var source: End? { addresses.source.map { End(address: $0, port: ports.source) } }
        var destination: End? { addresses.destination.map { End(address: $0, port: ports.destination) } }

        init(_ content: NetlinkReader, _ subnets: [DualSubnet], keepsBytes: Bool = false) {
            var content = content
            while case (let type, var part)? = content.attribute() {
                while case (let field, var value)? = part.attribute() {
                    if keepsBytes, type == FlowMessage.tupleAddresses {
                        let isSource = field == FlowMessage.source || field == FlowMessage.ipv6Source
                        if isSource { bytes.source = value.rest } else { bytes.destination = value.rest }
                    }
                    switch (type, field) {
                    case (FlowMessage.tupleAddresses, FlowMessage.source): addresses.source = Tuple.ipv4(&value)
                    case (FlowMessage.tupleAddresses, FlowMessage.destination):
                        addresses.destination = Tuple.ipv4(&value)
                    case (FlowMessage.tupleAddresses, FlowMessage.ipv6Source):
                        addresses.source = Tuple.ipv6(value, subnets)
                    case (FlowMessage.tupleAddresses, FlowMessage.ipv6Destination):
                        addresses.destination = Tuple.ipv6(value, subnets)
                    case (FlowMessage.tupleProtocol, FlowMessage.transport): transport = value.uint8()
                    case (FlowMessage.tupleProtocol, FlowMessage.sourcePort): ports.source = Tuple.port(&value)
                    case (FlowMessage.tupleProtocol, FlowMessage.destinationPort):
                        ports.destination = Tuple.port(&value)
                    default: break
                    }
                }
            }
        }

        private static func ipv4(_ value: inout NetlinkReader) -> IPv4Address? {
            value.uint32().map { IPv4Address(value: UInt32(bigEndian: $0)) }
        }

        private static func ipv6(_ value: NetlinkReader, _ subnets: [DualSubnet]) -> IPv4Address? {
            guard let address = IPv6Address(networkOrder: value.rest) else { return nil }
            return subnets.lazy.compactMap { $0.ipv4(of: address) }.first
        }

        private static func port(_ value: inout NetlinkReader) -> UInt16 { UInt16(bigEndian: value.uint16() ?? 0) }
    }

    /// Nil if the message is not a flow, or is an IPv6 flow to a host outside `subnets`.
    init?(_ message: NetlinkReply, in subnets: [DualSubnet] = []) {
        var payload = message.payload
        guard message.type == FlowMessage.new, payload.uint8() != nil, payload.uint8() != nil, payload.uint16() != nil
        else { return nil }
        var original: Tuple?
        var reply: Tuple?
        var status: UInt32 = 0
        while case (let type, var value)? = payload.attribute() {
            switch type {
            case FlowMessage.original: original = Tuple(value, subnets)
            case FlowMessage.reply: reply = Tuple(value, subnets)
            case FlowMessage.status: status = UInt32(bigEndian: value.uint32() ?? 0)
            default: break
            }
        }
        guard let original, let transport = original.transport, let destination = original.destination,
            let receiver = reply?.source
        else { return nil }
        self.init(
            transport: transport, source: original.source, destination: destination, receiver: receiver,
            isAnswered: status & FlowMessage.seenReply != 0,
            isRedirected: status & FlowMessage.destinationTranslated != 0)
    }
}

extension TrackedFlow {
    /// A flow in the kernel's table, with the request that deletes it.
    public struct Entry: Hashable, Sendable {
        public let flow: TrackedFlow
        fileprivate let deletion: NetlinkRequest
        /// Set for an unanswered TCP flow, which may be answered at any moment.
        fileprivate let query: NetlinkRequest?
        /// Set for a TCP flow, unless its receiver has closed or reset it.
        let challenge: ChallengeSegment?

        init(_ flow: TrackedFlow, _ message: NetlinkReply) {
            self.flow = flow
            deletion = .deleteFlow(message)
            let isTCP = flow.transport == TrackedFlow.tcp
            query = isTCP && !flow.isAnswered ? .flow(message) : nil
            var (original, isOpen): (Tuple?, Bool) = (nil, !flow.isAnswered)
            var payload = message.payload
            _ = payload.uint32()
            while isTCP, let (type, value) = payload.attribute() {
                if type == FlowMessage.original { original = Tuple(value, [], keepsBytes: true) }
                if type == FlowMessage.protocolInformation, Entry.mayStillReceive(value) { isOpen = true }
            }
            challenge = (isOpen ? original : nil).flatMap {
                ChallengeSegment(
                    from: $0.bytes.destination, port: $0.ports.destination, to: $0.bytes.source, port: $0.ports.source)
            }
        }

        /// Whether the client may be waiting for data: its receiver has sent neither FIN nor RST.
        private static func mayStillReceive(_ information: NetlinkReader) -> Bool {
            var information = information
            var (state, replyFlags): (UInt8, UInt8) = (0, 0)
            while case (FlowMessage.tcpInformation, var part)? = information.attribute() {
                while case (let field, var value)? = part.attribute() {
                    if field == FlowMessage.tcpState { state = value.uint8() ?? 0 }
                    if field == FlowMessage.tcpReplyFlags { replyFlags = value.uint8() ?? 0 }
                }
            }
            return FlowMessage.openStates.contains(state)
                || FlowMessage.halfClosedStates.contains(state) && replyFlags & FlowMessage.closedFirst == 0
        }
    }
}

/// For sockets of the family `netfilter`.
extension NetlinkSocket {
    /// The flows that match `isWanted`. Only flows of `transports`, and unanswered flows of any protocol, are
    /// considered; the kernel filters out the rest.
    ///
    /// - Parameters:
    ///   - subnets: nil for IPv4 flows; otherwise IPv6 flows to hosts of these subnets.
    ///   - areFew: whether the namespace has few flows. Each dump walks the whole machine's table, so one dump of all
    ///     flows is then cheaper than one for each filter.
    public mutating func openFlows(
        of transports: [UInt8] = [TrackedFlow.udp], in subnets: [DualSubnet]? = nil, areFew: Bool = false,
        where isWanted: (TrackedFlow) -> Bool
    ) throws(Errno) -> [TrackedFlow.Entry] {
        let family = subnets == nil ? RouteMessage.ipv4 : RouteMessage.ipv6
        var found: [TrackedFlow.Entry] = []
        func take(_ message: NetlinkReply, _ isAsked: (TrackedFlow) -> Bool) {
            guard let flow = TrackedFlow(message, in: subnets ?? []), isAsked(flow), isWanted(flow) else { return }
            found.append(TrackedFlow.Entry(flow, message))
        }
        if areFew {
            try dump(.dumpAllFlows(family: family)) { take($0) { transports.contains($0.transport) || !$0.isAnswered } }
            return found
        }
        for transport in transports {
            try dump(.dumpFlows(transport: transport, family: family)) { take($0) { $0.transport == transport } }
        }
        try dump(.dumpUnansweredFlows(family: family)) {
            take($0) { !transports.contains($0.transport) && !$0.isAnswered }
        }
        return found
    }

    /// Deletes flows, so that their next packet goes through the current rules. A flow that has ended is not an error.
    ///
    /// Clients of open TCP connections get a ``ChallengeSegment``, so call this in the socket's namespace. A connection
    /// that was listed as unanswered and has been answered since is kept.
    public mutating func forget(_ entries: [TrackedFlow.Entry]) throws(Errno) {
        let settled = entries.filter { $0.query == nil }
        try perform(settled.map(\.deletion), allowed: .noSuchFile)
        var challenges = settled.compactMap(\.challenge)
        defer { ChallengeSegment.send(challenges) }
        for entry in entries {
            guard let query = entry.query else { continue }
            let start = Clock.now
            guard try isUnanswered(query) else { continue }
            try perform([entry.deletion], allowed: .noSuchFile)
            // The kernel has no conditional deletion. If this thread was preempted, the flow may have been answered.
            if Clock.now - start > NetlinkLimits.shortestExchange, let challenge = entry.challenge {
                challenges.append(challenge)
            }
        }
    }

    /// False also if the flow has ended.
    private mutating func isUnanswered(_ query: NetlinkRequest) throws(Errno) -> Bool {
        var payload: NetlinkReader
        do throws(Errno) { payload = try ask(query).payload } catch {
            if error == .noSuchFile { return false }
            throw error
        }
        _ = payload.uint32()
        while case (let type, var value)? = payload.attribute() {
            if type == FlowMessage.status { return UInt32(bigEndian: value.uint32() ?? 0) & FlowMessage.seenReply == 0 }
        }
        return false
    }
}

import ClusterModel
import OverlayProtocol
import Primitives

/// The network process's report on a peer whose path is known to work.
struct PathReading: Hashable, Sendable {
    var node: NodeID
    /// The `ADDRESS:PORT` in use.
    var endpoint: String
    var relay: NodeID?
    var figures: PathFigures?
}

extension PathReading {
    /// The readings that fit one message, beginning with the measured paths.
    static func all(of peers: [OverlayPeerStatus], now: Instant) -> [PathReading] {
        let reached = peers.filter { $0.isConfirmed(at: now) }
        let ordered = reached.filter { $0.figures != nil } + reached.filter { $0.figures == nil }
        return ordered.prefix(ProcessLimits.paths).map {
            PathReading(node: $0.node, endpoint: $0.endpoint.description, relay: $0.relay, figures: $0.figures)
        }
    }

    func write(to writer: inout ByteWriter) {
        StoredView.write(node, to: &writer)
        writer.writePrefixed(string: endpoint)
        writer.write(UInt8(relay == nil ? 0 : 1))
        if let relay { StoredView.write(relay, to: &writer) }
        writer.write(UInt8(figures == nil ? 0 : 1))
        guard let figures else { return }
        writer.write(UInt64(clamping: figures.roundTrip?.wholeNanoseconds ?? 0))
        writer.write(UInt16(clamping: figures.probes))
        writer.write(UInt16(clamping: figures.lost))
        writer.write(UInt16(clamping: figures.datagramBytes ?? 0))
        writer.write(UInt8(figures.isNarrow ? 1 : 0))
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        node = try StoredView.identifier(&reader)
        endpoint = try reader.readPrefixedString(maximum: ProcessLimits.textBytes)
        if try reader.readUInt8() != 0 { relay = try StoredView.identifier(&reader) }
        guard try reader.readUInt8() != 0 else { return }
        var read = PathFigures()
        let nanoseconds = Int64(clamping: try reader.readUInt64())
        read.roundTrip = nanoseconds == 0 ? nil : .nanoseconds(nanoseconds)
        read.probes = Int(try reader.readUInt16())
        read.lost = Int(try reader.readUInt16())
        let bytes = Int(try reader.readUInt16())
        read.datagramBytes = bytes == 0 ? nil : bytes
        read.isNarrow = try reader.readUInt8() != 0
        figures = read
    }
}

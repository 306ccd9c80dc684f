import LinuxSystem
import OverlayProtocol
import Primitives

/// Transfers state to the next network process: one message per peer session, then the relayed IPv6 connections and
/// flows, then end of stream.
///
/// It uses a private socket between the two carriers, so no other process sees the keys and they are never stored.
enum SessionTransfer {
    /// - Throws: if the next process does not read. The unsent state is then lost: that process negotiates new
    ///   sessions, and clients reconnect.
    static func send(_ sessions: [PeerHandover], _ relays: RelayHandover, over socket: ProcessSocket) throws(Errno) {
        defer { socket.shutDown() }
        for peer in sessions { try peer.withBytes { (bytes) throws(Errno) in try socket.send(bytes) } }
        for message in relays.messages { try socket.send(message.bytes, message.descriptors) }
    }

    /// Receives until the end of the stream or the first unreadable message; the remaining peers get new sessions. The
    /// result is empty if the old process has no sessions or does not support handover.
    static func receive(over socket: ProcessSocket) -> (sessions: [PeerHandover], relays: RelayHandover) {
        var (sessions, relays): ([PeerHandover], RelayHandover) = ([], RelayHandover())
        while var message = try? socket.receive() {
            do throws(DecodeError) {
                // Session messages have no descriptors.
                if message.descriptors.isEmpty {
                    sessions.append(try PeerHandover(wiping: &message.bytes))
                } else {
                    try relays.take(message)
                }
            } catch { break }
        }
        return (sessions, relays)
    }
}

import Glibc
internal import NIOCore

/// Ends a TCP connection whose peer's host is down.
///
/// A read timeout would not do: the tunnelled program may be idle for days. Nor would `TCP_USER_TIMEOUT`, which also
/// ends a connection whose reader merely pauses.
enum SilentHost {
    /// The kernel's figures about a connection's acknowledgements.
    struct Reading {
        var sinceAcknowledgement: Duration
        var sinceData: Duration
        var unacknowledgedSegments = 0
        /// Probes of a closed window, or of an idle connection, since the last acknowledgement.
        var unansweredProbes = 0

        /// A host whose reader pauses still answers every probe and retransmission, but these become rare.
        var isSilent: Bool {
            guard sinceAcknowledgement >= WireLimits.keepaliveTime + WireLimits.keepaliveTimeout else { return false }
            let awaitsAnswer = unacknowledgedSegments > 0 && sinceData < sinceAcknowledgement
            return unansweredProbes >= WireLimits.unansweredProbes
                || awaitsAnswer && sinceData >= WireLimits.silenceCheck
        }
    }

    /// Must be called on the channel's event loop.
    static func watch(_ channel: any Channel) {
        let options: [(Int32, Int64)] = [
            (TCP_KEEPIDLE, WireLimits.keepaliveTime.components.seconds), (TCP_KEEPINTVL, 1),
            (TCP_KEEPCNT, WireLimits.keepaliveTimeout.components.seconds),
        ]
        try? channel.syncOptions?.setOption(ChannelOptions.socketOption(.so_keepalive), value: 1)
        for (option, value) in options {
            try? channel.syncOptions?.setOption(ChannelOptions.tcpOption(.init(rawValue: option)), value: Int(value))
        }
        // Keepalive only covers a connection that has nothing to send.
        let period = TimeAmount(WireLimits.silenceCheck)
        let check = channel.eventLoop.scheduleRepeatedTask(initialDelay: period, delay: period) { _ in
            _ = channel.withSocket { socket in
                // Closing the channel instead would first wait for the peer's TLS alert.
                if Reading(socket)?.isSilent == true { shutdown(socket, Int32(SHUT_RDWR)) }
            }
        }
        channel.closeFuture.whenComplete { _ in check.cancel() }
    }
}

extension SilentHost.Reading {
    fileprivate init?(_ socket: Int32) {
        var info = tcp_info()
        var length = socklen_t(MemoryLayout<tcp_info>.size)
        guard getsockopt(socket, Int32(IPPROTO_TCP), TCP_INFO, &info, &length) == 0 else { return nil }
        // The kernel's fast path does not count a data segment as an acknowledgement unless it acknowledges new bytes.
        self.init(
            sinceAcknowledgement: .milliseconds(min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv)),
            sinceData: .milliseconds(info.tcpi_last_data_sent), unacknowledgedSegments: Int(info.tcpi_unacked),
            unansweredProbes: Int(info.tcpi_probes))
    }
}

extension Channel {
    /// Returns nil once the channel is closed. Must be called on the channel's event loop.
    func withSocket<Value>(_ body: (Int32) -> Value) -> Value? {
        try? pipeline.syncOperations.withUnsafeTransportIfAvailable { (socket: NIOBSDSocket.Handle) in body(socket) }
    }
}

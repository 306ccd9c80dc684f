import Glibc
internal import NIOCore
internal import Primitives

extension Channel {
    /// Enables TCP keepalive, so that the kernel closes the connection if the peer's host is down. A read timeout would
    /// not do: the tunnelled program may be idle for days. Must be called on the channel's event loop.
    func enableTCPKeepAlive() {
        let (rest, patience) = (WireLimits.keepaliveTime, WireLimits.keepaliveTimeout)
        let seconds = Int(patience.components.seconds)
        let options: [(NIOBSDSocket.Option, Int)] = [
            (.init(rawValue: TCP_KEEPIDLE), Int(rest.components.seconds)), (.init(rawValue: TCP_KEEPINTVL), 1),
            (.init(rawValue: TCP_KEEPCNT), seconds),
            // The timeout for unacknowledged data, in milliseconds.
            (.init(rawValue: TCP_USER_TIMEOUT), Int((rest + patience).components.seconds) * 1000),
        ]
        try? syncOptions?.setOption(ChannelOptions.socketOption(.so_keepalive), value: 1)
        for (option, value) in options { try? syncOptions?.setOption(ChannelOptions.tcpOption(option), value: value) }
    }
}

import CLinux
import ClusterModel
import ConnectionFaults
import Glibc
import LinuxSystem
import NIOCore
import NIOPosix
import NIOSSL
import Primitives
import SettingParsers

/// An open connection to a log collector.
protocol CollectorConnection: Sendable {
    /// Returns once the kernel has accepted all messages.
    func send(_ messages: [[UInt8]]) async throws
    func close() async
}

enum Collectors {
    private static let group = MultiThreadedEventLoopGroup.singleton

    /// - Throws: ``Failure`` naming the address.
    static func connect(
        to address: CollectorAddress, tls settings: SyslogSettings.TLS?
    ) async throws(Failure) -> any CollectorConnection {
        do {
            switch address {
            case .tcp(let host, let port):
                return StreamConnection(try await stream.connect(host: host, port: Int(port)).get())
            case .unix(let path):
                return StreamConnection(try await stream.connect(unixDomainSocketPath: path).get())
            case .tls(let host, let port):
                let context = try NIOSSLContext(configuration: configuration(settings))
                let bootstrap = stream.channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        // An IP address is not a valid server name (RFC 6066 §3).
                        let name = (try? SocketAddress(ipAddress: host, port: 0)) == nil ? host : nil
                        try channel.pipeline.syncOperations.addHandler(
                            NIOSSLClientHandler(context: context, serverHostname: name))
                    }
                }
                return StreamConnection(try await bootstrap.connect(host: host, port: Int(port)).get())
            case .udp(let host, let port):
                let target = try await NIOThreadPool.singleton.runIfActive {
                    try SocketAddress.makeAddressResolvingHost(host, port: Int(port))
                }
                let local = target.protocol == .inet6 ? "::" : "0.0.0.0"
                let channel = try await DatagramBootstrap(group: group).bind(host: local, port: 0).get()
                return DatagramConnection(channel: channel, target: target)
            case .unixDatagram(let path): return try LocalDatagrams(path: path)
            }
        } catch {
            throw Failure(
                .unavailable, "cannot reach the log collector at \(address.text)", cause: ConnectionFault(error))
        }
    }

    private static var stream: ClientBootstrap {
        ClientBootstrap(group: group).connectTimeout(ForwardingLimits.connectTimeout)
    }

    private static func configuration(_ settings: SyslogSettings.TLS?) throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        guard let settings else { return configuration }
        if settings.skipsVerification { configuration.certificateVerification = .none }
        if let authority = settings.authority {
            configuration.trustRoots = .file(
                try TrustedAuthorities.file(NIOSSLCertificate.fromPEMFile(authority)) {
                    (try $0.toDERBytes(), $0.notValidAfter)
                })
        }
        if let certificate = settings.certificate, let key = settings.key {
            configuration.certificateChain = try NIOSSLCertificate.fromPEMFile(certificate).map { .certificate($0) }
            configuration.privateKey = .privateKey(try NIOSSLPrivateKey(file: key, format: .pem))
        }
        return configuration
    }
}

extension CollectorAddress {
    /// The address as shown in messages.
    var text: String {
        switch self {
        case .udp(let host, let port): "udp://\(host):\(port)"
        case .tcp(let host, let port): "tcp://\(host):\(port)"
        case .tls(let host, let port): "tls://\(host):\(port)"
        case .unix(let path), .unixDatagram(let path): path
        }
    }
}

/// TCP, TLS or a Unix stream socket. If the peer has closed it, the next send fails.
private struct StreamConnection: CollectorConnection {
    let channel: any Channel

    init(_ channel: any Channel) { self.channel = channel }

    func send(_ messages: [[UInt8]]) async throws {
        var buffer = channel.allocator.buffer(capacity: messages.reduce(0) { $0 + $1.count })
        for message in messages { buffer.writeBytes(message) }
        let channel = channel
        // Time out, or a hung or silently vanished collector would block forever.
        let watch = Task {
            try await Clock.sleep(for: ForwardingLimits.sendTimeout)
            try await channel.close()
        }
        defer { watch.cancel() }
        try await channel.writeAndFlush(buffer)
    }

    func close() async { try? await channel.close() }
}

private struct DatagramConnection: CollectorConnection {
    let channel: any Channel
    let target: SocketAddress

    func send(_ messages: [[UInt8]]) async throws {
        for message in messages {
            try await channel.writeAndFlush(
                AddressedEnvelope(remoteAddress: target, data: ByteBuffer(bytes: message)))
        }
    }

    func close() async { try? await channel.close() }
}

/// For /dev/log and the journal: NIO cannot send to them without binding a socket file of its own.
private final class LocalDatagrams: CollectorConnection {
    private let socket: OwnedDescriptor

    init(path: String) throws {
        let number = clinux_unix_connect(path, Int32(SOCK_DGRAM.rawValue))
        guard number >= 0 else { throw Errno.current }
        socket = OwnedDescriptor(adopting: number)
    }

    func send(_ messages: [[UInt8]]) async throws {
        for message in messages {
            let deadline = Clock.now + ForwardingLimits.sendTimeout
            while Glibc.send(
                socket.number, message, message.count, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL)) < 0
            {
                let error = Errno.current
                guard error == .tryAgain || error.rawValue == ENOBUFS, Clock.now < deadline else { throw error }
                try await Clock.sleep(for: ForwardingLimits.queueRetryInterval)
            }
        }
    }

    func close() async {}
}

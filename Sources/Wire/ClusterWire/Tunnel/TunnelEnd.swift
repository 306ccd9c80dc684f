internal import NIOCore
internal import NIOPosix

/// The accepting end of a tunnel. Splices the manager's connection to a local socket of this node.
struct TunnelEnd {
    let handler: Splice
    private let other: Splice
    private let socketPath: String
    private let channel: any Channel

    init(_ channel: any Channel, socketPath: String) {
        (handler, other) = Splice.makePair()
        self.socketPath = socketPath
        self.channel = channel
    }

    /// - Parameter first: bytes that were already received.
    func begin(with first: ByteBuffer) {
        try? channel.syncOptions?.setOption(ChannelOptions.allowRemoteHalfClosure, value: true)
        SilentHost.watch(channel)
        let here = NIOLoopBound((other, channel), eventLoop: channel.eventLoop)
        ClientBootstrap(group: channel.eventLoop)
            .channelOption(ChannelOptions.allowRemoteHalfClosure, value: true)
            .connect(unixDomainSocketPath: socketPath)
            .flatMapThrowing { local in
                local.writeAndFlush(first, promise: nil)
                try local.pipeline.syncOperations.addHandler(here.value.0)
            }
            .whenFailure { _ in here.value.1.close(promise: nil) }
    }
}

import ArgumentParser
import CommandSupport
import DockerSchema
import NIOCore
import NIOPosix
import Operations
import SwarmClient

struct PortForwardCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "port-forward", abstract: "Forward local ports to a container, published or not",
        discussion: """
            Runs until it is interrupted. On a manager, web.2 means the second task of the service web, on any node. Only TCP is \
            forwarded.

            EXAMPLES
              swarmctl port-forward web.2 8080:80
              swarmctl port-forward db 5432
              swarmctl port-forward db 0.0.0.0:5432:5432   # for other machines too
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Argument(
        help:
            "[[ADDRESS:]LOCAL-PORT:]CONTAINER-PORT; the address is 127.0.0.1 by default, and local port 0 means a free one"
    )
    var ports: [ForwardedPort]

    var commandScope: CommandScope { .container(container) }

    func run(_ engine: EngineClient) async throws {
        let container = try await engine.resolved(container, for: .execute)
        guard try await engine.container(container).State.Running else {
            throw CommandFailure("container \(container.text) is not running")
        }
        var listeners: [(PortListener, ForwardedPort)] = []
        for port in ports { listeners.append((try await PortForwardCommand.listen(port), port)) }
        for (listener, port) in listeners {
            let address = listener.channel.localAddress
            let place = PublishedPortText.host(address?.ipAddress ?? port.address)
            Console.line("\(place):\(address?.port ?? Int(port.local)) -> \(container.text):\(port.remote)")
        }
        try await withThrowingTaskGroup(of: Void.self) { [container] group in
            for (listener, port) in listeners {
                let forwarding = PortForwarding(engine: engine, container: container, port: port.remote)
                group.addTask { try await forwarding.serve(listener) }
            }
            try await group.waitForAll()
        }
    }

    private static func listen(_ port: ForwardedPort) async throws -> PortListener {
        let configuration = PortClient.Configuration(
            isOutboundHalfClosureEnabled: true, inboundType: ByteBuffer.self, outboundType: ByteBuffer.self)
        do {
            return try await ServerBootstrap(group: NIOSingletons.posixEventLoopGroup)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .bind(host: port.address, port: Int(port.local)) { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try PortClient(wrappingChannelSynchronously: channel, configuration: configuration)
                    }
                }
        } catch {
            throw CommandFailure("cannot listen on \(PublishedPortText.host(port.address)):\(port.local): \(error)")
        }
    }
}

typealias PortClient = NIOAsyncChannel<ByteBuffer, ByteBuffer>
typealias PortListener = NIOAsyncChannel<PortClient, Never>

/// Forwards each client of a local port through its own connection to the container.
struct PortForwarding: Sendable {
    let engine: EngineClient
    let container: ContainerName
    let port: UInt16

    func serve(_ listener: PortListener) async throws {
        try await listener.executeThenClose { clients in
            try await withThrowingDiscardingTaskGroup { group in
                for try await client in clients { group.addTask { await join(client) } }
            }
        }
    }

    /// An error with one client does not affect the others.
    private func join(_ client: PortClient) async {
        do {
            try await client.executeThenClose { received, sender in
                let query = [("port", "\(port)"), ("frames", "1")]
                try await engine.hijack("POST", container.path("forward"), query) { connection in
                    try await ForwardedConnection(client.channel).copy(received, sender, &connection)
                }
            }
        } catch let failure as CommandFailure {
            Console.error("port \(port) of \(container.text): \(failure.message)")
        } catch {
            // One side disconnected early, which is normal.
        }
    }
}

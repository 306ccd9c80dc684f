import ArgumentParser
import CommandSupport
import ContainerCommands
import Glibc
import MachineSetup
import NIOCore
import StackClient
import SwarmClient

struct SystemCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "system", abstract: "Manage this node's disk usage and shutdown",
        subcommands: [
            DiskUsageCommand.self, SystemPrune.self, InfoCommand.self, EventsCommand.self, DialCommand.self,
            SystemStop.self, ProbeCommand.self, SSHKeysCommand.self, SSHForcedCommand.self,
        ])
}

/// `docker -H ssh://HOST` runs `docker system dial-stdio` on the host. A link named `docker` to this program serves it.
struct DialCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "dial-stdio", abstract: "Proxy standard input and output to the daemon",
        discussion: """
            `swarmctl -H ssh://NODE` and `docker -H ssh://NODE` use this command. The latter runs a program called docker on \
            the node, so create a link with that name to swarmctl if Docker is not installed there.

            EXAMPLE: ln -s "$(command -v swarmctl)" /usr/local/bin/docker
            """)

    @OptionGroup var connection: ConnectionOptions

    /// The client has chosen this node. The user's current context here could even lead back to it, without end.
    static let usesCurrentContext = false

    func run(_ engine: EngineClient) async throws {
        let shared: String? = try await engine.connect { connection in
            if case .socket(let path) = engine.endpoint {
                let start = try await DialCommand.start()
                if start == SharedLink.offer { return path }
                if !start.isEmpty { try await connection.sender.send(ByteBuffer(bytes: start)) }
            }
            let copying = ClientStreams(hasFrames: false, input: true, output: true)
            _ = try await copying.copy(&connection)
            return nil
        }
        guard let shared else { return }
        signal(SIGPIPE, SIG_IGN)
        Console.write(bytes: SharedLink.acceptance)
        try await BlockingIO.run { SharedLink(input: STDIN_FILENO, output: STDOUT_FILENO).run(serving: shared) }
    }

    /// Reads standard input until it is clear whether it begins with ``SharedLink/offer``.
    private static func start() async throws -> [UInt8] {
        let reader = try InputReader()
        var bytes: [UInt8] = []
        while bytes.count < SharedLink.offer.count, SharedLink.offer.starts(with: bytes),
            let piece = try await reader.next()
        {
            bytes += piece.readableBytesView
        }
        return bytes
    }
}

import ArgumentParser
import CommandSupport
import DockerSchema
import SwarmClient

struct NetworkConnect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "connect", abstract: "Connect a container to a network",
        discussion: """
            EXAMPLES
              swarmctl network create --attachable back
              swarmctl network connect --alias db back postgres
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the network") var network: String
    @Argument(help: "Name or ID of the container") var container: String
    @Option(help: "Additional name of the container in this network; repeatable") var alias: [String] = []
    @Option(help: "IPv4 address in the network, such as 172.30.100.104") var ip: String?

    func run(_ engine: EngineClient) async throws {
        var settings = Docker.EndpointSettings()
        if !alias.isEmpty { settings.Aliases = alias }
        if let ip {
            var addresses = Docker.EndpointAddresses()
            addresses.IPv4Address = try AddressText.checked(ip, of: "ip")
            settings.IPAMConfig = addresses
        }
        let request = Docker.NetworkConnect(Container: container, EndpointConfig: settings)
        _ = try await engine.send("POST", ["networks", network, "connect"], [], request)
    }
}

struct NetworkDisconnect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "disconnect", abstract: "Disconnect a container from a network",
        discussion: "EXAMPLE: swarmctl network disconnect back web")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the network") var network: String
    @Argument(help: "Name or ID of the container") var container: String
    @Flag(name: .shortAndLong, help: "Do not fail if the container is not connected") var force = false

    func run(_ engine: EngineClient) async throws {
        let request = Docker.NetworkDisconnect(Container: container, Force: force)
        _ = try await engine.send("POST", ["networks", network, "disconnect"], [], request)
    }
}

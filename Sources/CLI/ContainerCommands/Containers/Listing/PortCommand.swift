import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import SwarmClient

struct PortCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "port", abstract: "List published ports of a container",
        discussion: "EXAMPLE: swarmctl port web 80")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Argument(help: "Show only this port of the container: PORT[/PROTOCOL]") var port: String?

    func run(_ engine: EngineClient) async throws {
        let found = try await engine.orContainerName(container) { name in
            try await engine.reading(container: name) {
                try await engine.get($0.path("json"), [("service-ports", "1")], as: Docker.Container.self)
            }
        }
        let ports = found.NetworkSettings.Ports.compactMapValues { $0 }
        for line in try PortCommand.lines(ports, only: port, of: container) { Console.line(line) }
    }

    static func lines(
        _ ports: [String: [Docker.PortBinding]], only port: String?, of container: ContainerName
    ) throws -> [String] {
        func text(_ binding: Docker.PortBinding) -> String {
            PublishedPortText.host(binding.HostIp ?? "") + ":" + (binding.HostPort ?? "")
        }
        guard let port else {
            func number(_ port: String) -> Int { Int(port.prefix { $0 != "/" }) ?? 0 }
            return ports.sorted { (number($0.key), $0.key) < (number($1.key), $1.key) }.flatMap { port, bindings in
                bindings.map { "\(port) -> \(text($0))" }
            }
        }
        let name = port.contains("/") ? port : port + "/tcp"
        guard let bindings = ports[name], !bindings.isEmpty else {
            throw CommandFailure("port \(name) of \(container.text) is not published")
        }
        return bindings.map(text)
    }
}

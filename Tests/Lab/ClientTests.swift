import Foundation
import Testing

/// Third-party container clients, as `make client-deps` installs them. Only `make test-all` runs these tests.
@Suite(.serialized, .lab("clients", number: 18, managers: 1)) struct ClientTests {
    static func lab() throws -> Lab { try #require(Lab.current) }

    static func isHere(_ program: String) -> Bool { (try? Command.run(["which", program]))?.status == 0 }

    /// Runs a client against n1's socket, without checking its exit code.
    static func run(_ command: [String], environment: [String: String] = [:]) throws -> Command.Result {
        let socket = ["DOCKER_HOST": "unix://\(try lab().folder)/n1/swarm.sock"]
        return try Command.run(["timeout", "120"] + command, environment: socket.merging(environment) { $1 })
    }

    /// Writes a file in the lab's directory and returns its path.
    static func write(_ text: String, to name: String) throws -> String {
        let path = try lab().folder + "/" + name
        try text.write(toFile: path, atomically: true, encoding: .utf8)
        return path
    }

    /// Lists containers, volumes and local networks, except for the predefined networks.
    static func leftovers() throws -> String {
        let swarmctl = ContainerClient.swarmctl
        let networks = try swarmctl("network", "ls", "--filter", "type=custom", "--filter", "scope=local", "-q")
        return try swarmctl("ps", "-aq") + swarmctl("volume", "ls", "-q") + networks
    }
}

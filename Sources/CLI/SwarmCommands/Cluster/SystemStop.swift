import ArgumentParser
import DockerSchema
import SwarmClient

/// Run by systemd at shutdown, see `deploy/systemd/swarm-containers.service`.
struct SystemStop: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop", abstract: "Stop all containers of this node before a shutdown",
        discussion: """
            Managers start the node's tasks elsewhere, and new connections go there. Then each container gets its stop signal and \
            its grace period. No container starts here until swarmd is restarted. The package's systemd service runs this command \
            at each shutdown.

            EXAMPLE: swarmctl system stop && systemctl restart swarmd
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        let bytes = try await engine.send("POST", ["system", "stop"])
        if bytes.isEmpty { return }
        for line in try DockerJSON.decode(Docker.LeaveAnswer.self, answer: bytes).Warning.split(separator: "\n") {
            Console.error("WARNING: \(line)")
        }
    }
}

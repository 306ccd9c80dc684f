import ArgumentParser
import CommandSupport
import DockerSchema
import SwarmClient

/// Run by systemd at shutdown, see `deploy/package/systemd/swarm-containers.service`.
struct SystemStop: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop", abstract: "Stop all containers of this node before a shutdown",
        discussion: """
            Waits until the tasks without local data are replaced on other nodes, if any has room. Then each container gets its \
            stop signal and its grace period, applications before the services in their depends_on. No container starts here \
            until swarmd is restarted. The package's systemd service runs this command at each shutdown.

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

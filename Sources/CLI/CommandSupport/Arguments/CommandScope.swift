import DockerSchema
package import Operations
import StackClient
import SwarmClient

/// The target of a command, which decides whether another manager may serve it. A command that names none stays
/// with its context's own host: `leave` or `volume rm` must never reach another machine.
package enum CommandScope: Hashable {
    case node
    case cluster
    /// The cluster, whose managers the command may change.
    case members
    /// A view of the cluster and the node, whose own part a worker shows too.
    case both
    /// The cluster if the container is a task, and otherwise the node.
    case container(ContainerName)

    /// False if the context's own host serves the command as long as it answers at all.
    var needsManager: Bool { self == .cluster || self == .members }

    /// Refuses a plain container of another manager, which only has the name of the one that is meant.
    func check(at engine: EngineClient) async throws {
        guard case .container(let name) = self, let own = engine.replaces else { return }
        do {
            if try await engine.container(name).Config.Labels?["com.docker.swarm.task.id"] != nil { return }
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // The name may still be a service's.
            return
        }
        throw CommandFailure(
            "\(name.text) is not a task, so only \(own) can serve this command. For the container of that name on the "
                + "other manager, use -H \(engine.address)", status: .unreachable)
    }
}

/// A command that any manager can serve.
package protocol ClusterCommand: EngineCommand {}

extension ClusterCommand {
    package var commandScope: CommandScope { .cluster }
}

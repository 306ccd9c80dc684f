import ArgumentParser
import DockerSchema
import StackClient
import SwarmClient

/// The target of a command, which decides whether another manager may serve it. A command that is not named here stays
/// with its context's own host: `leave` or `volume rm` must never reach another machine.
enum CommandScope: Hashable {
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

    /// These commands and their subcommands act on the cluster.
    private static let clusterCommands: [any ParsableCommand.Type] = [
        StackCommand.self, ServiceCommand.self, NodeCommand.self, SecretCommand.self, ConfigCommand.self,
        GitCommand.self, HTTPCommand.self, UserCommand.self, AuthorityCommand.self, RepositoryCommand.self,
        RegistryList.self, StatusCommand.self, WhoAmICommand.self, AuditCommand.self, NotifyCommand.self,
        TokenCommand.self, UpdateCommand.self, UnlockKeyCommand.self, BackupCommand.self, KitCommand.self,
        VolumeUseCommand.self, VolumeMoveCommand.self, VolumeReleaseCommand.self,
        VolumeBackupCommand.self, VolumeRestoreCommand.self,
    ]

    init(_ command: any ParsableCommand) {
        func isAmong(_ types: [any ParsableCommand.Type]) -> Bool {
            types.contains { $0 == type(of: command) || isAmong($0.configuration.subcommands) }
        }
        switch command {
        case is NodeAdd, is NodePromote, is NodeDemote, is NodeRemove: self = .members
        case is EventsCommand, is NetworkList, is NetworkInspect: self = .both
        case let logs as HTTPLogs: self = (logs.node ?? "self") == "self" ? .node : .cluster
        case let exec as ExecCommand: self = .container(ContainerName(exec.words[0]))
        case let logs as LogsCommand: self = .container(logs.container)
        case let forward as PortForwardCommand: self = .container(forward.container)
        case let top as TopCommand: self = top.words.first.map { CommandScope.container(ContainerName($0)) } ?? .both
        case let copy as CopyCommand:
            switch (CopyEndpoint(copy.source), CopyEndpoint(copy.destination)) {
            case (.container(let name, _), _), (_, .container(let name, _)): self = .container(name)
            default: self = .node
            }
        case is KitRestoreCommand: self = .node
        case let password as KitPassword where password.file != nil: self = .node
        case is NetworkRefused: self = .cluster
        case let check as NetworkCheck: self = check.all ? .cluster : .node
        case let list as VolumeList: self = list.cluster || list.backups ? .cluster : .node
        case let create as NetworkCreate: self = create.driver == "overlay" && !create.configOnly ? .cluster : .node
        default: self = command is any ClusterCommand || isAmong(CommandScope.clusterCommands) ? .cluster : .node
        }
    }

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

/// A command of another module that any manager can serve.
package protocol ClusterCommand: EngineCommand {}

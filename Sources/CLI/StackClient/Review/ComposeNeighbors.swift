import ClusterModel
import Compose
import DockerSchema
import Primitives

/// Compares a stack with the Compose projects and Docker's other containers on the daemon's machine. Pure.
struct ComposeNeighbors {
    var plan: StackPlan
    var doorPorts = FrontDoor.ports
    /// The stack's existing services, and the names of the volumes on all nodes.
    var deployed: [Docker.ServiceSpec] = []
    var volumes: Set<String> = []
    /// Resolves symbolic links.
    var resolve: (String) -> String = { $0 }

    private var specs: [ServiceSpec] { plan.services.map(\.spec) }
    private var volumeNames: [String] { specs.flatMap { $0.task.container.mounts.compactMap(\.folderName) } }
    private var isTakenOver: Bool { deployed.contains { $0.Labels?[OwnLabel.migrationOrigin.name] != nil } }

    /// One hint for each project, and for each container outside of projects that writes to the stack's data. It omits
    /// the facts that are ``losses(about:)``.
    func hints(about daemon: Docker.DaemonContent) -> [String] {
        if isTakeOver { return [] }
        return daemon.projects.compactMap { hint(about: $0, daemon) }
            + daemon.containers(of: nil).flatMap { sharedData(of: $0, daemon) }.map {
                "Docker's container \($0), and two writers can destroy the data. Stop it first, or label the service "
                    + "\(WrittenStore.sharingLabel)=true if that is intended"
            }
    }

    /// The data that a first deployment would miss or share, of the projects with the stack's name or folder.
    func losses(about daemon: Docker.DaemonContent) -> [DeploymentLoss] {
        daemon.projects.filter { isReplaced($0, daemon) }.flatMap { project -> [DeploymentLoss] in
            let facts: [(DeploymentLoss.Consent, [String])] = [
                (.newVolumes, missedData(of: project, daemon)), (.sharedVolumes, sharedData(of: project, daemon)),
            ]
            return facts.filter { !$1.isEmpty }.map { consent, texts in
                DeploymentLoss(
                    summary: statement(texts, about: project, daemon), remedy: takeOver(of: project, daemon),
                    consent: consent)
            }
        }
    }

    private var isTakeOver: Bool { specs.contains { $0.labels[OwnLabel.migrationOrigin.name] != nil } }

    /// Whether this is the first deployment of the project's own files. A project without containers has no folder, and
    /// counts by the volumes that the stack misses.
    private func isReplaced(_ project: String, _ daemon: Docker.DaemonContent) -> Bool {
        let containers: [Docker.DaemonContent.Container] = daemon.containers(of: project)
        let folders: [String] = containers.compactMap { $0.Labels[ComposeLabels.folder] }.map(resolve)
        return deployed.isEmpty && !isTakeOver
            && (containers.isEmpty || project == plan.name || folders.contains { $0 == plan.projectFolder })
    }

    private func hint(about project: String, _ daemon: Docker.DaemonContent) -> String? {
        let containers = daemon.containers(of: project)
        let missed: [String] = missedData(of: project, daemon)
        let data: [String] = isReplaced(project, daemon) ? [] : missed + sharedData(of: project, daemon)
        let facts: [String] = data + Set(containers.flatMap(heldPorts)).sorted()
        if facts.isEmpty { return nil }
        let remedy =
            missed.isEmpty && containers.allSatisfy { successor(of: $0) == nil }
            ? "Stop the project, or change the stack. `swarmctl migrate compose` shows how to move projects here"
            : takeOver(of: project, daemon) + " instead of deploying it"
        return "\(statement(facts, about: project, daemon)). \(remedy)"
    }

    private func statement(_ facts: [String], about project: String, _ daemon: Docker.DaemonContent) -> String {
        let runs: Bool = daemon.containers(of: project).contains(where: \.isUp)
        let state: String = (runs ? "runs" : "is stopped") + (daemon.IsDocker ? " under Docker" : " on this node")
        return "Compose project \(project) \(state): \(facts.joined(separator: "; "))"
    }

    private func takeOver(of project: String, _ daemon: Docker.DaemonContent) -> String {
        let runs: Bool = daemon.containers(of: project).contains(where: \.isUp)
        return "To move the project here with its data, run \(runs ? "" : "`docker compose up -d` and then ")"
            + "`swarmctl migrate compose --take-over \(project)`"
    }

    /// At most one clause.
    private func missedData(of project: String, _ daemon: Docker.DaemonContent) -> [String] {
        let containers = daemon.containers(of: project)
        let leftOver = daemon.Volumes.filter { containers.isEmpty && $0.value == project }.keys
        let unmounted = leftOver.filter { misses(leftOver: $0, of: project) }.map { "volume \($0)" }
        let missed = Set(containers.flatMap { missedVolumes(of: $0, daemon) } + unmounted).sorted()
        return missed.isEmpty ? [] : ["the stack does not get the data in " + missed.joined(separator: ", ")]
    }

    private func sharedData(of project: String, _ daemon: Docker.DaemonContent) -> [String] {
        Set(daemon.containers(of: project).flatMap { sharedData(of: $0, daemon) }).sorted()
    }

    /// The container's service in the plan, if its project has the stack's name or folder.
    private func successor(of container: Docker.DaemonContent.Container) -> ServiceSpec? {
        let labels = container.Labels
        guard let service = plan.services.first(where: { $0.key == labels[ComposeLabels.service] }) else { return nil }
        let folder = labels[ComposeLabels.folder].map(resolve) ?? ""
        return labels[ComposeLabels.project] == plan.name || folder == plan.projectFolder ? service.spec : nil
    }

    private func missedVolumes(of container: Docker.DaemonContent.Container, _ daemon: Docker.DaemonContent) -> [String]
    {
        let successor = successor(of: container)
        let isDeployed = deployed.contains { $0.Name == successor?.name }
        return container.Mounts.filter { $0.mountType == "volume" }.compactMap { mount in
            let name = mount.Name ?? ""
            // Empty for an anonymous volume, which the image may declare. Binds and network storage keep their data.
            var new = volumeNames.contains(name) ? name : nil
            if new == nil, let mounts = successor?.task.container.mounts {
                let source = mounts.first { $0.target.plainPath == mount.Destination.plainPath }?.source
                if case .volume(let name, _, let definition)? = source, definition.isFolder { new = name }
                if source == nil { new = "" }
            }
            guard let new, daemon.IsDocker || new != name else { return nil }
            // A stopped container's data is outdated once the stack has its own, which outlasts `stack rm`.
            let hasRun = daemon.IsDocker && !volumes.isDisjoint(with: volumeNames)
            let hasOwn = new.isEmpty ? hasRun || isDeployed : volumes.contains(new)
            guard container.isUp || !hasOwn && !isTakenOver else { return nil }
            return new.isEmpty ? "the volume at \(mount.Destination) of \(container.shownName)" : "volume \(name)"
        }
    }

    /// A volume has no label with its project's folder, but Compose names a project after that.
    private func misses(leftOver volume: String, of project: String) -> Bool {
        let isOfFolder = plan.projectFolder?.pathNames.last?.lowercased() == project && volume.hasPrefix(project + "_")
        let names = [volume] + (isOfFolder ? [plan.name + volume.dropFirst(project.count)] : [])
        return !isTakenOver && names.contains { volumeNames.contains($0) && !volumes.contains($0) }
    }

    private func sharedData(of container: Docker.DaemonContent.Container, _ daemon: Docker.DaemonContent) -> [String] {
        Set(specs.filter { !$0.sharesVolumes }.flatMap(\.task.writtenStores).map(\.source)).sorted().filter { source in
            container.Mounts.contains { mount in
                guard container.isUp, mount.RW else { return false }
                guard source.hasPrefix("/") else { return !daemon.IsDocker && source == mount.Name }
                // Comparing the last names first keeps the client away from other containers' shares, which may hang.
                return source.pathNames.last == mount.Source.pathNames.last && resolve(source) == resolve(mount.Source)
            }
        }.map { "\(container.shownName) also writes to \($0.hasPrefix("/") ? "" : "volume ")\($0)" }
    }

    private func heldPorts(of container: Docker.DaemonContent.Container) -> [String] {
        let door = specs.allSatisfy(\.httpRoutes.isEmpty) ? [] : doorPorts
        return container.Ports.filter { held in
            (specs.flatMap(\.ports) + door.map { PortConfig(targetPort: $0, publishedPort: $0) }).contains { port in
                let addresses = Set([port.hostAddress ?? "", held.IP ?? ""]).subtracting(["", "0.0.0.0", "::"])
                return container.isUp && port.publishedPort == held.PublicPort && "\(port.protocol)" == held.portType
                    && addresses.count < 2
            }
        }.map { "\(container.shownName) holds port \($0.PublicPort ?? 0)/\($0.portType)" }
    }
}

extension Docker.DaemonContent.Container {
    fileprivate var shownName: String { String(Names.first?.dropFirst() ?? "") }
    fileprivate var isUp: Bool { ["running", "paused", "restarting"].contains(State) }
}

package import AgentCore
package import ClusterModel
import ContainerAPI
package import ContainerRuntime
import DockerSchema
package import EnginePorts
import ImageStore
import LaunchProtocol
import LinuxSystem
import NodeNetwork
package import Primitives
import VolumeStore
package import WorkerNode

/// A task's container on this node. The cluster manages it, so operations that the cluster would undo at once are
/// rejected.
package struct TaskContainer: Sendable {
    /// 64 hexadecimal digits.
    package let id: String
    package let record: TaskRecord
    package let tasks: ContainerTasks

    private var task: ClusterTask { record.task }
    /// The container's names. As on managers, a running one can also be found by service and slot: `web.2`.
    var entry: ContainerNames.Entry {
        let slot = task.name.dropLast(task.id.description.count + 1)
        return .init(id: id, names: [task.name, task.id.description] + (isRunning ? [String(slot)] : []))
    }

    /// - Throws: ``Failure`` if the container is not running.
    package func process() throws(Failure) -> Container {
        guard isRunning, let container = tasks.container(of: task.id) else {
            throw Failure(.conflict, "container \(task.name) is not running")
        }
        return container
    }

    /// Like ``process()``, but also returns the container of a command that waits for its client.
    func attachable() async throws -> Container {
        if let held = try await tasks.heldContainer(of: task) { return held }
        return try process()
    }

    var run: ContainerRun { (try? process()).map { .running($0) } ?? .resting }

    package var isRunning: Bool { record.isRunning }

    /// - Parameter action: a past participle, such as `renamed` or `started`.
    func refusal(_ action: String) -> Failure {
        Failure(
            .conflict,
            "container \(task.name) belongs to the service \(task.serviceName) and cannot be \(action): use `docker service "
                + "update`, with --force for new containers")
    }

    /// - Parameter image: the container's image, which supplies the settings that the service leaves unset.
    func details(_ image: ImageConfig?) async -> ContainerDetails {
        let labels = task.spec.container.labels.merging(task.containerLabels) { $1 }
        var shown = task.withoutPlaceholders(on: tasks.identity)
        shown.spec.logDriver = record.logDriver
        var definition = Docker.ContainerCreate(shown, labels: labels)
        // Errors are ignored: an invalid definition was rejected before the container ran.
        if let image { try? definition.complete(with: image) }
        if let owner = task.ownerTask {
            definition.HostConfig?.NetworkMode = "container:" + ContainerTasks.containerID(of: owner)
        }
        if task.isOfCommand { definition.config.StdinOnce = true }
        definition.nameHiddenPaths()
        let times = tasks.times(of: task.id)
        // An assigned task does not carry the managers' timestamps.
        let created = times.createdAt ?? times.exit?.startedAt ?? record.status.timestamp
        var details = ContainerDetails(
            id: id, name: task.name, created: created, definition: definition,
            state: await state(created: created, times.exit))
        details.imageID = tasks.imageID(of: task.id)
        details.command = (definition.config.Entrypoint?.list ?? []) + (definition.config.Cmd?.list ?? [])
        details.mounts = ContainerMount.all(of: withVolumes(image?.volumes ?? []), in: tasks.volumes)
        details.logPath = tasks.folder(of: task.id) + "/container-json.log"
        details.filesFolder = tasks.folder(of: task.id) + "/etc"
        details.isTask = true
        details.task = task
        details.task?.status = record.status
        details.task?.meta.createdAt = created
        details.task?.meta.updatedAt = record.status.timestamp
        addNetworks(to: &details)
        return details
    }

    private func state(created: Timestamp, _ exit: ExitRecord?) async -> ContainerState {
        let status = record.status.container
        var state = ContainerState(phase: await phase, pid: isRunning ? status?.pid ?? 0 : 0)
        state.exitCode = isRunning ? 0 : status?.exitCode ?? 0
        state.error = record.status.error
        if let health = status?.health, health != .none {
            state.health = tasks.health(of: task.id) ?? Docker.Health(Status: health.dockerName)
        }
        if isRunning {
            state.isReady = status?.isReady
            let container = tasks.container(of: task.id)
            state.startedAt = container?.startedAt ?? created
            state.wasOutOfMemory = await container?.hasRunOutOfMemory ?? false
        } else if record.phase == .ended {
            state.startedAt = exit?.startedAt
            state.finishedAt = exit?.finishedAt ?? record.status.timestamp
            state.wasOutOfMemory = exit?.wasOutOfMemory ?? false
        }
        return state
    }

    /// The task with the volumes that only the image declares added to its mounts.
    private func withVolumes(_ targets: [String]) -> ClusterTask {
        var task = tasks.asOnThisNode(task)
        task.spec.container.mounts += task.spec.container.imageVolumes(targets)
        return task
    }

    /// The mounts that another container inherits with `--volumes-from`.
    func sharedMounts(_ image: ImageConfig) -> [Docker.Mount] {
        withVolumes(image.volumes).spec.container.mounts.map { mount in
            var shared = Docker.Mount(mount)
            shared.Target = "/" + mount.target.pathNames.joined(separator: "/")
            if let name = tasks.volumes.name(of: mount, task: task.id) { shared.Source = name }
            return shared
        }
    }

    private func addNetworks(to details: inout ContainerDetails) {
        // A program may inspect its own container before the agent has recorded the start.
        let isAttached = isRunning || record.phase == .starting
        if let predefined = task.spec.predefinedNetwork, task.ownerTask == nil {
            var endpoint = Docker.EndpointSettings()
            endpoint.NetworkID = NetworkDefinition.predefinedID(predefined.rawValue)
            endpoint.EndpointID = isAttached ? ContainerDetails.endpointID(of: id, in: endpoint.NetworkID ?? "") : ""
            details.networks[predefined.rawValue] = endpoint
        }
        for attachment in task.networks {
            var endpoint = Docker.EndpointSettings()
            endpoint.NetworkID = attachment.network.description
            endpoint.IPAddress = isAttached ? attachment.address.description : ""
            endpoint.MacAddress = isAttached ? attachment.mac.description : ""
            endpoint.Aliases = attachment.aliases
            let network = tasks.network(with: attachment.network)
            (endpoint.EndpointID, endpoint.Gateway, endpoint.IPPrefixLen) = ("", "", 0)
            if isAttached {
                endpoint.EndpointID = ContainerDetails.endpointID(of: id, in: attachment.network.description)
                endpoint.IPPrefixLen = Int(network?.allocation?.subnet.prefixLength ?? 0)
                let gateway = network?.spec.isInternal == true ? nil : network?.allocation?.gateway
                let subnet = network?.dualSubnet
                endpoint.showIPv6(subnet?.address(of: attachment.address), in: subnet, gateway: gateway)
            }
            details.networks[network?.spec.name ?? attachment.network.description] = endpoint
        }
        if isRunning {
            let published = task.ports.filter { $0.mode == .host && $0.publishedPort != 0 }
            details.ports = ContainerDetails.ports(published, hasIPv6: NodeNetwork.hasIPv6)
        }
    }

    var phase: ContainerState.Phase {
        get async {
            switch record.phase {
            case .accepted, .preparing, .prepared, .starting: return .created
            case .running, .draining, .stopping:
                let isPaused: Bool? = try? await tasks.container(of: task.id)?.isPausedByUser(waits: false)
                return isPaused == true ? .paused : .running
            case .ended: return .exited
            case .removing: return .removing
            }
        }
    }

    /// - Returns: the signal's number.
    func kill(_ name: String?) async throws -> Int32 {
        let signal = try Signal.named(name ?? "KILL")
        let process = try process()
        // `kill()` also unpauses: a paused container would never act on the signal.
        if signal == Signal.kill { try await process.kill() } else { try await process.signal(signal) }
        return signal
    }

    /// Stops the container on an operator's request. The cluster replaces the task if the service calls for it.
    ///
    /// - Returns: false if the container is not running.
    func stop(_ order: StopOrder) async throws -> Bool {
        guard isRunning, let process = tasks.container(of: task.id) else { return false }
        let signal = try Signal.named(order.signal ?? task.spec.container.stopSignal)
        let grace = order.seconds.map(ContainerLimits.grace)
        try await process.stop(signal: signal, grace: grace ?? task.spec.container.stopGracePeriod)
        return true
    }

    /// Removes the container of an ended task.
    ///
    /// - Parameter isForced: kills a running one first. The cluster replaces the task if the service calls for it.
    package func remove(isForced: Bool) async throws {
        if await phase == .created { throw refusal("removed before it has run") }
        if let running = try? process(), running.process.isAlive {
            guard isForced else { throw refusal("removed while it is running") }
            // The agent may stop and remove the container meanwhile.
            do { try await running.kill() } catch { if running.process.isAlive { throw error } }
        }
        // `stop` and `kill` return before the agent has recorded the exit, which it reads from the container's files.
        let deadline = Clock.now + ContainerLimits.taskEndTimeout
        while tasks.record(ofContainer: id)?.isRunning == true {
            guard Clock.now < deadline else {
                throw Failure(.conflict, "cannot remove container \(task.name): its task is still ending; try again")
            }
            try await Clock.sleep(for: ContainerLimits.taskEndPollInterval)
        }
        try await tasks.removeContainer(of: task.id)
    }
}

extension NodeEvent {
    /// Docker's container events for a task's notice.
    package static func all(_ notice: ContainerTasks.Notice, of task: ClusterTask) -> [NodeEvent] {
        switch notice {
        case .created: return [NodeEvent("create", of: task)]
        case .started(let time): return [NodeEvent("start", of: task, at: time)]
        case .health(let state): return [NodeEvent("health_status: \(state.dockerName)", of: task)]
        case .ended(let exit):
            return (exit.wasOutOfMemory ? [NodeEvent("oom", of: task)] : [])
                + [NodeEvent("die", of: task, end(exit.exitCode, exit.startedAt, exit.finishedAt))]
        case .removed: return [NodeEvent("destroy", of: task)]
        }
    }

    /// - Parameter time: nil means now.
    package init(_ action: String, of task: ClusterTask, _ more: [String: String] = [:], at time: Timestamp? = nil) {
        var attributes = task.spec.container.labels.merging(task.containerLabels) { $1 }
        attributes["image"] = task.spec.container.image
        attributes["name"] = task.name
        self.init(
            kind: "container", action: action, id: ContainerTasks.containerID(of: task.id),
            attributes: attributes.merging(more) { $1 }, time: time ?? Clock.wallTime)
    }

    /// The attributes of a `die` event. `execDuration` is Docker's name, and is in whole seconds.
    static func end(_ exitCode: Int32, _ start: Timestamp?, _ end: Timestamp) -> [String: String] {
        let seconds = start.map { max(.zero, end - $0).components.seconds } ?? 0
        return ["exitCode": "\(exitCode)", "execDuration": "\(seconds)"]
    }
}

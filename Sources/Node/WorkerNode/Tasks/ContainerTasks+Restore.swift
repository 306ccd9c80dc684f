public import AgentCore
import ClusterModel
public import ContainerRuntime
import ImageStore
public import LaunchProtocol
import LinuxSystem
import Logging
import NodeNetwork
import Primitives
import Synchronization
import VolumeStore

/// Recovery after a daemon restart.
extension ContainerTasks {
    /// Loads the tasks of an earlier run of the daemon, with the current state of their containers.
    func restore() async throws -> [(record: TaskRecord, container: RestoredContainer)] {
        var result: [(record: TaskRecord, container: RestoredContainer)] = []
        var attached: [NodeNetwork.RunningTask] = []
        let records = try records.load()
        try await network.start()
        let known = records.map { (id: ContainerTasks.containerID(of: $0.task.id), name: $0.task.name) }
        for (record, found) in zip(records, try await host.find(known)) {
            var found = found
            if case .running(let container) = found, record.isRunningStartHooks {
                log.warning(
                    "stopping task \(record.task.name): swarmd restarted during its post_start hooks, so their result is unknown"
                )
                found = await host.end(container, of: record.task.id).map { .exited($0) } ?? .lost
                if case .lost = found {
                    // Managers replace a lost task, so its container must not keep running.
                    do { try await runtime.kill(container.id) } catch {
                        log.error("cannot end the container of task \(record.task.name): \(error)")
                    }
                }
            }
            switch found {
            case .running(let container):
                containers.withLock { $0[record.task.id] = container }
                guard record.task.spec.hasInterfaces else { break }
                attached.append(
                    await host.resume(
                        container, as: record.task, isReady: record.status.container?.isReady ?? true))
            case .created(let container):
                // The daemon may have exited while setting up the container's network: remove it, so that it is created
                // again.
                do { try await container.remove() } catch {
                    log.error("cannot remove container \(container.id), left from before: \(error)")
                }
            case .exited, .lost: break
            }
            result.append((record, RestoredContainer(found).ignoringExitBeforeStart(in: record.phase)))
        }
        // Include exited and lost containers: their collector may not have all lines yet.
        for (record, _) in result where runtime.hasFolder(of: ContainerTasks.containerID(of: record.task.id)) {
            forwardLog(of: record)
        }
        await settleVolumes(result)
        try await resumeBoundFiles(of: containers.withLock { Array($0.keys) })
        do {
            try await network.restore(attached)
        } catch { log.error("networks of running containers: \(error)") }
        _ = try await host.removeAll(except: Set(known.map(\.id)))
        return result
    }

    /// Reconciles volume mounts with the containers that were found.
    private func settleVolumes(_ found: [(record: TaskRecord, container: RestoredContainer)]) async {
        var running: [String: Bool] = [:]
        for (record, container) in found {
            let task = asOnThisNode(record.task)
            let user = VolumeUser(task)
            running[user.id] = false
            guard case .running = container else { continue }
            running[user.id] = true
            let names = task.spec.container.mounts.compactMap { volumes.name(of: $0, task: task.id) }
            do {
                try volumes.adopt(names, anonymousPrefix: NodeVolumes.anonymousPrefix(task.id), for: user)
            } catch { log.error("volumes of task \(task.name): \(error)") }
        }
        // Running tasks first, then the newest: their volumes are the ones that the next tasks inherit.
        let newest = found.sorted { a, b in
            let isRunning = (
                running[VolumeUser(a.record.task).id] == true, running[VolumeUser(b.record.task).id] == true
            )
            return isRunning.0 != isRunning.1 ? isRunning.0 : a.record.status.timestamp > b.record.status.timestamp
        }
        for (record, _) in newest {
            await assignVolumes(of: record.task, isRunning: running[VolumeUser(record.task).id] == true)
        }
        await volumes.settle(.task, running)
    }

    /// Assigns volumes to slots for tasks from releases without slot volumes, and restores volume usage that is not
    /// persisted.
    private func assignVolumes(of task: ClusterTask, isRunning: Bool) async {
        let task = asOnThisNode(task)
        let spec = task.spec.container
        let declared = (try? await images.inspect(imageID(of: task.id)).config.volumes) ?? []
        if isRunning { volumes.note(task, declared: declared) }
        for mount in spec.mounts + spec.imageVolumes(declared) {
            guard case .volume("", _, _) = mount.source, let slot = VolumeSlot(of: task, at: mount.target),
                let name = volumes.name(of: mount, task: task.id)
            else { continue }
            do {
                try await volumes.assign(name, to: slot)
            } catch { log.error("volume of task \(task.name) for \(mount.target): \(error)") }
        }
    }
}

extension RestoredContainer {
    public init(_ found: FoundContainer) {
        switch found {
        case .running(let container):
            self = .running(ContainerStatus(container), since: container.startedAt ?? Clock.wallTime)
        case .created: self = .unstarted
        case .exited(let exit): self = .exited(ContainerExit(exit))
        case .lost: self = .none
        }
    }
}

extension ContainerExit {
    public init(_ record: ExitRecord) {
        self.init(
            code: record.exitCode, error: record.failure.map { "\($0)" } ?? "",
            wasOutOfMemory: record.wasOutOfMemory, startedAt: record.startedAt, finishedAt: record.finishedAt)
        wasShutDown = record.exitCode == 0 && record.signal != nil
    }
}

import AgentCore
import ClusterModel
import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Logging
import Primitives
import Synchronization
import VolumeStore

/// The containers of ``Sidecar``s. They are prepared without a network, because their owner may not run yet.
extension ContainerTasks {
    /// Replaces a prepared container by one in its owner's network namespace. Its volumes stay mounted.
    func join(_ task: ClusterTask, _ prepared: ContainerConfiguration) async throws -> Container {
        let text = "\(task.spec.networkOwner ?? ""), whose network it uses, has stopped"
        let ended = TaskFailure(Failure(.failedPrecondition, text), .networkEnded)
        guard let id = task.ownerTask, let owner = container(of: id), let ownerTask = records[id]?.task else {
            throw ended
        }
        do {
            var configuration = prepared
            configuration.namespaces.network = .ofProcess(owner.pid)
            configuration.namespaces.disconnectsWithOwner = ownerTask.spec.hasInterfaces
            try takeNames(of: owner, ownerTask, into: &configuration, for: task)
            try await container(of: task.id)?.kill()
            try await runtime.remove(configuration.id)
            let joined = try await make(configuration, for: task).container
            containers.withLock { $0[task.id] = joined }
            // A pid names the owner only while it lives.
            if owner.process.isAlive { return joined }
            try await joined.kill()
        } catch  where !owner.process.isAlive {
            log.info("task \(task.name) cannot join its network: \(error)")
        }
        throw ended
    }

    /// Shares the owner's host name, /etc/hosts and /etc/resolv.conf, as Docker does. A VPN rewrites the last.
    func takeNames(
        of owner: Container, _ ownerTask: ClusterTask, into configuration: inout ContainerConfiguration,
        for task: ClusterTask
    ) throws {
        if !task.spec.container.host.sharesHostname {
            let name = ownerTask.expanded(ownerTask.spec.container.hostname, on: identity)
            let isOfNode = ownerTask.spec.container.host.sharesHostname || ownerTask.spec.predefinedNetwork == .host
            let usual = isOfNode ? ContainerConfiguration.hostnameOfNode : OwnHostLines.hostname(ofContainer: owner.id)
            configuration.hostname = name.isEmpty ? usual : name
        }
        let taken = Set((configuration.mounts.map(\.target) + configuration.files.map(\.target)).map(\.pathNames))
        let files = [("/etc/hosts", \ContainerConfiguration.hostsFile), ("/etc/resolv.conf", \.resolverFile)]
        for (path, text) in files where !taken.contains(path.pathNames) {
            let source = runtime.folder(of: owner.id) + path
            if File.exists(source) {
                let bind = LaunchMount(.bind(source: source, propagation: .private, isRecursive: false), target: path)
                configuration.mounts.append(bind)
                continue
            }
            // The owner mounts a file of its own there.
            let file = try AnchoredFolder(path: "/proc/\(owner.pid)/root").open(path, O_RDONLY | O_NONBLOCK)
            let bytes = try file.readAll(maximumBytes: WorkerLimits.hostsBytes)
            configuration[keyPath: text] = String(decoding: bytes, as: UTF8.self)
        }
    }

    /// Returns when the sidecars of a stopping task have exited: a VPN that ends takes its routes and firewall with it.
    func awaitSidecars(of owner: TaskID) async {
        for record in records.unended where record.task.ownerTask == owner {
            guard let sidecar = container(of: record.task.id), sidecar.startedAt != nil else { continue }
            // One grace period for requests under way, and one after the signal.
            let limit = record.task.spec.container.stopGracePeriod * 2 + WorkerLimits.graceAfterHooks
            do {
                if try await sidecar.wait(upTo: limit) == nil { try await sidecar.kill() }
            } catch { log.warning("task \(record.task.name) may outlive the task whose network it uses: \(error)") }
        }
    }
}

import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives
import Problems

package enum SystemRoute: SubjectRoute {
    case version, info, diskUsage, neighbors
    /// Docker's managed plugins, which it installs and runs itself.
    case plugins

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["version"]): self = .version
        case (.get, ["info"]): self = .info
        case (.get, ["system", "df"]): self = .diskUsage
        case (.get, ["system", "neighbors"]): self = .neighbors
        case (.get, ["plugins"]): self = .plugins
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        switch self {
        case .version: try await api.version(exchange)
        case .info: try await api.info(exchange)
        case .diskUsage: try await api.diskUsage(exchange)
        case .neighbors: try await api.neighbors(exchange)
        // Managed plugins cannot be installed, and Docker does not list standalone volume plugins here either.
        case .plugins: try Reply.json([String]())
        }
    }
}

extension NodeAPI {
    func version(_ exchange: Exchange) async throws -> Response {
        let facts = await node.facts()
        let architecture = Platform.goName(ofArchitecture: facts.architecture)
        let details = [
            "ApiVersion": Docker.apiVersion.description, "Arch": architecture, "KernelVersion": facts.kernelVersion,
            "MinAPIVersion": Docker.oldestAPIVersion.description, "Os": "linux",
        ]
        var component = Docker.Component()
        component.Name = "Engine"
        component.Version = exchange.shownVersion(of: facts.engineVersion)
        component.Details = details
        var product = Docker.Component()
        product.Name = "Swarm"
        product.Version = facts.engineVersion
        var version = Docker.VersionInfo()
        version.Platform.Name = "Swarm"
        version.Components = [component, product]
        version.Version = component.Version
        version.ApiVersion = Docker.apiVersion.description
        version.MinAPIVersion = Docker.oldestAPIVersion.description
        version.Os = "linux"
        version.Arch = architecture
        version.KernelVersion = facts.kernelVersion
        return try Reply.json(version)
    }

    func info(_ exchange: Exchange) async throws -> Response {
        let facts = await node.facts()
        let states: [ContainerState.Phase] = await containers.phases()
        var info = Docker.Info()
        let (swarm, volumeWarnings) = try await swarmInfo()
        info.Swarm = swarm
        info.ID = facts.engineID
        info.Name = facts.hostname
        info.Containers = states.count
        info.ContainersPaused = states.count { $0 == .paused }
        info.ContainersRunning = states.count { [.running, .restarting].contains($0) }
        info.ContainersStopped = info.Containers - info.ContainersPaused - info.ContainersRunning
        info.Images = try await images.list().count
        info.Driver = "overlay2"
        info.Plugins.Volume = await volumes.drivers()
        info.Plugins.Network = Docker.PluginDescription.networkDrivers
        info.Plugins.Log = Docker.PluginDescription.logDrivers
        info.takeLimits(missing: facts.missingLimits, cgroupVersion: facts.cgroupVersion)
        info.Warnings += await cluster.membership().warnings.map { "WARNING: \($0)" } + volumeWarnings
        info.IPv4Forwarding = true
        info.LoggingDriver = facts.logDriver
        info.CgroupDriver = "cgroupfs"
        info.CgroupVersion = String(facts.cgroupVersion)
        info.SystemTime = cluster.now().rfc3339
        info.KernelVersion = facts.kernelVersion
        info.OperatingSystem = facts.operatingSystem
        info.OSType = "linux"
        info.Architecture = facts.architecture
        info.NCPU = facts.cpus
        info.MemTotal = facts.memoryBytes
        info.DockerRootDir = facts.rootFolder
        info.Labels = facts.labels.map { "\($0.key)=\($0.value)" }.sorted()
        info.ServerVersion = exchange.shownVersion(of: facts.engineVersion)
        info.DefaultRuntime = "container-init"
        info.Runtimes = ["container-init": Docker.Empty()]
        if facts.deviceNames.contains(where: { $0.hasPrefix(DeviceRequest.nvidiaKind + "=") }) {
            info.Runtimes[DeviceRequest.runtimeName] = Docker.Empty()
        }
        if !facts.deviceNames.isEmpty { info.DiscoveredDevices = facts.deviceNames.map(Docker.DeviceInfo.init(ID:)) }
        info.LiveRestoreEnabled = true
        info.InitBinary = "container-init"
        info.SecurityOptions = ["name=seccomp,profile=builtin"]
        if let profile = facts.appArmorProfile {
            info.SecurityOptions.insert("name=apparmor,profile=\(profile)", at: 0)
        }
        info.Warnings += facts.warnings.map { "WARNING: \($0)" }
        info.IndexServerAddress = "https://index.docker.io/v1/"
        let json = try JSONValue(encoding: info).completed(with: ["RegistryConfig": facts.registryConfig])
        return try Reply.json(json.completed(with: Docker.Info.defaults))
    }

    private func swarmInfo() async throws -> (info: Docker.SwarmInfo, volumeWarnings: [String]) {
        let membership = await cluster.membership()
        var info = Docker.SwarmInfo()
        info.NodeID = membership.nodeID?.description ?? ""
        info.NodeAddr = membership.address
        info.LocalNodeState = membership.state.rawValue
        info.ControlAvailable = membership.state == .active && membership.isManager
        info.Error = membership.error
        info.RemoteManagers = await cluster.knownManagers().map { id, address in
            var peer = Docker.Peer()
            peer.NodeID = id.description
            peer.Addr = address
            return peer
        }
        guard info.ControlAvailable else { return (info, []) }
        // A manager without a leader still responds, and reports the error.
        do {
            let tables = try await tablesWithTimeout()
            info.Nodes = tables.nodes.count
            info.Managers = tables.nodes.sorted.count { $0.spec.role == .manager }
            info.Cluster = try tables.cluster.map {
                Docker.Swarm($0, issuer: try cluster.issuer(of: $0), tokens: nil)
            }
            return (info, caller.isAdministrator ? VolumeEntry.warnings(in: tables, now: cluster.now()) : [])
        } catch {
            info.Error = "\(error)"
            return (info, [])
        }
    }
}

extension NodeFacts {
    /// The mirrors as Docker shows them: each ends with a slash, and those of Docker Hub are listed twice.
    fileprivate var registryConfig: JSONValue {
        func urls(_ registry: String) -> JSONValue { .array(mirrors[registry, default: []].map { .string($0 + "/") }) }
        var indexes: [String: JSONValue] = [:]
        for registry in mirrors.keys {
            // Docker's client lists an entry without `Secure` among the insecure registries.
            indexes[registry] = ["Name": .string(registry), "Mirrors": urls(registry), "Secure": true]
        }
        return ["Mirrors": urls("docker.io"), "IndexConfigs": .object(indexes)]
    }
}

extension Exchange {
    /// The server's version for this client: `swarmctl` compares it with this project's releases, others with Docker's.
    fileprivate func shownVersion(of own: String) -> String { isFromSwarmctl ? own : Docker.engineVersion }
}

extension Docker.Info {
    /// - Parameter missing: the unsupported limits, named like the options of `docker run`.
    fileprivate mutating func takeLimits(missing: Set<String>, cgroupVersion: Int) {
        MemoryLimit = !missing.contains("memory")
        SwapLimit = !missing.contains("memory-swap")
        PidsLimit = !missing.contains("pids-limit")
        CPUShares = !missing.contains("cpu-shares")
        CpuCfsPeriod = !missing.contains("cpus")
        CpuCfsQuota = !missing.contains("cpus")
        CPUSet = !missing.contains("cpuset-cpus")
        OomKillDisable = !missing.contains("oom-kill-disable")
        // No warning for `oom-kill-disable` with cgroup v2, which omits that setting by design.
        let expected = cgroupVersion == 2 ? missing.subtracting(["oom-kill-disable"]) : missing
        Warnings = expected.sorted().map { "WARNING: No support for the limit --\($0)" }
    }
}

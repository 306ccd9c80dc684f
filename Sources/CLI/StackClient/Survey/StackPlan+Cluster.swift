import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Adapts a plan to the cluster's deployed services, and refuses what the cluster cannot apply.
extension StackPlan {
    /// - Throws: ``CommandFailure`` for an unsupported log option, unless the service already has it.
    func checkLogDrivers(_ objects: StackObjects) throws {
        let faults = services.compactMap { service -> String? in
            guard let fault = logFaults[service.spec.name] else { return nil }
            let existing = objects.service(named: service.spec.name)
            let stored = existing?.Spec.TaskTemplate?.LogDriver.flatMap(LogDriver.init)
            return stored == service.spec.task.logDriver ? nil : fault.description
        }
        if !faults.isEmpty { throw CommandFailure(faults.joined(separator: "\n")) }
    }

    /// Rejects turning a plain directory volume into a network share or plugin volume, which would hide its data.
    ///
    /// - Throws: ``CommandFailure`` that says where the data is and how to migrate it.
    func checkVolumes(_ objects: StackObjects, _ engine: EngineClient) async throws {
        let moves = volumeMoves.compactMap { move -> (move: VolumeMove, services: [String])? in
            let services = objects.services.filter { $0.Spec.TaskTemplate?.usesFolder(move.volume) == true }
            return services.isEmpty ? nil : (move, services.compactMap(\.Spec.Name).sorted())
        }
        guard !moves.isEmpty else { return }
        let root = try await engine.get(["info"], as: Docker.Info.self).DockerRootDir
        let names = try await engine.nodeNames()
        let tasks = try await engine.get(["tasks"], as: [Docker.Task].self)
        let faults = moves.map { move, services in
            let holders = Set(tasks.filter { $0.Spec.usesFolder(move.volume) }.compactMap(\.NodeID))
            return move.message(
                folder: "\(root)/volumes/\(move.volume)/_data", nodes: holders.map { names[$0] ?? $0 }.sorted(),
                services: services)
        }
        throw CommandFailure(faults.joined(separator: "\n"))
    }

    /// Finds the services whose `userns_mode: auto` may be as old as their tasks.
    mutating func deferUserNamespaces(_ objects: StackObjects, _ engine: EngineClient) async throws {
        let lacking = services.indices.filter { index in
            let spec = services[index].defaults?.stated ?? services[index].spec
            guard spec.task.container.userNamespace == .auto, let present = objects.service(named: spec.name) else {
                return false
            }
            return present.Spec.TaskTemplate?.ContainerSpec?.Labels?[UserNamespace.label] == nil
        }
        if lacking.isEmpty { return }
        let known = try await engine.procedures(ofStack: name).filter(\.appliesUserNamespace).map(\.service)
        for index in lacking { services[index].appliesUserNamespace = known.contains(services[index].spec.name) }
    }

    /// Finds the services whose `pre_start` may be as old as their tasks.
    mutating func deferStartSteps(_ objects: StackObjects, _ engine: EngineClient) async throws {
        let lacking = services.indices.filter { index in
            let present = objects.service(named: services[index].spec.name)?.Spec.TaskTemplate?.ContainerSpec
            return !services[index].spec.task.container.startSteps.isEmpty && present?.PreStart == nil
        }
        let deployed = lacking.filter { objects.service(named: services[$0].spec.name) != nil }
        if deployed.isEmpty { return }
        let known = try await engine.procedures(ofStack: name).filter(\.appliesStartSteps).map(\.service)
        for index in deployed { services[index].appliesStartSteps = known.contains(services[index].spec.name) }
    }

    /// Finds the running services whose requests for devices are as old as their tasks, which have no such device.
    mutating func deferDevices(_ objects: StackObjects, since last: LastDeployment, _ engine: EngineClient) async throws
    {
        let lacking: [Int] = services.indices.filter { index in
            guard services[index].hasOnceIgnoredDevices, let present = objects.service(named: services[index].spec.name)
            else { return false }
            // A service that has gone back from a spec with devices is meant to try again.
            return [present.Spec, present.PreviousSpec].allSatisfy { spec in
                let host: Docker.HostConfig? = spec?.TaskTemplate?.ContainerSpec?.HostConfig
                return host?.DeviceRequests == nil && host?.Runtime == nil
            }
        }
        if lacking.isEmpty { return }
        let before: StackPlan? = try await engine.lastPlan(ofStack: name)
        for index in lacking {
            let spec: ServiceSpec = services[index].spec
            let known: ServiceSpec? = before?.services.first { $0.spec.name == spec.name }?.spec
            let isAsBefore: Bool = known?.task.container.host.deviceRequests == spec.task.container.host.deviceRequests
            // Without kept files, any deployment by an earlier version may have had the request.
            guard before == nil ? last.inputs?.hadOverride == nil : isAsBefore else { continue }
            services[index].deferDevices()
            let text: String =
                "service \(spec.name) runs without the GPU or CDI device that its files ask for, and gets it with the "
                + "next change that replaces its tasks, such as a new variable"
            engine.output.warning(text)
        }
    }

    /// See ``StackObjects/idleProfiles``.
    func idleProfiles(_ engine: EngineClient) async throws -> Set<String> {
        let profiles = Set(services.map(\.spec.task.container.host.appArmorProfile)).subtracting([""])
        guard !profiles.isEmpty else { return [] }
        let protections = try await engine.get(["swarm"], as: Docker.Swarm.self).Spec.shownProtections
        return protections.usesAppArmor ? [] : [HostSettings.noAppArmorProfile]
    }
}

extension Docker.TaskSpec {
    /// Whether its containers mount this volume as a plain directory of the node.
    fileprivate func usesFolder(_ volume: String) -> Bool {
        (ContainerSpec?.Mounts ?? []).contains { mount in
            let driver = mount.VolumeOptions?.DriverConfig
            return mount.mountType == "volume" && mount.Source == volume
                && VolumeDefinition(driver: driver?.Name ?? "", options: driver?.Options ?? [:]).isFolder
        }
    }
}

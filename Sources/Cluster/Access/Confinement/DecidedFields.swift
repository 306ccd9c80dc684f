import ClusterModel
import Primitives

/// A part of a spec, with the list of its fields that ``Confinement`` has a decision for. A deployer must leave all
/// others at their defaults, so a new field is refused until it is added here.
protocol DecidedFields: Equatable {
    static var unset: Self { get }
    /// Copies the decided fields.
    static func copy(_ from: Self, to: inout Self)
}

extension DecidedFields {
    var hasOnlyDecidedFields: Bool {
        var known = Self.unset
        Self.copy(self, to: &known)
        return known == self
    }
}

extension DecidedFields where Self: StructMessage {
    static var unset: Self { blank }
}

extension ServiceSpec: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.update, to.rollback, to.endpointMode) = (from.update, from.rollback, from.endpointMode)
        // Checked.
        (to.name, to.labels, to.sharedTask) = (from.name, from.labels, from.sharedTask)
        (to.mode, to.ports) = (from.mode, from.ports)
    }
}

extension TaskSpec: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.restart, to.forceUpdate, to.httpPorts) = (from.restart, from.forceUpdate, from.httpPorts)
        // Set by the API.
        (to.namesSlotsAfterNodes, to.isConfined) = (from.namesSlotsAfterNodes, from.isConfined)
        // Checked.
        (to.container, to.limits, to.reservations) = (from.container, from.limits, from.reservations)
        (to.placement, to.networks, to.logDriver) = (from.placement, from.networks, from.logDriver)
    }
}

extension ContainerSpec: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: they have no effect outside of the container.
        (to.command, to.arguments, to.environment) = (from.command, from.arguments, from.environment)
        (to.workingDirectory, to.user, to.groups) = (from.workingDirectory, from.user, from.groups)
        (to.capabilitiesDropped, to.noNewPrivileges) = (from.capabilitiesDropped, from.noNewPrivileges)
        (to.initProcess, to.terminal, to.openStdin) = (from.initProcess, from.terminal, from.openStdin)
        (to.readOnly, to.stopSignal, to.stopGracePeriod) = (from.readOnly, from.stopSignal, from.stopGracePeriod)
        (to.healthcheck, to.readiness, to.registryAuth) = (from.healthcheck, from.readiness, from.registryAuth)
        (to.hosts, to.dns) = (from.hosts, from.dns)
        // Checked.
        (to.image, to.labels, to.hostname) = (from.image, from.labels, from.hostname)
        (to.capabilitiesAdded, to.sysctls, to.ulimits) = (from.capabilitiesAdded, from.sysctls, from.ulimits)
        (to.mounts, to.secrets, to.configs) = (from.mounts, from.secrets, from.configs)
        (to.oomScoreAdjustment, to.host) = (from.oomScoreAdjustment, from.host)
        (to.startSteps, to.startHooks, to.stopHooks) = (from.startSteps, from.startHooks, from.stopHooks)
    }
}

extension HostSettings: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: they only limit the container.
        (to.sharedMemoryBytes, to.swappiness) = (from.sharedMemoryBytes, from.swappiness)
        (to.cpuQuota, to.cpuPeriod) = (from.cpuQuota, from.cpuPeriod)
        (to.cpus, to.memoryNodes) = (from.cpus, from.memoryNodes)
        // Checked.
        (to.isPrivileged, to.devices, to.devicePermissions) = (from.isPrivileged, from.devices, from.devicePermissions)
        to.deviceRequests = from.deviceRequests
        (to.sharesProcesses, to.sharesHostname) = (from.sharesProcesses, from.sharesHostname)
        (to.interProcess, to.systemCalls) = (from.interProcess, from.systemCalls)
        (to.maskedPaths, to.readOnlyPaths) = (from.maskedPaths, from.readOnlyPaths)
        (to.appArmorProfile, to.cgroupParent) = (from.appArmorProfile, from.cgroupParent)
        (to.cpuShares, to.blockWeight, to.blockLimits) = (from.cpuShares, from.blockWeight, from.blockLimits)
        (to.realtimeRuntime, to.realtimePeriod) = (from.realtimeRuntime, from.realtimePeriod)
        to.survivesOutOfMemory = from.survivesOutOfMemory
    }
}

extension ContainerHook: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.command, to.environment) = (from.command, from.environment)
        (to.user, to.workingDirectory) = (from.user, from.workingDirectory)
        // Checked.
        (to.isPrivileged, to.image) = (from.isPrivileged, from.image)
    }
}

extension Mount: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: the node resolves both within the container's root and the source.
        (to.target, to.subpath) = (from.target, from.subpath)
        // Checked.
        (to.source, to.readOnly, to.recursion) = (from.source, from.readOnly, from.recursion)
    }
}

extension VolumeDefinition: DecidedFields {
    static var unset: Self { VolumeDefinition() }

    static func copy(_ from: Self, to: inout Self) {
        (to.driver, to.options, to.labels) = (from.driver, from.options, from.labels)
    }
}

extension FileReference: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.target, to.uid, to.gid, to.mode) = (from.target, from.uid, from.gid, from.mode)
        // Checked.
        (to.id, to.name) = (from.id, from.name)
    }
}

extension Readiness: DecidedFields {
    /// Free: a probe reaches only its own container.
    static func copy(_ from: Self, to: inout Self) {
        (to.probe, to.interval, to.timeout) = (from.probe, from.interval, from.timeout)
        (to.retries, to.startPeriod) = (from.retries, from.startPeriod)
    }
}

extension ResourceLimits: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.nanoCPUs, to.pids) = (from.nanoCPUs, from.pids)
        // Checked.
        (to.memoryBytes, to.swapBytes) = (from.memoryBytes, from.swapBytes)
    }
}

extension Resources: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: a reservation of memory is at most its limit.
        (to.nanoCPUs, to.memoryBytes) = (from.nanoCPUs, from.memoryBytes)
        // Checked.
        to.generic = from.generic
    }
}

extension Placement: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.spread, to.maxReplicasPerNode, to.platforms) = (from.spread, from.maxReplicasPerNode, from.platforms)
        // Set by the API.
        to.avoidsManagers = from.avoidsManagers
        // Checked.
        to.constraints = from.constraints
    }
}

extension NetworkAttachmentSpec: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: the cluster gives an address to one service only.
        to.address = from.address
        // Checked.
        (to.network, to.aliases) = (from.network, from.aliases)
    }
}

extension LogDriver: DecidedFields {
    /// The decision about the driver holds for its options.
    static func copy(_ from: Self, to: inout Self) { (to.name, to.options) = (from.name, from.options) }
}

extension PortConfig: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free.
        (to.name, to.targetPort, to.mode, to.hostAddress) = (from.name, from.targetPort, from.mode, from.hostAddress)
        // Checked.
        (to.protocol, to.publishedPort) = (from.protocol, from.publishedPort)
    }
}

extension NetworkSpec: DecidedFields {
    static func copy(_ from: Self, to: inout Self) {
        // Free: only administrators run plain containers, which could attach.
        (to.range, to.gateway, to.reserved) = (from.range, from.gateway, from.reserved)
        (to.isInternal, to.isAttachable) = (from.isInternal, from.isAttachable)
        // Checked.
        (to.name, to.labels, to.subnet) = (from.name, from.labels, from.subnet)
        (to.isIngress, to.driverOptions) = (from.isIngress, from.driverOptions)
    }
}

public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives
import SettingParsers

/// All validation of service specs. Messages match Docker's where it has one.
public enum ServiceValidation {
    /// Checks a spec by itself and against what is in the cluster.
    ///
    /// - Parameter existing: the service that the spec is for, nil for a new one.
    /// - Throws: `invalidArgument`; `unimplemented` for a change that no service can make.
    public static func validate(
        _ spec: ServiceSpec, existing: Service? = nil, in tables: ClusterTables
    ) throws(Failure) {
        try validateAlone(spec)
        try checkSchedule(spec, existing)
        if let existing { try checkChange(of: existing, to: spec) }
        try checkNames(spec.task.container, existing?.spec.task.container)
        try checkKernelNames(spec.task.container, existing?.spec.task.container)
        try checkPlaceholders(spec, existing?.spec.task.container)
        try checkLogDriver(spec.task.logDriver, existing)
        try checkHealth(spec.task.container.healthcheck, existing)
        try checkVolumes(spec, existing)
        try checkAffinity(spec, existing?.spec, tables)
        try checkRebalance(spec, existing?.spec)
        try checkDisconnect(spec, existing?.spec)
        try checkVolumePolicies(spec, existing?.spec, tables)
        try checkHomes(spec, existing?.spec, tables)
        try checkDevices(spec, existing?.spec, tables)
        try checkMemberGroup(spec, existing?.spec)
        try checkNames(spec, existing?.spec)
        try checkAutoscaling(spec, existing?.spec, tables)
        try checkStartLabels(spec)
        try checkContainerLabels(spec, existing?.spec)
        try checkSidecars(spec, tables)
        try checkGuards(spec, existing?.spec, tables)
        try checkPorts(spec, existing, tables)
        try checkRoutes(spec, existing, tables)
        try checkTrafficRules(spec, existing)
        try checkClientAddress(spec, existing?.spec)
        try checkReferences(spec, tables)
        try checkNetworks(spec, existing, tables)
    }

    /// The checks that need no cluster state. They run before the image is resolved at a registry.
    public static func validateAlone(_ spec: ServiceSpec) throws(Failure) {
        try checkName(spec.name)
        try checkMode(spec)
        try checkContainer(spec.task.container)
        try checkSize(spec)
        try checkResources(spec.task)
        try checkRestart(spec.task.restart)
        try checkUpdate(spec.update, "update")
        try checkUpdate(spec.rollback, "rollback")
        try checkPlacement(spec.task.placement)
    }

    static func refuse(_ text: String) -> Failure { Failure(.invalidArgument, text) }

    /// RFC 1123 section 2.1: letters, digits and hyphens, neither first nor last a hyphen. Docker admits `_` too.
    private static func checkName(_ name: String) throws(Failure) {
        if name.isEmpty { throw refuse("meta: name must be provided") }
        let isValid = name.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "_"):
                true
            default: false
            }
        }
        func isEdge(_ byte: UInt8?) -> Bool { byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_") }
        guard isValid, !isEdge(name.utf8.first), !isEdge(name.utf8.last) else {
            throw refuse("name must be valid as a DNS name component")
        }
        if name.utf8.count > ModelLimits.serviceNameCharacters {
            throw refuse("name must be \(ModelLimits.serviceNameCharacters) characters or fewer")
        }
    }

    private static func checkMode(_ spec: ServiceSpec) throws(Failure) {
        let limit = OrchestrationLimits.replicasPerService
        switch spec.mode {
        case .replicated(let replicas), .replicatedJob(let replicas, _):
            if replicas > limit {
                throw refuse("service \"\(spec.name)\": \(replicas) replicas are above the limit of \(limit)")
            }
        case .global, .globalJob: break
        }
        if case .replicatedJob(let completions, 0) = spec.mode, completions > 0 {
            throw refuse("service \"\(spec.name)\": a job of which no task may run at a time is never done")
        }
    }

    /// Unchanged labels are accepted, since versions without jobs stored them unchecked.
    private static func checkSchedule(_ spec: ServiceSpec, _ existing: Service?) throws(Failure) {
        func own(_ labels: [String: String]) -> [String: String] {
            labels.filter { JobSchedule.isLabel($0.key) }
        }
        let labels = own(spec.labels)
        if labels.isEmpty || labels == own(existing?.spec.labels ?? [:]) { return }
        guard spec.mode.isJob else {
            throw refuse(
                "service \"\(spec.name)\" has the label \(labels.keys.min() ?? ""), which is for jobs, and the mode "
                    + "\(spec.mode.kind.rawValue): make it with the mode \(ServiceMode.Kind.replicatedJob.rawValue) or "
                    + ServiceMode.Kind.globalJob.rawValue)
        }
        let kept = try JobSchedule(labels: spec.labels)?.history ?? 0
        if kept > OrchestrationLimits.runsKept {
            throw refuse(
                "the label \(JobSchedule.Label.history.rawValue): \(kept) runs are above the limit of \(OrchestrationLimits.runsKept)"
            )
        }
    }

    /// Without this check, an oversized spec would be stored, but its tasks never created or the service never updated.
    private static func checkSize(_ spec: ServiceSpec) throws(Failure) {
        let bytes = spec.task.estimatedBytes
        let limit = OrchestrationLimits.taskSpecBytes
        if bytes > limit {
            throw refuse(
                "service \"\(spec.name)\": its tasks' spec takes about \(bytes) bytes, the limit is \(limit): "
                    + "use configs for large data")
        }
        let (all, most) = (spec.estimatedBytes, OrchestrationLimits.serviceSpecBytes)
        if all > most {
            throw refuse(
                "service \"\(spec.name)\": its spec takes about \(all) bytes, \(all - bytes) of them beside its tasks', as in labels; the limit "
                    + "is \(most), since an update writes it several times at once")
        }
    }

    /// - Throws: ``Failure`` with code `unimplemented` for what cannot be changed.
    public static func checkChange(of service: Service, to spec: ServiceSpec) throws(Failure) {
        if spec.name != service.spec.name {
            throw Failure(.unimplemented, "renaming services is not supported")
        }
        if service.isCommand {
            throw Failure(.invalidArgument, "\(spec.name) is the job of a command: it can only be removed")
        }
        if spec.mode.kind != service.spec.mode.kind {
            throw Failure(.unimplemented, "service mode change is not allowed")
        }
    }

    private static func checkContainer(_ container: ContainerSpec) throws(Failure) {
        if container.image.isEmpty { throw refuse("ContainerSpec: image reference must be provided") }
        if container.stopGracePeriod < .zero { throw refuse("ContainerSpec: stop-grace-period cannot be negative") }
        var targets: Set<String> = []
        for mount in container.mounts {
            guard mount.target.hasPrefix("/") else {
                throw refuse("ContainerSpec: mount target must be an absolute path: \(mount.target)")
            }
            guard targets.insert(normalized(mount.target)).inserted else {
                throw refuse("ContainerSpec: duplicate mount point: \(mount.target)")
            }
        }
        for name in container.sysctls.keys.sorted() {
            // Dots in the name become slashes under /proc/sys, and slashes become dots (sysctl(8)).
            let parts = name.split(separator: ".", omittingEmptySubsequences: false)
            if parts.contains(where: { ["", "/", "//"].contains($0) }) {
                throw refuse("ContainerSpec: \"\(name)\" is not the name of a kernel parameter")
            }
        }
        try checkTargets(container.secrets, "secret")
        try checkTargets(container.configs, "config")
    }

    /// Checks the DNS settings and /etc/hosts lines. Unchanged values are accepted, since older versions stored them
    /// unchecked.
    private static func checkNames(_ container: ContainerSpec, _ existing: ContainerSpec?) throws(Failure) {
        if container.dns != existing?.dns, let fault = container.dns.fault { throw refuse("ContainerSpec: \(fault)") }
        let lines = container.hosts.filter { $0.contains(where: \.isNewline) }
        if let line = lines.first, container.hosts != existing?.hosts {
            throw refuse("ContainerSpec: the host \(line.debugDescription) must not contain a line break")
        }
    }

    /// An unchanged driver is accepted, since older versions stored it unchecked.
    private static func checkLogDriver(_ driver: LogDriver?, _ existing: Service?) throws(Failure) {
        guard let fault = driver?.fault, driver != existing?.spec.task.logDriver else { return }
        throw refuse("TaskTemplate.LogDriver: \(fault.text)")
    }

    /// The checks of the present and the previous spec are accepted, since older versions stored them unchecked.
    private static func checkHealth(_ check: Healthcheck?, _ existing: Service?) throws(Failure) {
        guard let fault = check?.fault, check != existing?.spec.task.container.healthcheck,
            check != existing?.previousSpec?.task.container.healthcheck
        else { return }
        throw refuse("ContainerSpec: \(fault)")
    }

    /// Rejects turning a local volume into a share or plugin volume of the same name, which would hide its data.
    /// Versions without volume drivers created a local directory even if the spec named a driver.
    private static func checkVolumes(_ spec: ServiceSpec, _ existing: Service?) throws(Failure) {
        let former = existing?.spec.task.container.mounts ?? []
        for case .volume(let name, _, let definition) in spec.task.container.mounts.map(\.source)
        where !name.isEmpty && !definition.isFolder {
            let wasFolder = former.contains { mount in
                if case .volume(name, _, let before) = mount.source { before.isFolder } else { false }
            }
            guard wasFolder else { continue }
            throw Failure(
                .failedPrecondition,
                "the volume \(name) is a folder of each node until now (volumes/\(name)/_data below the daemon's state), and stays what "
                    + "it is. To take its data along: remove the service \(spec.name), copy the data to where it is to be, run "
                    + "\(Remedy.removeVolume(name)) on the nodes that have it, and make the service again. \(Remedy.deployStack) "
                    + "prints the commands for a stack")
        }
    }

    private static func checkTargets<ID>(_ references: [FileReference<ID>], _ kind: String) throws(Failure) {
        var names: [String: String] = [:]
        for reference in references {
            if reference.target.isEmpty { throw refuse("\(kind) reference '\(reference.name)' has no target") }
            if let other = names.updateValue(reference.name, forKey: normalized(reference.target)) {
                throw refuse(
                    "\(kind) references '\(other)' and '\(reference.name)' have a conflicting target: "
                        + "'\(reference.target)'")
            }
        }
    }

    /// The path without `.` components and doubled or trailing slashes.
    private static func normalized(_ path: String) -> String {
        (path.hasPrefix("/") ? "/" : "") + path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }

    private static func checkResources(_ task: TaskSpec) throws(Failure) {
        for memory in [task.limits.memoryBytes, task.reservations.memoryBytes]
        where memory != 0 && memory < OrchestrationLimits.memoryMinimumBytes {
            throw refuse("invalid memory value \(memory): Must be at least 4MiB")
        }
        for cpu in [task.limits.nanoCPUs, task.reservations.nanoCPUs]
        where cpu != 0 && cpu < OrchestrationLimits.cpuMinimumNanoCPUs {
            throw refuse("invalid cpu value \(Double(cpu) / 1e9): Must be at least 0.001")
        }
        for resource in task.reservations.generic {
            if let fault = resource.fault { throw refuse("TaskTemplate.Resources.Reservations: \(fault)") }
            if case .named = resource.amount {
                throw refuse(
                    "invalid argument for resource \(resource.kind): say how many; each task is told the names of those that it has"
                )
            }
        }
        if task.limits.pids < -1 { throw refuse("invalid pids limit \(task.limits.pids): Must not be negative") }
        let pairs = [
            ("memory", task.reservations.memoryBytes, task.limits.memoryBytes),
            ("cpu", task.reservations.nanoCPUs, task.limits.nanoCPUs),
        ]
        for (what, reserved, limit) in pairs where limit > 0 && reserved > limit {
            throw refuse("\(what) reservation \(reserved) is above the \(what) limit \(limit)")
        }
    }

    private static func checkRestart(_ policy: RestartPolicy) throws(Failure) {
        if policy.delay < .zero { throw refuse("TaskSpec: restart-delay cannot be negative") }
        if policy.window < .zero { throw refuse("TaskSpec: restart-window cannot be negative") }
    }

    private static func checkUpdate(_ config: UpdateConfig, _ kind: String) throws(Failure) {
        if config.delay < .zero { throw refuse("TaskSpec: \(kind)-delay cannot be negative") }
        if config.monitor < .zero { throw refuse("TaskSpec: \(kind)-monitor cannot be negative") }
        guard config.maxFailureRatio >= 0, config.maxFailureRatio <= 1 else {
            throw refuse("TaskSpec: \(kind)-maxfailureratio cannot be less than 0 or bigger than 1")
        }
        if kind == "rollback", config.failureAction == .rollback {
            throw refuse("TaskSpec: rollback-failure-action cannot be rollback: use pause or continue")
        }
    }

    private static func checkPlacement(_ placement: Placement) throws(Failure) {
        let properties = ["node.id", "node.hostname", "node.role"]
        for preference in placement.spread where !properties.contains(preference) {
            guard preference.hasPrefix("node.labels.") || preference.hasPrefix("engine.labels.") else {
                throw refuse(
                    "placement preference \"\(preference)\" is none of node.labels.NAME, engine.labels.NAME, "
                        + properties.joined(separator: ", "))
            }
        }
    }

    private static func checkPorts(
        _ spec: ServiceSpec, _ existing: Service?, _ tables: ClusterTables
    ) throws(Failure) {
        if spec.ports.isEmpty { return }
        let numbers: Set<UInt16> = Set(spec.ports.map(\.publishedPort))
        let holders: [Service] = tables.services.filter { other in
            other.claimedPorts.contains { numbers.contains($0.publishedPort) }
        }
        let book = PublishedPorts.Book(holders.map(\.withClaimedPorts))
        for (index, port) in spec.ports.enumerated() {
            if port.targetPort == 0 { throw refuse("EndpointSpec: target port must be provided") }
            try checkAddress(port, existing)
            if port.publishedPort == 0 { continue }
            for other in spec.ports[..<index]
            where other.publishedPort == port.publishedPort && other.protocol == port.protocol {
                let isOnOtherAddress =
                    port.mode == .host && other.mode == .host
                    && !(port.binding ?? .everywhere).overlaps(other.binding ?? .everywhere)
                if !isOnOtherAddress {
                    throw refuse("EndpointSpec: duplicate published ports provided: \(port.publishedPort)")
                }
            }
            if let conflict = book.conflict(of: port, for: existing?.id) { throw refuse(conflict) }
        }
        let needsIngress = spec.ports.contains { $0.mode == .ingress }
        if needsIngress, tables.ingressNetwork == nil {
            throw refuse(
                "service \"\(spec.name)\" publishes ports, but there is no ingress network: create one or publish in "
                    + "host mode")
        }
    }

    /// Rejects a host address that nodes cannot parse: they would not publish the port. An unchanged port is accepted.
    private static func checkAddress(_ port: PortConfig, _ existing: Service?) throws(Failure) {
        if port.binding != nil || existing?.spec.ports.contains(port) == true { return }
        throw refuse(
            "EndpointSpec: port \(port.targetPort) cannot be published on \"\(port.hostAddress ?? "")\": give an IP address of "
                + "the nodes, or none for all of them")
    }

    /// Unchanged labels are accepted, since older versions stored them unchecked.
    private static func checkClientAddress(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        let (label, keep) = (ClientAddress.label, ClientAddress.keep)
        if let value = spec.labels[label], value != keep, value != former?.labels[label] {
            throw refuse("the label \(label) is \"\(value)\": it may be \"\(keep)\", or left out")
        }
        if spec.task.container.labels[label] != nil, former?.task.container.labels[label] == nil {
            throw refuse(
                "the label \(label) has no effect on a container: give it to the service, by --label or deploy.labels")
        }
    }

    private static func checkReferences(_ spec: ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        let secrets = spec.task.container.secrets.filter { tables.secrets[$0.id] == nil }.map(\.name)
        if !secrets.isEmpty { throw refuse("secret\(plural(secrets)) not found: \(secrets.joined(separator: ", "))") }
        let configs = spec.task.container.configs.filter { tables.configs[$0.id] == nil }.map(\.name)
        if !configs.isEmpty { throw refuse("config\(plural(configs)) not found: \(configs.joined(separator: ", "))") }
    }

    private static func plural(_ names: [String]) -> String { names.count == 1 ? "" : "s" }
}

extension Service {
    /// The service with its requested port numbers, which are reserved even before they are allocated.
    fileprivate var withClaimedPorts: Service {
        var copy = self
        copy.ports = claimedPorts
        return copy
    }
}

extension ServiceValidation {
    /// Rejects names that every node would reject. Names already in the spec are accepted, since older versions left
    /// this check to the nodes.
    private static func checkKernelNames(_ container: ContainerSpec, _ existing: ContainerSpec?) throws(Failure) {
        let capabilities = Set((existing?.capabilitiesAdded ?? []) + (existing?.capabilitiesDropped ?? []))
        for name in container.capabilitiesAdded + container.capabilitiesDropped where !capabilities.contains(name) {
            if let fault = KernelNames.fault(ofCapability: name) { throw refuse("ContainerSpec: \(fault)") }
        }
        let limits = Set((existing?.ulimits ?? []).map(\.name))
        for limit in container.ulimits where !limits.contains(limit.name) {
            if let fault = KernelNames.fault(ofResourceLimit: limit.name) { throw refuse("ContainerSpec: \(fault)") }
        }
    }
}

extension ServiceValidation {
    /// Rejects invalid templates, as Docker does. Those already in the spec are accepted, since older versions passed
    /// them to the program as is.
    private static func checkPlaceholders(_ spec: ServiceSpec, _ existing: ContainerSpec?) throws(Failure) {
        let templates = spec.task.container.templates
        if templates.isEmpty { return }
        let known = Set(existing?.templates ?? [])
        for text in templates where !known.contains(text) {
            if let fault = ContainerSpec.fault(inTemplate: text) { throw refuse("ContainerSpec: \(fault)") }
        }
        // A template may expand a long label many times.
        let (bytes, limit) = (spec.task.estimatedBytes + spec.bytesOfLabelsInTask, OrchestrationLimits.taskSpecBytes)
        if bytes > limit {
            throw refuse(
                "service \"\(spec.name)\": its tasks' spec takes about \(bytes) bytes with the labels that its texts ask for, the "
                    + "limit is \(limit): use configs for large data")
        }
    }
}

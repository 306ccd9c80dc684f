import ClusterModel
import ClusterState
import Primitives

extension Confinement {
    /// Docker's default set.
    static let defaultCapabilities: Set<String> = [
        "CHOWN", "DAC_OVERRIDE", "FSETID", "FOWNER", "MKNOD", "NET_RAW", "SETGID", "SETUID", "SETFCAP", "SETPCAP",
        "NET_BIND_SERVICE", "SYS_CHROOT", "KILL", "AUDIT_WRITE",
    ]
    /// Prefixes of the kernel parameters that belong to a container's network and IPC namespaces.
    private static let namespacedParameters = ["net.", "kernel.msg", "kernel.sem", "kernel.shm", "fs.mqueue."]
    private static let schedulingLimits = ["nice", "rtprio"]
    private static let defaultCPUShares: Int64 = 1024
    private static let defaultBlockWeight: UInt64 = 500

    /// Checks everything that the container's processes can reach.
    func checkAccess(of spec: ServiceSpec, _ findings: inout Findings) {
        let container = spec.task.container
        findings.check(spec.task)
        findings.check(container)
        findings.check(container.readiness)
        let hooks = container.startSteps + container.startHooks + container.stopHooks
        findings.check(all: hooks)
        findings.check(all: container.secrets)
        findings.check(all: container.configs)
        if container.hasHostSettings { checkHost(container.host, &findings) }
        if checksDemands { Demands([policy]).check(spec.task, &findings) }
        checkMounts(of: spec, &findings)
        checkNetworks(of: spec.task, &findings)
        checkFiles(of: container, &findings)
        for name in container.capabilitiesAdded.map(Allowance.capability)
        where !Self.defaultCapabilities.contains(name) && !policy.allows(.capability, "ALL") {
            findings.need(.capability, name, "it adds the capability \(name)")
        }
        for name in container.sysctls.keys.sorted() {
            findings.need(
                .sysctls, if: !Self.namespacedParameters.contains(where: name.hasPrefix),
                "the kernel parameter \(name) is the whole machine's")
        }
        findings.need(.privileged, if: hooks.contains(where: \.isPrivileged), "it has a privileged hook")
        for resource in spec.task.reservations.generic {
            findings.need(.device, resource.kind, "it reserves the resource \(resource.kind), which may be a device")
        }
    }

    private func checkHost(_ host: HostSettings, _ findings: inout Findings) {
        findings.check(host)
        findings.need(.privileged, if: host.isPrivileged, "it is privileged")
        findings.need(.pid, if: host.sharesProcesses, "it sees the node's processes")
        findings.need(.uts, if: host.sharesHostname, "it shares the node's host name")
        findings.need(.ipc, if: ![.own, .none].contains(host.interProcess), "it shares the node's IPC namespace")
        findings.need(.deviceRules, if: !host.devicePermissions.isEmpty, "it has rules for devices")
        findings.need(.cgroupParent, if: !host.cgroupParent.isEmpty, "it chooses its cgroup")
        findings.need(.securityOptions, if: host.systemCalls != .usual, "it changes the seccomp profile")
        findings.need(
            .securityOptions, if: !["", "docker-default"].contains(host.appArmorProfile),
            "it changes the AppArmor profile")
        findings.need(
            .securityOptions, if: host.maskedPaths != nil || host.readOnlyPaths != nil,
            "it changes the protected paths of /proc and /sys")
        for device in host.devices {
            // A pattern such as /dev/dri/* must not match a path that leaves the folder.
            guard !device.path.hasPrefix("/") || HostPath(device.path) != nil else {
                findings.refuse("the device \(device.path) has .. in its path")
                continue
            }
            findings.need(.device, device.path, "it uses the device \(device.path)")
        }
        for name in Set(host.deviceRequests.flatMap(possibleNames(of:))).sorted() {
            findings.need(.device, name, "it uses the device \(name)")
        }
    }

    /// The devices that a request could get: a request for any GPU gets another kind on some nodes.
    private func possibleNames(of request: DeviceRequest) -> [String] {
        let offers: [[String]] = tables.nodes.sorted.compactMap(\.description?.deviceNames).filter { !$0.isEmpty }
        return (offers.isEmpty ? [[]] : offers).flatMap { offered in
            DeviceRequest(kind: request.kind(among: offered), choice: request.choice).names(among: [])
        }
    }

    /// Checks the settings that put the container before its neighbors.
    func checkPriorities(of container: ContainerSpec, _ findings: inout Findings) {
        let host = container.host
        for limit in container.ulimits {
            findings.need(
                .ulimits, if: Self.schedulingLimits.contains(limit.name.lowercased()),
                "the limit \(limit.name) lets it raise its priority")
        }
        findings.need(
            .outOfMemory, if: container.oomScoreAdjustment < 0 || host.survivesOutOfMemory,
            "other containers would be killed in its place when memory runs out")
        let blockWeights = host.blockLimits.filter { $0.kind == .weight }.map(\.value) + [UInt64(host.blockWeight)]
        findings.need(
            .priority,
            if: host.cpuShares > Self.defaultCPUShares || host.realtimeRuntime != 0 || host.realtimePeriod != 0
                || blockWeights.contains { $0 > Self.defaultBlockWeight },
            "it asks for more than an equal share of processors or disks")
    }

    /// Checks the id and the name of each reference: a rollback replaces a removed object by the one with that name.
    private func checkFiles(of container: ContainerSpec, _ findings: inout Findings) {
        for reference in container.secrets {
            if let found = tables.secrets[reference.id] { checkSecret(found.name, labels: found.labels, &findings) }
            checkSecret(reference.name, labels: tables.secret(named: reference.name)?.labels, &findings)
        }
        for reference in container.configs {
            if let found = tables.configs[reference.id] { checkConfig(found.name, labels: found.labels, &findings) }
            checkConfig(reference.name, labels: tables.config(named: reference.name)?.labels, &findings)
        }
    }

    func checkSecret(_ name: String, labels: [String: String]?, _ findings: inout Findings) {
        if !owns(name, labels: labels) { findings.need(.secret, name, "the secret \(name) is not the stack's") }
    }

    private func checkConfig(_ name: String, labels: [String: String]?, _ findings: inout Findings) {
        if !owns(name, labels: labels) { findings.need(.config, name, "the config \(name) is not the stack's") }
    }
}

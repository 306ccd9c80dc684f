import ClusterModel
import ContainerRuntime
import LaunchProtocol
import LinuxSystem
import Primitives
import SettingParsers

extension ContainerConfiguration {
    /// Applies the host settings, except for resource limits and the seccomp profile.
    ///
    /// - Throws: ``Failure`` naming a resource that this node lacks.
    mutating func apply(_ host: HostSettings) throws(Failure) {
        if host.sharesProcesses { namespaces.process = .host }
        if host.sharesHostname { namespaces.hostname = .host }
        if host.interProcess == .host { namespaces.interProcess = .host }
        if host.sharedMemoryBytes > 0 { sharedMemoryBytes = UInt64(host.sharedMemoryBytes) }
        if host.interProcess == .none { sharedMemoryBytes = 0 }
        for device in host.devices {
            let (devices, rules) = try HostDevices.found(device)
            self.devices += devices
            deviceRules += rules
        }
        for permission in host.devicePermissions { deviceRules += HostDevices.rules(permission) }
        if host.isPrivileged { applyPrivileges() }
        if let paths = host.maskedPaths { maskedPaths = paths }
        if let paths = host.readOnlyPaths { readOnlyPaths = paths }
        guard !host.cgroupParent.isEmpty else { return }
        guard let parent = CgroupParent(host.cgroupParent) else {
            throw Failure(
                .invalidArgument,
                "\"\(host.cgroupParent)\" cannot be the parent of a container's cgroup: use one such as /batch")
        }
        cgroupParent = parent.path
    }

    private mutating func applyPrivileges() {
        capabilities = .all
        // Append after the requested devices, which may have other names in the container.
        devices += HostDevices.all()
        deviceRules = [DeviceRule(.character, nil, nil, .all), DeviceRule(.block, nil, nil, .all)]
        maskedPaths = []
        readOnlyPaths = []
        hasWritableSystem = true
    }
}

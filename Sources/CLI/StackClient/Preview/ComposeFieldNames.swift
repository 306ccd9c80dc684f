import Compose
import DockerSchema
import SwarmClient

/// The compose names and value syntax of a service spec's fields, except for those of ``ContainerSettings``.
enum ComposeFieldNames {
    private static let container = [
        "Args": "command", "CapabilityAdd": "cap_add", "CapabilityDrop": "cap_drop", "Command": "entrypoint",
        "Healthcheck.Interval": "healthcheck.interval", "Healthcheck.Retries": "healthcheck.retries",
        "Healthcheck.StartInterval": "healthcheck.start_interval",
        "Healthcheck.StartPeriod": "healthcheck.start_period", "Healthcheck.Test": "healthcheck.test",
        "Healthcheck.Timeout": "healthcheck.timeout", "Hosts": "extra_hosts", "Image": "image", "Labels": "labels",
        "StopGracePeriod": "stop_grace_period", "Sysctls": "sysctls", "PreStart": "pre_start",
        "PostStart": "post_start", "PreStop": "pre_stop",
    ]
    private static let host = [
        "BlkioDeviceReadBps": "blkio_config.device_read_bps", "BlkioDeviceReadIOps": "blkio_config.device_read_iops",
        "BlkioDeviceWriteBps": "blkio_config.device_write_bps",
        "BlkioDeviceWriteIOps": "blkio_config.device_write_iops",
        "BlkioWeight": "blkio_config.weight", "BlkioWeightDevice": "blkio_config.weight_device",
        "CgroupParent": "cgroup_parent", "CpuPeriod": "cpu_period", "CpuQuota": "cpu_quota",
        "CpuRealtimePeriod": "cpu_rt_period", "CpuRealtimeRuntime": "cpu_rt_runtime", "CpuShares": "cpu_shares",
        "CpusetCpus": "cpuset", "DeviceCgroupRules": "device_cgroup_rules",
        "DeviceRequests": "deploy.resources.reservations.devices", "Runtime": "runtime",
        "Devices": "devices", "IpcMode": "ipc", "OomKillDisable": "oom_kill_disable", "PidMode": "pid",
        "Privileged": "privileged", "ShmSize": "shm_size", "UTSMode": "uts",
    ]
    private static let task = [
        "LogDriver.Name": "logging.driver", "LogDriver.Options": "logging.options",
        "Placement.Constraints": "deploy.placement.constraints",
        "Placement.MaxReplicas": "deploy.placement.max_replicas_per_node",
        "Placement.Preferences": "deploy.placement.preferences",
        "Resources.Limits.MemoryBytes": "deploy.resources.limits.memory",
        "Resources.Limits.NanoCPUs": "deploy.resources.limits.cpus",
        "Resources.Limits.Pids": "deploy.resources.limits.pids", "Resources.MemorySwappiness": "mem_swappiness",
        "Resources.Reservations.GenericResources": "deploy.resources.reservations.generic_resources",
        "Resources.Reservations.MemoryBytes": "deploy.resources.reservations.memory",
        "Resources.Reservations.NanoCPUs": "deploy.resources.reservations.cpus",
        "RestartPolicy.Condition": "deploy.restart_policy.condition",
        "RestartPolicy.Delay": "deploy.restart_policy.delay",
        "RestartPolicy.MaxAttempts": "deploy.restart_policy.max_attempts",
        "RestartPolicy.Window": "deploy.restart_policy.window",
    ]
    private static let update = [
        "Delay": "delay", "FailureAction": "failure_action", "MaxFailureRatio": "max_failure_ratio",
        "Monitor": "monitor", "Order": "order", "Parallelism": "parallelism",
    ]
    private static let names: [String: String] = {
        var names = [
            "EndpointSpec.Mode": "deploy.endpoint_mode", "Labels": "deploy.labels",
            "Labels.\(StackPlan.dependenciesLabel)": "depends_on",
            "Mode.Replicated.Replicas": "deploy.replicas", "Mode.ReplicatedJob.TotalCompletions": "deploy.replicas",
        ]
        for (path, name) in container { names["TaskTemplate.ContainerSpec." + path] = name }
        for (path, name) in host { names["TaskTemplate.ContainerSpec.HostConfig." + path] = name }
        for (path, name) in task { names["TaskTemplate." + path] = name }
        for (path, name) in update {
            names["UpdateConfig." + path] = "deploy.update_config." + name
            names["RollbackConfig." + path] = "deploy.rollback_config." + name
        }
        return names
    }()

    /// Returns a name such as `deploy.replicas`. A field without a compose name keeps the spec's path.
    static func name(of path: [String]) -> String {
        for count in stride(from: path.count, to: 0, by: -1) {
            guard let name = names[path.prefix(count).joined(separator: ".")] else { continue }
            // The rest of the path is a user-defined key.
            return ([name] + path.dropFirst(count)).joined(separator: ".")
        }
        return path.joined(separator: ".")
    }

    private static let durations: Set<String> = [
        "Delay", "Interval", "Monitor", "StartInterval", "StartPeriod", "StopGracePeriod", "Timeout", "Window",
    ]

    static func text(of value: JSONValue, at path: [String]) -> String {
        switch (value, path.last ?? "") {
        case (.integer(let nanoseconds), let field) where durations.contains(field): duration(nanoseconds)
        case (.integer(let count), "NanoCPUs"): trimmed(Double(count) / 1e9)
        case (.integer(let bytes), let field)
        where ["MemoryBytes", "ShmSize", "SwapBytes"].contains(field) && bytes > 0:
            Humanize.memory(bytes)
        case (.string(let text), _): text
        case (.number(let number), _): trimmed(number)
        case (.integer(let number), _): String(number)
        default: (try? DockerJSON.text(value)) ?? ""
        }
    }

    /// `1m30s`.
    static func duration(_ nanoseconds: Int64) -> String { DurationText.text(nanoseconds) }

    private static func trimmed(_ number: Double) -> String {
        let text = String(number)
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }
}

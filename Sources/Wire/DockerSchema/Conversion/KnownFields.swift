public import ClusterModel

/// The client that sends a service's spec, as far as it decides which fields the client knows.
public enum SpecClient: Hashable, Sendable {
    /// Any client of Docker's API at this version.
    case docker(APIVersion)
    case swarmctl(EngineVersion)

    /// The `User-Agent` of this version's `swarmctl`.
    public static let ownAgent = "swarmctl/\(EngineVersion.current)"

    /// - Parameter version: the request's API version; nil means the newest.
    public init(userAgent: String?, version: APIVersion?) {
        let words = userAgent?.split(separator: "/") ?? []
        if words.count == 2, words[0] == "swarmctl", let release = EngineVersion(String(words[1])) {
            self = .swarmctl(release)
        } else {
            self = .docker(version ?? Docker.apiVersion)
        }
    }

    public var isSwarmctl: Bool { if case .swarmctl = self { true } else { false } }

    /// - Parameter field: nil for a field that has no row in ``KnownField/service``.
    func knows(_ field: KnownField?) -> Bool {
        switch self {
        case .docker(let version): field?.api.map { version.minor >= $0 } ?? false
        case .swarmctl(let version): version >= field.map { EngineVersion(0, $0.release, 0) } ?? .current
        }
    }
}

/// A field of a service's spec, with the first clients that know it.
///
/// The table lists what clients know, not what they lack. A field without a row is known only to this version's
/// `swarmctl`, so a new field is kept through the updates of all other clients without a change here.
struct KnownField: Sendable {
    enum Shape: Sendable {
        /// Sent as a whole: a scalar, a map, or a list of those.
        case value
        /// An object that is one setting. Omitting it removes all its members.
        case setting([String: KnownField])
        /// An object that only groups settings. Clients omit it when they have none of its members.
        case group([String: KnownField])
        /// A list of objects. Two items are the same if they agree in all members of a key; the first key has priority.
        case list([String: KnownField], keys: [[String]])
    }

    /// The minor version of Docker's API that added it; nil if no version shows that a client knows it.
    var api: Int? = Docker.oldestAPIVersion.minor
    /// The minor version of the first `swarmctl` that knows it, or of the last release, because no earlier one may write.
    var release: UInt32 = EngineVersion.lastRelease.minor
    var shape = Shape.value
}

extension KnownField {
    private typealias Members = [String: KnownField]

    /// - Parameters:
    ///   - names: the members that every client knows which knows the object, separated by spaces.
    ///   - others: the members that were added later, or that have members themselves.
    private static func members(_ names: String, _ others: Members = [:]) -> Members {
        others.merging(names.split(separator: " ").map { (String($0), KnownField()) }) { own, _ in own }
    }

    private static func setting(_ names: String, _ others: Members = [:]) -> KnownField {
        KnownField(shape: .setting(members(names, others)))
    }

    private static func group(_ names: String, _ others: Members = [:]) -> KnownField {
        KnownField(shape: .group(members(names, others)))
    }

    private static func list(_ names: String, _ others: Members = [:], keys: [String]...) -> KnownField {
        KnownField(shape: .list(members(names, others), keys: keys))
    }

    private static func added(
        api: Int?, release: UInt32 = EngineVersion.lastRelease.minor, _ field: KnownField = KnownField()
    ) -> KnownField {
        KnownField(api: api, release: release, shape: field.shape)
    }

    /// Fields that Docker added before API 1.37 count as known to all its clients.
    static let service = group(
        "Name Labels Networks",
        [
            "TaskTemplate": task, "UpdateConfig": updates, "RollbackConfig": updates,
            "Mode": setting(
                "Global GlobalJob",
                ["Replicated": setting("Replicas"), "ReplicatedJob": setting("MaxConcurrent TotalCompletions")]),
            "EndpointSpec": group("Mode", ["Ports": ports]),
        ])

    private static let updates = setting("Parallelism Delay FailureAction Monitor MaxFailureRatio Order")

    /// A port whose other end is changed keeps its host address: losing that would open it to other machines.
    private static let ports = list(
        "Name Protocol TargetPort PublishedPort PublishMode", ["HostIP": added(api: nil)],
        keys: ["Protocol", "TargetPort", "PublishedPort", "PublishMode"], ["Protocol", "TargetPort", "PublishedPort"],
        ["Protocol", "PublishedPort"], ["Protocol", "TargetPort"])

    private static let task = group(
        "ForceUpdate Runtime",
        [
            "ContainerSpec": container, "Resources": resources, "LogDriver": driver,
            "RestartPolicy": setting("Condition Delay MaxAttempts Window"),
            "Placement": group("Constraints Preferences Platforms", ["MaxReplicas": added(api: 40)]),
            "Networks": list("Target Aliases", ["IPv4Address": added(api: nil)], keys: ["Target"]),
        ])

    private static let driver = setting("Name Options")
    private static let amounts = group("NanoCPUs MemoryBytes GenericResources", ["Pids": added(api: 41)])

    /// API 1.52 has the fields for swap, but Docker's Python SDK adopts the server's version without knowing them.
    private static let resources = group(
        "",
        [
            "Limits": amounts, "Reservations": amounts, "SwapBytes": added(api: nil),
            "MemorySwappiness": added(api: nil),
        ])

    private static let container = group(
        "Image Labels Command Args Hostname Env Dir User Groups StopSignal TTY OpenStdin ReadOnly StopGracePeriod Hosts "
            + "Isolation",
        [
            "Init": added(api: 37), "Sysctls": added(api: 40), "CapabilityAdd": added(api: 41),
            "CapabilityDrop": added(api: 41), "OomScoreAdj": added(api: 46),
            "Ulimits": added(api: 41, list("Name Soft Hard", keys: ["Name"])),
            "Healthcheck": setting("Test Interval Timeout StartPeriod Retries", ["StartInterval": added(api: 44)]),
            "DNSConfig": group("Nameservers Search Options"), "Mounts": mounts,
            "Secrets": list("SecretID SecretName", ["File": file], keys: ["SecretName", "File"], ["SecretName"]),
            "Configs": list("ConfigID ConfigName", ["File": file], keys: ["ConfigName", "File"], ["ConfigName"]),
            "Privileges": group(
                "",
                [
                    "NoNewPrivileges": added(api: 44), "Seccomp": added(api: 44, setting("Mode Profile")),
                    "AppArmor": added(api: 44, group("Mode", ["Profile": added(api: nil)])),
                ]),
            "HostConfig": added(api: nil, hostConfig), "PostStart": hooks, "PreStop": hooks,
            "PreStart": added(
                api: nil, list("Command Env User WorkingDir Privileged Image", keys: ["Command"])),
        ])

    private static let file = setting("Name UID GID Mode")
    private static let hooks = added(
        api: nil, list("Command Env User WorkingDir Privileged", keys: ["Command"]))

    private static let hostConfig = group(
        "Privileged Devices DeviceCgroupRules PidMode IpcMode UTSMode UsernsMode CgroupnsMode ShmSize MaskedPaths "
            + "ReadonlyPaths CpuShares CpuQuota CpuPeriod CpusetCpus CpusetMems OomKillDisable BlkioWeight "
            + "BlkioWeightDevice BlkioDeviceReadBps BlkioDeviceWriteBps BlkioDeviceReadIOps BlkioDeviceWriteIOps "
            + "CpuRealtimePeriod CpuRealtimeRuntime CgroupParent DeviceRequests Runtime")

    private static let mounts = list(
        "Type Source Target ReadOnly",
        [
            "BindOptions": group(
                "Propagation",
                [
                    "NonRecursive": added(api: 40), "CreateMountpoint": added(api: 42),
                    "ReadOnlyNonRecursive": added(api: 44),
                    "ReadOnlyForceRecursive": added(api: 44),
                ]),
            "VolumeOptions": group("NoCopy Labels", ["DriverConfig": driver, "Subpath": added(api: 45)]),
            "TmpfsOptions": group("SizeBytes Mode"), "ImageOptions": added(api: 48, group("Subpath")),
        ], keys: ["Type", "Source", "Target"])
}

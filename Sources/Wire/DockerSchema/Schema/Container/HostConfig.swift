// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The host-specific part of a container's configuration: limits, mounts, ports, privileges.
    public struct HostConfig: Codable, Hashable, Sendable {
        // Limits, which `POST /containers/{id}/update` changes too.
        public var CpuShares: Int64?
        public var Memory: Int64?
        public var NanoCpus: Int64?
        public var CgroupParent: String?
        public var BlkioWeight: UInt16?
        public var BlkioWeightDevice: [WeightDevice]?
        public var BlkioDeviceReadBps: [ThrottleDevice]?
        public var BlkioDeviceWriteBps: [ThrottleDevice]?
        public var BlkioDeviceReadIOps: [ThrottleDevice]?
        public var BlkioDeviceWriteIOps: [ThrottleDevice]?
        public var CpuPeriod: Int64?
        public var CpuQuota: Int64?
        public var CpuRealtimePeriod: Int64?
        public var CpuRealtimeRuntime: Int64?
        public var CpusetCpus: String?
        public var CpusetMems: String?
        public var Devices: [DeviceMapping]?
        public var DeviceCgroupRules: [String]?
        public var DeviceRequests: [DeviceRequest]?
        public var MemoryReservation: Int64?
        /// Memory plus swap; -1 is unlimited.
        public var MemorySwap: Int64?
        public var MemorySwappiness: Int64?
        public var OomKillDisable: Bool?
        public var Init: Bool?
        public var PidsLimit: Int64?
        public var Ulimits: [Ulimit]?

        /// `SOURCE:TARGET[:OPTIONS]`.
        public var Binds: [String]?
        public var ContainerIDFile: String?
        public var LogConfig: LogConfig?
        /// `bridge`, `host`, `none`, `container:NAME` or a network's name.
        public var NetworkMode: String?
        /// Keyed like `80/tcp`.
        public var PortBindings: [String: [PortBinding]?]?
        public var RestartPolicy: ContainerRestartPolicy?
        public var AutoRemove: Bool?
        public var VolumeDriver: String?
        public var VolumesFrom: [String]?
        public var Mounts: [Mount]?
        /// Height, width.
        public var ConsoleSize: [UInt16]?
        public var Annotations: [String: String]?
        public var CapAdd: Words?
        public var CapDrop: Words?
        public var CgroupnsMode: String?
        public var Dns: [String]?
        public var DnsOptions: [String]?
        public var DnsSearch: [String]?
        /// `NAME:ADDRESS`.
        public var ExtraHosts: [String]?
        public var GroupAdd: [String]?
        public var IpcMode: String?
        public var Cgroup: String?
        public var Links: [String]?
        public var OomScoreAdj: Int?
        public var PidMode: String?
        public var Privileged: Bool?
        public var PublishAllPorts: Bool?
        public var ReadonlyRootfs: Bool?
        public var SecurityOpt: [String]?
        public var StorageOpt: [String: String]?
        /// Options by target.
        public var Tmpfs: [String: String]?
        public var UTSMode: String?
        public var UsernsMode: String?
        public var ShmSize: Int64?
        public var Sysctls: [String: String]?
        public var Runtime: String?
        public var Isolation: String?
        public var MaskedPaths: [String]?
        public var ReadonlyPaths: [String]?
        public init() {}
    }

    public struct WeightDevice: Codable, Hashable, Sendable {
        public var Path: String?
        public var Weight: UInt16?
        public init() {}
    }

    public struct ThrottleDevice: Codable, Hashable, Sendable {
        public var Path: String?
        public var Rate: UInt64?
        public init() {}
    }

    public struct DeviceMapping: Codable, Hashable, Sendable {
        public var PathOnHost: String?
        public var PathInContainer: String?
        /// A combination of `r`, `w` and `m`.
        public var CgroupPermissions: String?
        public init() {}
    }

    /// Sent for `--gpus`.
    public struct DeviceRequest: Codable, Hashable, Sendable {
        public var Driver: String?
        public var Count: Int?
        public var DeviceIDs: [String]?
        public var Capabilities: [[String]]?
        public var Options: [String: String]?
        public init() {}
    }

    /// A container's log driver.
    public struct LogConfig: Codable, Hashable, Sendable {
        public var driver: String?
        public var Config: [String: String]?
        public init(driver: String? = nil, Config: [String: String]? = nil) {
            self.driver = driver
            self.Config = Config
        }

        private enum CodingKeys: String, CodingKey {
            case driver = "Type"
            case Config
        }
    }

    public struct PortBinding: Codable, Hashable, Sendable {
        public var HostIp: String?
        /// A number, a range, or empty for any free one.
        public var HostPort: String?
        public init(HostIp: String? = nil, HostPort: String? = nil) {
            self.HostIp = HostIp
            self.HostPort = HostPort
        }
    }

    public struct ContainerRestartPolicy: Codable, Hashable, Sendable {
        /// Empty, `no`, `always`, `unless-stopped` or `on-failure`.
        public var Name: String?
        public var MaximumRetryCount: Int?
        public init(Name: String? = nil, MaximumRetryCount: Int? = nil) {
            self.Name = Name
            self.MaximumRetryCount = MaximumRetryCount
        }
    }

    public struct NetworkingConfig: Codable, Hashable, Sendable {
        /// Keyed by network name.
        public var EndpointsConfig: [String: EndpointSettings?]?
        public init(EndpointsConfig: [String: EndpointSettings?]? = nil) { self.EndpointsConfig = EndpointsConfig }
    }

    /// A container's endpoint in a network: the requested settings and the assigned addresses.
    public struct EndpointSettings: Codable, Hashable, Sendable {
        public var IPAMConfig: EndpointAddresses?
        public var Links: [String]?
        public var Aliases: [String]?
        public var MacAddress: String?
        public var DriverOpts: [String: String]?
        public var GwPriority: Int?
        public var NetworkID: String?
        public var EndpointID: String?
        public var Gateway: String?
        public var IPAddress: String?
        public var IPPrefixLen: Int?
        public var IPv6Gateway: String?
        public var GlobalIPv6Address: String?
        public var GlobalIPv6PrefixLen: Int?
        public var DNSNames: [String]?
        public init() {}
    }

    public struct EndpointAddresses: Codable, Hashable, Sendable {
        public var IPv4Address: String?
        public var IPv6Address: String?
        public var LinkLocalIPs: [String]?
        public init() {}
    }
}

extension Docker.HostConfig {
    /// See ``Docker/Container/defaults``.
    static let defaults: JSONValue = JSONValue.object([:])
        .completed(with: limits).completed(with: streams).completed(with: confinement)

    private static let limits: JSONValue = [
        "BlkioDeviceReadBps": [], "BlkioDeviceReadIOps": [], "BlkioDeviceWriteBps": [], "BlkioDeviceWriteIOps": [],
        "BlkioWeight": 0, "BlkioWeightDevice": [], "CgroupParent": "", "CpuCount": 0, "CpuPercent": 0, "CpuPeriod": 0,
        "CpuQuota": 0, "CpuRealtimePeriod": 0, "CpuRealtimeRuntime": 0, "CpuShares": 0, "CpusetCpus": "",
        "CpusetMems": "", "DeviceCgroupRules": nil, "DeviceRequests": nil, "Devices": [], "IOMaximumBandwidth": 0,
        "IOMaximumIOps": 0, "Memory": 0, "MemoryReservation": 0, "MemorySwap": 0, "MemorySwappiness": nil,
        "NanoCpus": 0, "OomKillDisable": false, "PidsLimit": nil, "Ulimits": [],
    ]

    private static let streams: JSONValue = [
        "AutoRemove": false, "Binds": nil, "ConsoleSize": [0, 0], "ContainerIDFile": "", "Dns": [], "DnsOptions": [],
        "DnsSearch": [], "ExtraHosts": nil, "Links": nil, "LogConfig": ["Config": [:], "Type": "json-file"],
        "NetworkMode": "bridge", "PortBindings": [:], "PublishAllPorts": false,
        "RestartPolicy": ["MaximumRetryCount": 0, "Name": "no"], "VolumeDriver": "", "VolumesFrom": nil,
    ]

    private static let confinement: JSONValue = [
        "CapAdd": nil, "CapDrop": nil, "Cgroup": "", "CgroupnsMode": "private", "GroupAdd": nil, "IpcMode": "private",
        "Isolation": "", "MaskedPaths": nil, "OomScoreAdj": 0, "PidMode": "", "Privileged": false, "ReadonlyPaths": nil,
        "ReadonlyRootfs": false,
        "Runtime": "container-init", "SecurityOpt": nil, "ShmSize": 67_108_864, "UTSMode": "", "UsernsMode": "",
    ]
}

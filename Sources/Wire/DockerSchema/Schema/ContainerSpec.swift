// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct ContainerSpec: Codable, Hashable, Sendable {
        public var Image: String?
        public var Labels: [String: String]?
        public var Command: [String]?
        public var Args: [String]?
        public var Hostname: String?
        public var Env: [String]?
        public var Dir: String?
        public var User: String?
        public var Groups: [String]?
        public var Privileges: Privileges?
        public var Init: Bool?
        public var StopSignal: String?
        public var TTY: Bool?
        public var OpenStdin: Bool?
        public var ReadOnly: Bool?
        public var Mounts: [Mount]?
        /// Nanoseconds.
        public var StopGracePeriod: Int64?
        public var Healthcheck: HealthConfig?
        /// Lines of /etc/hosts.
        public var Hosts: [String]?
        public var DNSConfig: DNSConfig?
        public var Secrets: [SecretReference]?
        public var Configs: [ConfigReference]?
        public var Isolation: String?
        public var Sysctls: [String: String]?
        public var CapabilityAdd: [String]?
        public var CapabilityDrop: [String]?
        public var Ulimits: [Ulimit]?
        public var OomScoreAdj: Int?
        /// Not in Docker's API: host settings of plain containers for which services have no other field. An update
        /// that omits it keeps them; an empty object clears them.
        public var HostConfig: HostConfig?
        /// Not in Docker's API: programs that run in the container after it has started, and before it is stopped. An
        /// update that omits them keeps them.
        public var PostStart: [Hook]?
        public var PreStop: [Hook]?
        /// Likewise: programs that run to their end in containers of their own, before this one starts.
        public var PreStart: [Hook]?
        public init(Image: String? = nil) { self.Image = Image }

        /// A non-optional view of `DNSConfig`, which is nil when empty.
        public var dns: DNSConfig {
            get { DNSConfig ?? Docker.DNSConfig() }
            set { DNSConfig = newValue == Docker.DNSConfig() ? nil : newValue }
        }
    }

    public struct Privileges: Codable, Hashable, Sendable {
        public var SELinuxContext: SELinuxContext?
        public var Seccomp: SeccompOptions?
        public var AppArmor: AppArmorOptions?
        public var NoNewPrivileges: Bool?
        public init(NoNewPrivileges: Bool? = nil) { self.NoNewPrivileges = NoNewPrivileges }
    }

    /// Accepted but not stored: containers have no SELinux label.
    public struct SELinuxContext: Codable, Hashable, Sendable {
        public var Disable: Bool?
    }

    public struct SeccompOptions: Codable, Hashable, Sendable {
        /// `default`, `unconfined` or `custom`.
        public var Mode: String?
        /// For the mode `custom`: base64-encoded JSON.
        public var Profile: String?
        public init(Mode: String? = nil, Profile: String? = nil) {
            self.Mode = Mode
            self.Profile = Profile
        }
    }

    public struct AppArmorOptions: Codable, Hashable, Sendable {
        /// `default` or `disabled`.
        public var Mode: String?
        /// Not in Docker's API: the name of a profile that is loaded on the nodes. `disabled` has priority.
        public var Profile: String?
    }

    public struct Hook: Codable, Hashable, Sendable {
        public var Command: [String]?
        public var Env: [String]?
        public var User: String?
        public var WorkingDir: String?
        public var Privileged: Bool?
        /// Only for `PreStart`.
        public var Image: String?
        public init(Command: [String]? = nil) { self.Command = Command }
    }

    /// Durations in nanoseconds.
    public struct HealthConfig: Codable, Hashable, Sendable {
        public var Test: [String]?
        public var Interval: Int64?
        public var Timeout: Int64?
        public var StartPeriod: Int64?
        public var StartInterval: Int64?
        public var Retries: Int?
        public init() {}
    }

    public struct DNSConfig: Codable, Hashable, Sendable {
        public var Nameservers: [String]?
        public var Search: [String]?
        public var Options: [String]?
        public init() {}
    }

    public struct Ulimit: Codable, Hashable, Sendable {
        public var Name: String?
        public var Soft: Int64?
        public var Hard: Int64?
        public init(Name: String? = nil, Soft: Int64? = nil, Hard: Int64? = nil) {
            self.Name = Name
            self.Soft = Soft
            self.Hard = Hard
        }

        /// `NAME=SOFT[:HARD]`, such as `nofile=1024:2048`.
        public init?(parsing text: String) {
            let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
            let numbers = (parts.count > 1 ? parts[1] : "").split(separator: ":").map { Int64($0) }
            guard (1...2).contains(numbers.count), let soft = numbers[0], let hard = numbers[numbers.count - 1] else {
                return nil
            }
            self.init(Name: parts[0], Soft: soft, Hard: hard)
        }
    }

    public struct FileTarget: Codable, Hashable, Sendable {
        public var Name: String?
        public var UID: String?
        public var GID: String?
        public var Mode: UInt32?
        public init(Name: String? = nil, UID: String? = nil, GID: String? = nil, Mode: UInt32? = nil) {
            self.Name = Name
            self.UID = UID
            self.GID = GID
            self.Mode = Mode
        }
    }

    public struct SecretReference: Codable, Hashable, Sendable {
        public var File: FileTarget?
        public var SecretID: String?
        public var SecretName: String?
        public init(File: FileTarget? = nil, SecretID: String? = nil, SecretName: String? = nil) {
            self.File = File
            self.SecretID = SecretID
            self.SecretName = SecretName
        }
    }

    public struct ConfigReference: Codable, Hashable, Sendable {
        public var File: FileTarget?
        public var ConfigID: String?
        public var ConfigName: String?
        public init(File: FileTarget? = nil, ConfigID: String? = nil, ConfigName: String? = nil) {
            self.File = File
            self.ConfigID = ConfigID
            self.ConfigName = ConfigName
        }
    }

    public struct Mount: Codable, Hashable, Sendable {
        public var mountType: String?
        public var Source: String?
        public var Target: String?
        public var ReadOnly: Bool?
        /// A hint for Docker Desktop; accepted but not stored.
        public var Consistency: String?
        public var BindOptions: BindOptions?
        public var VolumeOptions: VolumeOptions?
        public var TmpfsOptions: TmpfsOptions?
        public var ImageOptions: ImageOptions?
        public init(mountType: String? = nil, Source: String? = nil, Target: String? = nil, ReadOnly: Bool? = nil) {
            self.mountType = mountType
            self.Source = Source
            self.Target = Target
            self.ReadOnly = ReadOnly
        }

        private enum CodingKeys: String, CodingKey {
            case mountType = "Type"
            case Source, Target, ReadOnly, Consistency, BindOptions, VolumeOptions, TmpfsOptions, ImageOptions
        }
    }

    public struct BindOptions: Codable, Hashable, Sendable {
        public var Propagation: String?
        /// Submounts are not included.
        public var NonRecursive: Bool?
        public var CreateMountpoint: Bool?
        /// Submounts of a read-only bind stay writable.
        public var ReadOnlyNonRecursive: Bool?
        /// Submounts are read-only too, or the container fails to start.
        public var ReadOnlyForceRecursive: Bool?
        public init(Propagation: String? = nil, CreateMountpoint: Bool? = nil) {
            self.Propagation = Propagation
            self.CreateMountpoint = CreateMountpoint
        }
    }

    public struct VolumeOptions: Codable, Hashable, Sendable {
        public var NoCopy: Bool?
        public var Labels: [String: String]?
        public var DriverConfig: Driver?
        /// A path inside the volume to mount instead of its root.
        public var Subpath: String?
        public init(
            NoCopy: Bool? = nil, Labels: [String: String]? = nil, DriverConfig: Driver? = nil, Subpath: String? = nil
        ) {
            self.NoCopy = NoCopy
            self.Labels = Labels
            self.DriverConfig = DriverConfig
            self.Subpath = Subpath
        }
    }

    public struct ImageOptions: Codable, Hashable, Sendable {
        /// A path inside the image to mount instead of its root.
        public var Subpath: String?
        public init(Subpath: String? = nil) { self.Subpath = Subpath }
    }

    public struct TmpfsOptions: Codable, Hashable, Sendable {
        public var SizeBytes: Int64?
        public var Mode: UInt32?
        public init(SizeBytes: Int64? = nil, Mode: UInt32? = nil) {
            self.SizeBytes = SizeBytes
            self.Mode = Mode
        }
    }
}

// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct Node: Codable, Hashable, Sendable {
        public var ID: String
        public var Version: ObjectVersion
        public var CreatedAt: String
        public var UpdatedAt: String
        public var Spec: NodeSpec
        public var Description: NodeDescription?
        public var Status: NodeStatus
        public var ManagerStatus: ManagerStatus?
    }

    public struct NodeSpec: Codable, Hashable, Sendable {
        /// Accepted but not stored: nodes are named by their hostname.
        public var Name: String?
        public var Labels: [String: String]?
        public var Role: String?
        public var Availability: String?

        public init(Labels: [String: String]? = nil, Role: String? = nil, Availability: String? = nil) {
            self.Labels = Labels
            self.Role = Role
            self.Availability = Availability
        }
    }

    public struct NodeDescription: Codable, Hashable, Sendable {
        public var Hostname: String
        public var Platform: Platform
        public var Resources: Resources
        public var Engine: EngineDescription
        public var TLSInfo: TLSInfo?
        /// Not in Docker's API: the ids of the services that have anonymous volumes on this node.
        public var ServicesWithVolumes: [String]?
        /// Not in Docker's API: what the machine cannot give to containers, such as `memory-limit`.
        public var Shortfalls: [String]?
        /// Not in Docker's API: the qualified names of the devices in its CDI files.
        public var Devices: [String]?
    }

    public struct Platform: Codable, Hashable, Sendable {
        public var Architecture: String?
        public var OS: String?
        public init(Architecture: String? = nil, OS: String? = nil) {
            self.Architecture = Architecture
            self.OS = OS
        }
    }

    public struct Resources: Codable, Hashable, Sendable {
        public var NanoCPUs: Int64?
        public var MemoryBytes: Int64?
        /// Only in limits.
        public var Pids: Int64?
        public var GenericResources: [GenericResource]?
        public init(
            NanoCPUs: Int64? = nil, MemoryBytes: Int64? = nil, Pids: Int64? = nil,
            GenericResources: [GenericResource]? = nil
        ) {
            self.NanoCPUs = NanoCPUs
            self.MemoryBytes = MemoryBytes
            self.Pids = Pids
            self.GenericResources = GenericResources
        }
    }

    /// Either a single named resource or a count.
    public struct GenericResource: Codable, Hashable, Sendable {
        public var NamedResourceSpec: NamedGenericResource?
        public var DiscreteResourceSpec: DiscreteGenericResource?
        public init(
            NamedResourceSpec: NamedGenericResource? = nil, DiscreteResourceSpec: DiscreteGenericResource? = nil
        ) {
            self.NamedResourceSpec = NamedResourceSpec
            self.DiscreteResourceSpec = DiscreteResourceSpec
        }
    }

    public struct NamedGenericResource: Codable, Hashable, Sendable {
        public var Kind: String?
        public var Value: String?
    }

    public struct DiscreteGenericResource: Codable, Hashable, Sendable {
        public var Kind: String?
        public var Value: Int64?
        public init(Kind: String? = nil, Value: Int64? = nil) {
            self.Kind = Kind
            self.Value = Value
        }
    }

    public struct EngineDescription: Codable, Hashable, Sendable {
        public var EngineVersion: String
        public var Labels: [String: String]?
        /// The built-in drivers. Only a node's own `/info` has its volume plugins.
        public var Plugins: [PluginDescription]?
    }

    public struct PluginDescription: Codable, Hashable, Sendable {
        public static let logDrivers = ["fluentd", "gelf", "journald", "json-file", "local", "none", "syslog"]
        public static let networkDrivers = ["bridge", "host", "null", "overlay"]
        static let builtIn = [("Log", logDrivers), ("Network", networkDrivers), ("Volume", ["local"])]
            .flatMap { kind, names in names.map { PluginDescription(pluginType: kind, Name: $0) } }

        public var pluginType: String
        public var Name: String

        enum CodingKeys: String, CodingKey {
            case pluginType = "Type"
            case Name
        }
    }

    public struct NodeStatus: Codable, Hashable, Sendable {
        public var State: String
        public var Message: String?
        public var Addr: String?
        /// When the node went down; nil in other states. Not in Docker.
        public var Since: String?
        public var Cause: StatusCause?
        /// Nil if the node has none, or is not ready. Not in Docker.
        public var Conditions: [ReportedCondition]?
    }

    public struct ReportedCondition: Codable, Hashable, Sendable {
        public var Kind: String
        public var Since: String
        public var Measured: String
        /// Node IDs, for the kind `overlay`.
        public var SilentPeers: [String]?
    }

    public struct ManagerStatus: Codable, Hashable, Sendable {
        public var Leader: Bool?
        public var Reachability: String
        public var Addr: String
    }

    public struct TLSInfo: Codable, Hashable, Sendable {
        /// PEM.
        public var TrustRoot: String
        /// Base64 of the DER of the issuer's name and public key.
        public var CertIssuerSubject: String?
        public var CertIssuerPublicKey: String?
    }
}

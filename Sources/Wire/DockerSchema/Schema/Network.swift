// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public struct Network: Codable, Hashable, Sendable {
        public var Name: String
        public var Id: String
        public var Created: String
        public var Scope: String
        public var Driver: String
        public var EnableIPv4: Bool
        public var EnableIPv6: Bool
        public var IPAM: IPAM
        public var Internal: Bool
        public var Attachable: Bool
        public var Ingress: Bool
        public var ConfigFrom: ConfigSource
        public var ConfigOnly: Bool
        /// This node's containers in the network, by container id.
        public var Containers: [String: NetworkMember]
        public var Options: [String: String]
        public var Labels: [String: String]
        /// For an overlay: the nodes that have a container in it.
        public var Peers: [NetworkPeer]?
        /// For an overlay, on request: its services by name.
        public var Services: [String: NetworkService]?
        /// For an overlay, on request: the DNS names of the plain containers of all nodes. Not in Docker's API.
        public var ContainerNames: [String]?

        public init(Name: String, Id: String, Created: String, Scope: String, Driver: String) {
            self.Name = Name
            self.Id = Id
            self.Created = Created
            self.Scope = Scope
            self.Driver = Driver
            EnableIPv4 = true
            EnableIPv6 = false
            IPAM = Docker.IPAM(Driver: "default", Config: [])
            Internal = false
            Attachable = false
            Ingress = false
            ConfigFrom = ConfigSource(Network: "")
            ConfigOnly = false
            Containers = [:]
            Options = [:]
            Labels = [:]
        }
    }

    /// A service's endpoint in a cluster network.
    public struct NetworkService: Codable, Hashable, Sendable {
        /// Empty if the service's name resolves to its tasks' addresses.
        public var VIP: String
        /// `Target: 80, Publish: 8080`, in the ingress network.
        public var Ports: [String]
        /// Docker's IPVS index; always 0, since IPVS is not used.
        public var LocalLBIndex: Int
        public var Tasks: [NetworkTask]

        public init(VIP: String, Ports: [String], Tasks: [NetworkTask]) {
            self.VIP = VIP
            self.Ports = Ports
            LocalLBIndex = 0
            self.Tasks = Tasks
        }
    }

    public struct NetworkTask: Codable, Hashable, Sendable {
        public var Name: String
        public var EndpointID: String
        public var EndpointIP: String
        /// The key `Host IP` has the address of the task's node.
        public var Info: [String: String]

        public init(Name: String, EndpointIP: String, Info: [String: String]) {
            self.Name = Name
            EndpointID = ""
            self.EndpointIP = EndpointIP
            self.Info = Info
        }
    }

    /// A container's endpoint, as shown when the network is inspected.
    public struct NetworkMember: Codable, Hashable, Sendable {
        public var Name: String
        public var EndpointID: String
        public var MacAddress: String
        /// With the subnet's prefix length.
        public var IPv4Address: String
        public var IPv6Address: String

        public init(
            Name: String, EndpointID: String, MacAddress: String, IPv4Address: String, IPv6Address: String = ""
        ) {
            self.Name = Name
            self.EndpointID = EndpointID
            self.MacAddress = MacAddress
            self.IPv4Address = IPv4Address
            self.IPv6Address = IPv6Address
        }
    }

    public struct NetworkPeer: Codable, Hashable, Sendable {
        public var Name: String
        public var IP: String
        public init(Name: String, IP: String) {
            self.Name = Name
            self.IP = IP
        }
    }

    /// The body of `POST /networks/{id}/connect`.
    public struct NetworkConnect: Codable, Hashable, Sendable {
        public var Container: String?
        public var EndpointConfig: EndpointSettings?
        public init(Container: String? = nil, EndpointConfig: EndpointSettings? = nil) {
            self.Container = Container
            self.EndpointConfig = EndpointConfig
        }
    }

    /// The body of `POST /networks/{id}/disconnect`.
    public struct NetworkDisconnect: Codable, Hashable, Sendable {
        public var Container: String?
        public var Force: Bool?
        public init(Container: String? = nil, Force: Bool? = nil) {
            self.Container = Container
            self.Force = Force
        }
    }

    public struct NetworksPruned: Codable, Hashable, Sendable {
        public var NetworksDeleted: [String]?
        /// An extension of Docker's API.
        public var Warnings: [String]?
        public init(NetworksDeleted: [String]?) { self.NetworksDeleted = NetworksDeleted }
    }

    public struct ConfigSource: Codable, Hashable, Sendable {
        public var Network: String?
        public init(Network: String? = nil) { self.Network = Network }
    }

    public struct IPAM: Codable, Hashable, Sendable {
        public var Driver: String?
        public var Options: [String: String]?
        public var Config: [IPAMConfig]?
        public init(Driver: String? = nil, Options: [String: String]? = nil, Config: [IPAMConfig]? = nil) {
            self.Driver = Driver
            self.Options = Options
            self.Config = Config
        }
    }

    public struct IPAMConfig: Codable, Hashable, Sendable {
        public var Subnet: String?
        /// The range from which addresses are allocated; the whole subnet by default.
        public var IPRange: String?
        public var Gateway: String?
        public var AuxiliaryAddresses: [String: String]?
        public init(
            Subnet: String? = nil, IPRange: String? = nil, Gateway: String? = nil,
            AuxiliaryAddresses: [String: String]? = nil
        ) {
            self.Subnet = Subnet
            self.IPRange = IPRange
            self.Gateway = Gateway
            self.AuxiliaryAddresses = AuxiliaryAddresses
        }
    }

    public struct NetworkCreate: Codable, Hashable, Sendable {
        public var Name: String?
        public var CheckDuplicate: Bool?
        public var Driver: String?
        public var Scope: String?
        public var EnableIPv4: Bool?
        public var EnableIPv6: Bool?
        public var IPAM: IPAM?
        public var Internal: Bool?
        public var Attachable: Bool?
        public var Ingress: Bool?
        public var ConfigOnly: Bool?
        public var ConfigFrom: ConfigSource?
        public var Options: [String: String]?
        public var Labels: [String: String]?
        public init(Name: String? = nil) { self.Name = Name }
    }

    public struct NetworkCreated: Codable, Hashable, Sendable {
        public var Id: String
        public var Warning: String
        public init(Id: String, Warning: String) {
            self.Id = Id
            self.Warning = Warning
        }
    }
}

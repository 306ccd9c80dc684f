public import ClusterModel
public import Primitives

extension ClusterModel.NodeSpec {
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public init(_ docker: Docker.NodeSpec) throws(Failure) {
        guard docker.Role?.isEmpty == false else { throw Failure(.invalidArgument, "Role is missing") }
        guard docker.Availability?.isEmpty == false else {
            throw Failure(.invalidArgument, "Availability is missing")
        }
        self.init(
            labels: docker.Labels ?? [:],
            role: try NodeRole(dockerName: docker.Role, default: .worker, field: "Role"),
            availability: try NodeAvailability(
                dockerName: docker.Availability, default: .active, field: "Availability"))
    }
}

extension ClusterModel.ClusterSpec {
    /// Applies the request's settings. Omitted fields are unchanged.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public mutating func merge(_ docker: Docker.SwarmSpec) throws(Failure) {
        if let name = docker.Name?.nonEmpty, name != "default" {
            throw Failure(.invalidArgument, "Name: a cluster's name is \"default\" and cannot be changed")
        }
        labels = docker.Labels ?? labels
        // The protections are stored as labels, which a client must not set.
        _ = ClusterModel.Protections(takenFrom: &labels)
        protections.isolatesIngress = docker.Protections?.IsolateIngress ?? protections.isolatesIngress
        protections.usesAppArmor = docker.Protections?.AppArmor ?? protections.usesAppArmor
        if let limit = docker.Orchestration?.TaskHistoryRetentionLimit {
            taskHistoryLimit = UInt64(exactly: limit) ?? Docker.OrchestrationConfig.unlimited
        }
        // Clients send 0 for "not set".
        if let period = docker.Dispatcher?.HeartbeatPeriod?.nonZero {
            let former = heartbeatPeriod
            heartbeatPeriod = try FieldCheck.duration(period, default: heartbeatPeriod, "Dispatcher.HeartbeatPeriod")
            guard heartbeatPeriod == former || ClusterSpec.heartbeatPeriods.contains(heartbeatPeriod) else {
                throw Failure(
                    .invalidArgument,
                    "Dispatcher.HeartbeatPeriod: \(period) ns is not between 100 ms and an hour; it is in nanoseconds")
            }
        }
        forceRotate = docker.CAConfig?.ForceRotate?.nonZero ?? forceRotate
        if let validity = docker.CAConfig?.NodeCertExpiry?.nonZero {
            certificateValidity = try FieldCheck.duration(
                validity, default: certificateValidity, "CAConfig.NodeCertExpiry")
            guard certificateValidity >= .seconds(3600) else {
                throw Failure(.invalidArgument, "CAConfig.NodeCertExpiry: at least one hour is needed")
            }
        }
    }
}

extension Docker.SwarmSpec {
    /// A warning for each change of a setting that is only reported. Clients send them back, or send 0 for "not set".
    public var warnings: [String] {
        func warning<Number: BinaryInteger>(_ name: String, _ field: (Docker.RaftConfig) -> Number?) -> String? {
            guard let value = Raft.flatMap(field), value != 0, value != field(.usual) else { return nil }
            return "Raft.\(name) is ignored: managers choose their Raft settings themselves"
        }
        let hasLogDriver = TaskDefaults?.LogDriver.flatMap(ClusterModel.LogDriver.init) != nil
        let found: [String?] = [
            warning("SnapshotInterval") { $0.SnapshotInterval }, warning("KeepOldSnapshots") { $0.KeepOldSnapshots },
            warning("LogEntriesForSlowFollowers") { $0.LogEntriesForSlowFollowers },
            warning("ElectionTick") { $0.ElectionTick }, warning("HeartbeatTick") { $0.HeartbeatTick },
            hasLogDriver ? "TaskDefaults.LogDriver is ignored: give --log-driver to each node's swarmd" : nil,
        ]
        return found.compactMap { $0 }
    }
}

extension ClusterModel.NetworkSpec {
    /// - Parameter configuration: the local config-only network that `ConfigFrom` names, if any.
    /// - Throws: ``Failure`` naming the invalid or unsupported field.
    public init(_ docker: Docker.NetworkCreate, from configuration: Docker.Network? = nil) throws(Failure) {
        if docker.Driver == "macvlan" {
            try self.init(macvlan: docker, from: configuration)
            return
        }
        if let driver = docker.Driver?.nonEmpty, driver != "overlay" {
            throw Failure(.invalidArgument, "Driver: \"\(driver)\" is not supported; use bridge, macvlan or overlay")
        }
        if docker.Scope?.nonEmpty.map({ $0 != "swarm" }) == true {
            throw Failure(.invalidArgument, "Scope: \"\(docker.Scope ?? "")\" is not swarm")
        }
        if docker.EnableIPv4 == false {
            throw Failure(.invalidArgument, "EnableIPv4: IPv4 cannot be disabled")
        }
        if docker.ConfigOnly == true || docker.ConfigFrom?.Network?.nonEmpty != nil {
            throw Failure(
                .unimplemented,
                "ConfigOnly, ConfigFrom: not supported for overlay networks, which are the same on all nodes: give the settings here"
            )
        }
        try NetworkSpec.checkOptions(docker.Options ?? [:])
        try NetworkSpec.check(docker.IPAM ?? Docker.IPAM())
        let configs = (docker.IPAM?.Config ?? []).filter { !$0.isOfIPv6 }
        guard configs.count <= 1 else {
            throw Failure(.invalidArgument, "IPAM.Config: at most one IPv4 subnet is possible, not \(configs.count)")
        }
        let addresses = try GivenAddresses(configs.first ?? Docker.IPAMConfig())
        if let subnet = addresses.subnet, subnet.prefixLength > NetworkSpec.greatestPrefixLength {
            throw Failure(
                .invalidArgument,
                "IPAM.Config[0].Subnet: \(subnet) is too small for a gateway and a task: use /\(NetworkSpec.greatestPrefixLength) "
                    + "or larger")
        }
        self.init(
            name: docker.Name ?? "", labels: docker.Labels ?? [:], subnet: addresses.subnet, range: addresses.range,
            gateway: addresses.gateway, reserved: addresses.reserved, isInternal: docker.Internal ?? false,
            isAttachable: docker.Attachable ?? false, isIngress: docker.Ingress ?? false,
            driverOptions: docker.Options ?? [:])
        guard let ipv6 = try GivenIPv6(docker, mtu: mtu, beside: addresses) else { return }
        if isIngress { throw Failure(.unimplemented, "EnableIPv6: the ingress network only supports IPv4") }
        // This option enables IPv6. Its value is the subnet, and stays empty until one is chosen.
        driverOptions[NetworkSpec.ipv6Option] = ""
        if let subnet = ipv6.subnet { ipv6Subnet = subnet }
    }

    /// Takes the address settings from this node's config-only network. The managers allocate the addresses, so that
    /// they are unique across nodes.
    private init(macvlan docker: Docker.NetworkCreate, from configuration: Docker.Network?) throws(Failure) {
        guard let configuration else {
            throw Failure(
                .invalidArgument,
                "ConfigFrom: a macvlan network of the cluster needs a config-only network of the same name on each node, with the "
                    + "interface to use: `docker network create --config-only --subnet 192.168.1.0/24 -o parent=eth0 NAME`"
            )
        }
        let hasOwn = docker.IPAM?.Config?.isEmpty == false || docker.Options?.isEmpty == false
        guard !hasOwn, docker.Internal != true, docker.EnableIPv6 != true, docker.Ingress != true else {
            throw Failure(
                .invalidArgument,
                "user specified configurations are not supported if the network depends on a configuration network: "
                    + "its settings come from \(configuration.Name)")
        }
        let addresses = try GivenAddresses(configuration.IPAM.Config?.first ?? Docker.IPAMConfig())
        guard let subnet = addresses.subnet else {
            throw Failure(
                .invalidArgument,
                "ConfigFrom: \(configuration.Name) has no subnet: create it with the subnet of the LAN")
        }
        self.init(
            name: docker.Name ?? "", labels: docker.Labels ?? [:], subnet: subnet, range: addresses.range,
            gateway: addresses.gateway, reserved: addresses.reserved, isAttachable: docker.Attachable ?? false)
        self.configuration = configuration.Name
        ipv6Subnet = configuration.IPAM.Config?.first(where: \.isOfIPv6)?.Subnet.flatMap { IPv6Network($0) }
    }
}

/// Rejects settings that would have no effect on an overlay network.
extension ClusterModel.NetworkSpec {
    /// This option is accepted and ignored, because every overlay is encrypted.
    private static let encrypted = "encrypted"

    fileprivate static func checkOptions(_ options: [String: String]) throws(Failure) {
        for (name, value) in options.sorted(by: { $0.key < $1.key }) where name != encrypted {
            guard name == mtuOption else {
                throw Failure(
                    .unimplemented,
                    "Options: \(name) is not supported for overlay networks, only \(mtuOption) is")
            }
            guard UInt16(value).map(mtus.contains) == true else {
                throw Failure(
                    .invalidArgument,
                    "Options: \(name): \"\(value)\" is not a number from \(mtus.lowerBound) to \(mtus.upperBound)")
            }
        }
    }

    fileprivate static func check(_ plan: Docker.IPAM) throws(Failure) {
        if let driver = plan.Driver?.nonEmpty, driver != "default" {
            throw Failure(.invalidArgument, "IPAM.Driver: \"\(driver)\" is not supported; use default")
        }
        if let option = plan.Options?.keys.min() {
            throw Failure(.unimplemented, "IPAM.Options: \(option) is not supported")
        }
    }
}

extension Docker.PayloadSpec {
    /// Decodes `Data` from base64.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public func bytes() throws(Failure) -> [UInt8] {
        guard let bytes = DockerJSON.bytes(base64: Data ?? "") else {
            throw Failure(.invalidArgument, "Data: not base64")
        }
        return bytes
    }
}

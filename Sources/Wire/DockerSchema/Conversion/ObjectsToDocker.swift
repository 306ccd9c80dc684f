public import ClusterModel
public import Primitives

extension Docker.Node {
    /// - Parameters:
    ///   - manager: the node's Raft status, if it is a manager.
    ///   - authority: the cluster's CA; nil omits the node's TLS information.
    ///   - now: the time against which the certificate's expiry is checked.
    public init(
        _ node: ClusterModel.Node, manager: Docker.ManagerStatus?, authority: Authority?, now: Primitives.Timestamp
    ) {
        ID = node.id.description
        Version = Docker.ObjectVersion(Index: node.meta.specVersion)
        CreatedAt = node.meta.createdAt.rfc3339
        UpdatedAt = node.meta.updatedAt.rfc3339
        Spec = Docker.NodeSpec(
            Labels: node.spec.labels, Role: node.spec.role.dockerName, Availability: node.spec.availability.dockerName)
        Description = node.description.map { Docker.NodeDescription($0, authority: authority) }
        Status = Docker.NodeStatus(of: node, now: now)
        ManagerStatus = manager
    }
}

extension Docker.ManagerStatus {
    public init(address: String, isLeader: Bool, isReachable: Bool?) {
        Leader = isLeader.ifTrue
        Reachability = isReachable.map { $0 ? "reachable" : "unreachable" } ?? "unknown"
        Addr = address
    }
}

extension Docker.NodeDescription {
    init(_ description: ClusterModel.NodeDescription, authority: Authority?) {
        Hostname = description.hostname
        Platform = Docker.Platform(Architecture: description.architecture, OS: description.os)
        Resources = Docker.Resources(
            NanoCPUs: description.resources.nanoCPUs, MemoryBytes: description.resources.memoryBytes,
            GenericResources: Docker.GenericResource.all(description.resources.generic))
        Engine = Docker.EngineDescription(
            EngineVersion: description.engineVersion, Labels: description.engineLabels.nonEmpty,
            Plugins: Docker.PluginDescription.builtIn)
        TLSInfo = authority.flatMap { Docker.TLSInfo(description.certificate, $0) }
        Shortfalls = (description.routes?.shortfalls ?? []).filter { $0.service == nil }.map(\.kind.name).nonEmpty
        Devices = description.deviceNames.nonEmpty
        let own = (description.volumes ?? []).filter { $0.copy == nil }
        ServicesWithVolumes = Set(own.compactMap(\.service)).sorted().map(\.description).nonEmpty
    }
}

extension Docker.NodeStatus {
    /// - Parameter now: the time against which the certificate's expiry is checked.
    public init(of node: ClusterModel.Node, now: Primitives.Timestamp) {
        State = node.status.state.dockerName
        Message = node.status.message.nonEmpty
        Addr = node.status.address.nonEmpty
        Since = node.status.state == .down && node.status.since != .zero ? node.status.since.rfc3339 : nil
        Conditions =
            node.conditions.map { condition in
                Docker.ReportedCondition(
                    Kind: condition.kind.name, Since: condition.since.rfc3339, Measured: condition.measured,
                    SilentPeers: condition.silentPeers.map(\.description).nonEmpty)
            }.nonEmpty
        statedCause = node.status.knownCause
        guard node.status.state != .ready, let end = node.description?.certificate?.expiresAt, end != .zero, end < now
        else { return }
        cause = .certificateExpired
        let lapse =
            "its \(CauseText.certificateExpired) at \(end.rfc3339): run \(Remedy.rejoin) on it, unless it is a manager that still "
            + "has its state"
        Message = node.status.message.isEmpty ? lapse : "\(node.status.message); \(lapse)"
    }
}

extension Docker.TLSInfo {
    /// For the cluster: the root that all nodes trust, and the issuer of new certificates.
    init(_ authority: Authority, issuer: CertificateInfo?) {
        self.init(
            TrustRoot: authority.commonRoot, CertIssuerSubject: issuer.map { DockerJSON.base64($0.issuerSubject) },
            CertIssuerPublicKey: issuer.map { DockerJSON.base64($0.issuerPublicKey) })
    }

    /// For a node. Its trusted roots are known only if its trust digest matches the cluster's.
    init?(_ info: CertificateInfo?, _ authority: Authority) {
        guard let root = authority.rootCertificate.nonEmpty else { return nil }
        let roots = ([authority.rootCertificate] + authority.earlier.map(\.certificate)).joined()
        // The digest is empty if the root was never rotated.
        let isCurrent = authority.trustDigest.isEmpty || info?.trustDigest == authority.trustDigest
        self.init(
            TrustRoot: isCurrent ? (authority.isRotating ? roots : root) : "",
            CertIssuerSubject: info.map { DockerJSON.base64($0.issuerSubject) },
            CertIssuerPublicKey: info.map { DockerJSON.base64($0.issuerPublicKey) })
    }
}

extension Docker.Task {
    /// - Parameter network: the network of an attachment, for its name and prefix length.
    public init(_ task: ClusterModel.ClusterTask, network: (NetworkID) -> ClusterModel.Network?) {
        let attachments =
            task.spec.networks.compactMap { PredefinedNetwork($0.network) }.map(Docker.NetworkAttachment.init)
            + task.networks.map { Docker.NetworkAttachment($0, in: network($0.network)) }
        self.init(
            ID: task.id.description, Version: Docker.ObjectVersion(Index: task.meta.version),
            CreatedAt: task.meta.createdAt.rfc3339, UpdatedAt: task.meta.updatedAt.rfc3339, Name: task.name,
            Labels: [:], Spec: Docker.TaskSpec(task.spec), ServiceID: task.serviceID.description,
            Slot: task.shownSlot.nonZero, NodeID: task.nodeID?.description, Status: Docker.TaskStatus(task),
            DesiredState: task.shownDesiredState.dockerName,
            JobIteration: task.isOfJob ? Docker.ObjectVersion(Index: task.serviceVersion) : nil,
            Canary: task.isCanary ? true : nil, NetworksAttachments: attachments.nonEmpty,
            GenericResources: Docker.GenericResource.all(task.genericResources))
    }
}

extension Docker.NetworkAttachment {
    init(_ attachment: ClusterModel.NetworkAttachment, in network: ClusterModel.Network?) {
        Network = Docker.AttachedNetwork(
            ID: attachment.network.description,
            Spec: network.map { Docker.AttachedNetworkSpec(Name: $0.spec.name, Ingress: $0.spec.isIngress.ifTrue) })
        let prefixLength = network?.allocation?.subnet.prefixLength ?? 32
        Addresses = ["\(attachment.address)/\(prefixLength)"]
        if let subnet = network?.dualSubnet { Addresses?.append(subnet.place(of: attachment.address)) }
    }

    init(_ network: PredefinedNetwork) {
        Network = Docker.AttachedNetwork(
            ID: network.id.description, Spec: Docker.AttachedNetworkSpec(Name: network.rawValue))
    }
}

extension Docker.TaskStatus {
    init(_ task: ClusterModel.ClusterTask) {
        let status = task.status
        Timestamp = status.stateSince.rfc3339
        State = status.state.dockerName
        let note = task.dataTime.map { Self.dataTimePrefix + $0.rfc3339 }
        Message = note.map { status.message.isEmpty ? $0 : "\(status.message); \($0)" } ?? status.message.nonEmpty
        Err = status.error.nonEmpty
        statedCause = status.knownCause
        DataTime = task.dataTime?.rfc3339
        ContainerStatus = status.container.map { container in
            Docker.ContainerStatus(
                ContainerID: container.containerID, PID: container.pid, ExitCode: container.exitCode ?? 0,
                Health: container.health == .none ? nil : container.health.dockerName, Ready: container.isReady,
                ListeningPorts: task.measuredPorts, Findings: container.findings.names.nonEmpty)
        }
        let hostPorts = task.ports.filter { $0.mode == .host }
        PortStatus = Docker.PortStatus(Ports: hostPorts.map(Docker.PortConfig.init).nonEmpty)
    }
}

extension Docker.Payload {
    /// Never includes the secret's data.
    public init(_ secret: ClusterModel.Secret) {
        self.init(
            id: secret.id.description, meta: secret.meta,
            spec: Docker.PayloadSpec(Name: secret.name, Labels: secret.labels, isTemplate: secret.isTemplate))
    }

    public init(_ config: ClusterModel.Config) {
        self.init(
            id: config.id.description, meta: config.meta,
            spec: Docker.PayloadSpec(
                Name: config.name, Labels: config.labels, Data: DockerJSON.base64(config.data),
                isTemplate: config.isTemplate))
    }

    private init(id: String, meta: Meta, spec: Docker.PayloadSpec) {
        ID = id
        Version = Docker.ObjectVersion(Index: meta.specVersion)
        CreatedAt = meta.createdAt.rfc3339
        UpdatedAt = meta.updatedAt.rfc3339
        Spec = spec
    }
}

extension Docker.Network {
    public init(_ network: ClusterModel.Network) {
        let spec = network.spec
        self.init(
            Name: spec.name, Id: network.id.description, Created: network.meta.createdAt.rfc3339, Scope: "swarm",
            Driver: spec.isOverlay ? "overlay" : "macvlan")
        if let configuration = spec.configuration { ConfigFrom = Docker.ConfigSource(Network: configuration) }
        let subnet = network.allocation?.subnet ?? spec.subnet
        let gateway = network.allocation?.gateway ?? spec.gateway
        IPAM.Config =
            subnet.map {
                [
                    Docker.IPAMConfig(
                        Subnet: $0.description, IPRange: spec.range?.description, Gateway: gateway?.description,
                        AuxiliaryAddresses: spec.reserved.mapValues(\.description).nonEmpty)
                ]
            } ?? []
        Internal = spec.isInternal
        Attachable = spec.isAttachable
        Ingress = spec.isIngress
        EnableIPv6 = spec.hasIPv6
        if let ipv6 = spec.ipv6Subnet {
            let gateway = network.allocation.flatMap { network.dualSubnet?.address(of: $0.gateway) }
            IPAM.Config?.append(Docker.IPAMConfig(Subnet: ipv6.description, Gateway: gateway?.description))
        }
        Options = spec.driverOptions.filter {
            ![NetworkSpec.ipv6Option, NetworkSpec.configurationOption].contains($0.key)
        }
        if spec.isOverlay, let vni = network.allocation?.vni {
            Options["com.docker.network.driver.overlay.vxlanid_list"] = "\(vni)"
        }
        Labels = spec.labels
    }
}

extension Docker.Network {
    /// A predefined network as services reference it. Each node has its own network of that name.
    public init(_ network: PredefinedNetwork) {
        self.init(
            Name: network.rawValue, Id: network.id.description, Created: Primitives.Timestamp.zero.rfc3339,
            Scope: "swarm", Driver: network == .loopback ? "null" : network.rawValue)
        Labels = ["com.docker.swarm.predefined": "true"]
    }
}

extension Docker.Swarm {
    /// - Parameters:
    ///   - issuer: the issuer of new node certificates.
    ///   - tokens: the join tokens, if the caller may see them.
    public init(_ cluster: ClusterModel.Cluster, issuer: CertificateInfo?, tokens: Docker.JoinTokens?) {
        ID = cluster.id.description
        Version = Docker.ObjectVersion(Index: cluster.meta.specVersion)
        CreatedAt = cluster.meta.createdAt.rfc3339
        UpdatedAt = cluster.meta.updatedAt.rfc3339
        Spec = Docker.SwarmSpec(cluster.spec)
        Spec.EncryptionConfig = Docker.EncryptionConfig(AutoLockManagers: cluster.unlockKey != nil)
        TLSInfo = Docker.TLSInfo(cluster.authority, issuer: issuer)
        RootRotationInProgress = cluster.authority.isRotating
        DefaultAddrPool = cluster.addressPools.map(\.description)
        SubnetSize = cluster.subnetPrefixLength
        DataPathPort = cluster.dataPathPort
        JoinTokens = tokens
    }
}

extension Docker.SwarmSpec {
    public init(_ spec: ClusterModel.ClusterSpec) {
        Name = "default"
        Labels = spec.labels
        Orchestration = Docker.OrchestrationConfig(TaskHistoryRetentionLimit: spec.taskHistoryLimit)
        Dispatcher = Docker.DispatcherConfig(HeartbeatPeriod: spec.heartbeatPeriod.wholeNanoseconds)
        CAConfig = Docker.CAConfig(
            NodeCertExpiry: spec.certificateValidity.wholeNanoseconds, ForceRotate: spec.forceRotate.nonZero)
        Raft = .usual
        TaskDefaults = Docker.TaskDefaults()
        guard spec.protections != ClusterModel.Protections() else { return }
        Protections = Docker.Protections(
            IsolateIngress: spec.protections.isolatesIngress, AppArmor: spec.protections.usesAppArmor)
    }
}

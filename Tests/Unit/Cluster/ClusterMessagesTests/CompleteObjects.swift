import ClusterModel
import NodeExchange
import Primitives

/// One object of each kind, with a distinct value in every field, so that swapped fields are detected.
///
/// Leave newly added fields at their defaults here: the bytes in ``GoldenBytesTests`` were written by versions without
/// them.
enum CompleteObjects {
    static let named: KeyValuePairs<String, ClusterObject> = [
        "cluster": .cluster(cluster), "node": .node(node), "service": .service(service), "task": .task(task),
        "network": .network(network), "secret": .secret(secret), "config": .config(config),
        "revision": .revision(revision),
    ]
    static let all = named.map(\.value)

    private static func meta(_ first: UInt64) -> Meta {
        Meta(version: first, specVersion: first + 1, createdAt: at(first + 2), updatedAt: at(first + 3))
    }
    private static func at(_ nanoseconds: UInt64) -> Timestamp { Timestamp(nanoseconds: Int64(nanoseconds)) }
    private static func subnet(_ third: UInt8) -> IPv4Network {
        guard let network = IPv4Network(address: IPv4Address(10, 0, third, 0), prefixLength: 24) else {
            preconditionFailure("a prefix length of 24 is valid")
        }
        return network
    }

    static let login = RegistryLogin(
        registry: "registry.example.com", auth: RegistryAuth(username: "reader", password: "of images"),
        updatedAt: at(1))

    static let cluster = Cluster(
        id: ClusterID(value: 1), meta: meta(10),
        spec: ClusterSpec(
            labels: ["cluster": "label"], taskHistoryLimit: 14, heartbeatPeriod: .seconds(15),
            certificateValidity: .seconds(16),
            forceRotate: 17),
        authority: Authority(
            rootCertificate: "root", signingKey: "key",
            earlier: [EarlierRoot(certificate: "earlier", signingKey: "its key", crossSigned: "crossed")],
            trustDigest: [UInt8](repeating: 18, count: 32)),
        tokens: JoinTokens(workerSecret: "worker", managerSecret: "manager"), addressPools: [subnet(19)],
        subnetPrefixLength: 20,
        dataPathPort: 21, revocations: [.node(NodeID(value: 22)), .member(23)], lineage: 24, logins: [login],
        images: [
            ClusterImage(
                repository: "shop", tag: "2", digest: "sha256:aa",
                platform: Platform(architecture: "amd64", os: "linux"))
        ])

    static let node = Node(
        id: NodeID(value: 2), meta: meta(30),
        spec: NodeSpec(labels: ["zone": "eu"], role: .manager, availability: .drain),
        description: NodeDescription(
            hostname: "n2", os: "linux", architecture: "arm64",
            resources: Resources(
                nanoCPUs: 34, memoryBytes: 35,
                generic: [
                    GenericResource(kind: "gpu", amount: .named(["a", "b"])),
                    GenericResource(kind: "ssd", amount: .count(36)),
                ]), engineVersion: "0.3.0", engineLabels: ["disk": "fast"],
            overlayKey: [UInt8](repeating: 37, count: 32),
            overlayEndpoint: "10.1.1.1:4789",
            certificate: CertificateInfo(
                issuerSubject: [38], issuerPublicKey: [39], trustDigest: [UInt8](repeating: 40, count: 32),
                expiresAt: at(41),
                keyDigest: [UInt8](repeating: 42, count: 32)), agentPort: 2378,
            volumes: [
                NodeVolume(
                    name: "data", usedAt: at(43), usedBy: "shop_db", isMounted: true, service: ServiceID(value: 44))
            ]),
        status: NodeStatus(state: .down, message: "no heartbeat", address: "10.1.1.1", since: at(45)),
        manager: ManagerStatus(raftID: 46, address: "10.1.1.1:2377"),
        attachments: [
            ContainerAttachment(
                container: TaskID(value: 47), network: NetworkID(value: 48), names: ["api"],
                asked: IPv4Address(10, 0, 0, 49),
                outcome: .given(IPv4Address(10, 0, 0, 50))),
            ContainerAttachment(
                container: TaskID(value: 51), network: NetworkID(value: 52), names: [],
                outcome: .refused("no address is left")),
        ])

    static let service: Service = {
        var service = Service(
            id: ServiceID(value: 3), meta: meta(60), spec: serviceSpec, taskVersion: 64, previousSpec: formerSpec,
            update: UpdateStatus(
                state: .rollbackPaused, startedAt: at(65), completedAt: at(66), message: "a task failed"),
            ports: [port], virtualIPs: [VirtualIP(network: NetworkID(value: 67), address: IPv4Address(10, 0, 0, 68))],
            rebalance: Rebalance(state: .stopped, startedAt: at(69), completedAt: at(70), message: "no room"),
            homes: [71: NodeID(value: 72)],
            job: JobStatus(startedAt: at(73), decidedUntil: at(74), obstacle: "it runs"),
            autoscale: AutoscaleStatus(asked: 75, changedAt: at(76), message: "busy"))
        return service
    }()

    static let formerSpec = ServiceSpec(
        name: "former", task: TaskSpec(container: ContainerSpec(image: "shop:1")),
        mode: .replicatedJob(completions: 77, concurrent: 78))

    static let port = PortConfig(
        name: "web", protocol: .udp, targetPort: 80, publishedPort: 8080, mode: .host, hostAddress: "127.0.0.1")

    static let serviceSpec = ServiceSpec(
        name: "shop_web", labels: ["service": "label"], task: taskSpec, mode: .replicated(79),
        update: UpdateConfig(
            parallelism: 80, delay: .seconds(81), failureAction: .rollback, monitor: .seconds(82),
            maxFailureRatio: 0.25,
            order: .startFirst),
        rollback: UpdateConfig(
            parallelism: 83, delay: .seconds(84), failureAction: .continue, monitor: .seconds(85), maxFailureRatio: 0.5,
            order: .stopFirst), endpointMode: .dnsrr, ports: [port])

    static let taskSpec: TaskSpec = {
        var spec = TaskSpec(
            container: containerSpec, limits: ResourceLimits(nanoCPUs: 90, memoryBytes: 91, pids: 92, swapBytes: 93),
            reservations: Resources(
                nanoCPUs: 94, memoryBytes: 95, generic: [GenericResource(kind: "gpu", amount: .count(96))]),
            restart: RestartPolicy(condition: .onFailure, delay: .seconds(97), maxAttempts: 98, window: .seconds(99)),
            placement: Placement(
                constraints: [
                    Constraint(key: .nodeLabel("zone"), .equal("eu")), Constraint(key: .role, .notEqual("manager")),
                    Constraint(key: .engineLabel("disk"), .among(["fast", "slow"])),
                    Constraint(key: .hostname, .notAmong(["n9"])),
                    Constraint(key: .nodeLabel("a"), .exists), Constraint(key: .nodeLabel("b"), .notExists),
                ], spread: ["node.labels.rack"], maxReplicasPerNode: 100,
                platforms: [Platform(architecture: "arm64", os: "linux")]),
            networks: [
                NetworkAttachmentSpec(
                    network: NetworkID(value: 101), aliases: ["www"], address: IPv4Address(10, 0, 0, 102))
            ], logDriver: LogDriver(name: "json-file", options: ["max-size": "20m"]), forceUpdate: 103)
        spec.namesSlotsAfterNodes = true
        return spec
    }()

    static let containerSpec: ContainerSpec = {
        var spec = ContainerSpec(image: "shop:2@sha256:bb")
        spec.labels = ["container": "label"]
        spec.command = ["command"]
        spec.arguments = ["argument"]
        spec.hostname = "host"
        spec.environment = ["A=b"]
        spec.workingDirectory = "/work"
        spec.user = "app"
        spec.groups = ["video"]
        spec.capabilitiesAdded = ["CAP_NET_ADMIN"]
        spec.capabilitiesDropped = ["CAP_CHOWN"]
        spec.sysctls = ["net.core.somaxconn": "110"]
        spec.ulimits = [Ulimit(name: "nofile", soft: 111, hard: 112)]
        spec.noNewPrivileges = true
        spec.initProcess = true
        spec.terminal = true
        spec.openStdin = true
        spec.readOnly = true
        spec.stopSignal = "SIGQUIT"
        spec.stopGracePeriod = .seconds(113)
        spec.healthcheck = Healthcheck(
            test: ["CMD", "true"], interval: .seconds(114), timeout: .seconds(115), startPeriod: .seconds(116),
            startInterval: .seconds(117), retries: 118)
        spec.mounts = mounts
        spec.secrets = [
            FileReference(id: SecretID(value: 119), name: "password", target: "db", uid: 120, gid: 121, mode: 0o440)
        ]
        spec.configs = [
            FileReference(id: ConfigID(value: 122), name: "site", target: "/etc/site", uid: 123, gid: 124, mode: 0o444)
        ]
        spec.hosts = ["10.0.0.1 db"]
        spec.dns = DNSConfig(nameservers: ["10.0.0.2"], search: ["example.com"], options: ["ndots:2"])
        spec.oomScoreAdjustment = 125
        spec.registryAuth = RegistryAuth(username: "owner", password: "of the registry")
        spec.host = host
        spec.startHooks = [
            ContainerHook(
                command: ["begin"], environment: ["C=d"], user: "root", workingDirectory: "/", isPrivileged: true)
        ]
        spec.stopHooks = [ContainerHook(command: ["end"])]
        spec.readiness = Readiness(
            .http(Readiness.HTTP(port: 126, path: "/ready", headers: ["Host": "shop"], statuses: [200...299])),
            interval: .seconds(127), timeout: .seconds(128), retries: 129, startPeriod: .seconds(130))
        return spec
    }()

    private static let mounts: [Mount] = {
        var bind = Mount(
            source: .bind(path: "/srv", propagation: .rslave, createsSource: true), target: "/bound", readOnly: true)
        bind.recursion = .writable
        return [
            bind,
            Mount(
                source: .volume(
                    name: "data", copiesImageContent: true,
                    definition: VolumeDefinition(driver: "nas", options: ["size": "1"], labels: ["volume": "label"])),
                target: "/data", subpath: "below"), Mount(source: .image("tools:1"), target: "/tools"),
            Mount(source: .tmpfs(sizeBytes: 131, mode: 0o1777), target: "/tmp"),
        ]
    }()

    private static let host: HostSettings = {
        var host = HostSettings()
        host.isPrivileged = true
        host.devices = [HostDevice(path: "/dev/fuse", target: "/dev/f", access: .all)]
        host.devicePermissions = [DevicePermission(.character, major: 140, minor: 141, access: .all)]
        host.sharesProcesses = true
        host.sharesHostname = true
        host.interProcess = .host
        host.sharedMemoryBytes = 142
        host.systemCalls = .profile("{}")
        host.maskedPaths = ["/proc/kcore"]
        host.readOnlyPaths = ["/proc/sys"]
        host.cpuShares = 143
        host.cpuQuota = 144
        host.cpuPeriod = 145
        host.realtimeRuntime = 146
        host.realtimePeriod = 147
        host.cpus = "0-1"
        host.memoryNodes = "0"
        host.swappiness = 60
        host.survivesOutOfMemory = true
        host.blockWeight = 148
        host.blockLimits = [BlockLimit(.writtenBytes, path: "/dev/sda", value: 149)]
        host.cgroupParent = "jobs"
        return host
    }()

    static let task = ClusterTask(
        id: TaskID(value: 4), meta: meta(160), serviceID: ServiceID(value: 164), slot: 165, nodeID: NodeID(value: 166),
        name: "shop_web.165", serviceName: "shop_web", serviceVersion: 167, spec: taskSpec, endpointMode: .dnsrr,
        ports: [port],
        networks: [
            NetworkAttachment(network: NetworkID(value: 168), address: IPv4Address(10, 0, 0, 169), aliases: ["www"])
        ], desiredState: .shutdown,
        status: TaskStatus(
            state: .running, timestamp: at(170), message: "started", error: "exit code 1",
            container: {
                var container = ContainerStatus(
                    containerID: "c1", pid: 171, exitCode: 172, health: .healthy, isReady: true)
                container.runningSince = at(173)
                return container
            }(), isServing: true), notBefore: at(174),
        genericResources: [GenericResource(kind: "gpu", amount: .named(["b"]))], preferredNode: NodeID(value: 175),
        awaitsSuccessor: true, stopsAfter: .seconds(176), reportsUsage: true, logins: [login], isOfJob: true,
        handsOnVolumes: true)

    static let network = Network(
        id: NetworkID(value: 5), meta: meta(180),
        spec: NetworkSpec(
            name: "front", labels: ["network": "label"], subnet: subnet(184), range: subnet(185),
            gateway: IPv4Address(10, 0, 0, 186), reserved: ["router": IPv4Address(10, 0, 0, 187)], isInternal: true,
            isAttachable: true, isIngress: true, driverOptions: ["mtu": "1400"]),
        allocation: NetworkAllocation(
            vni: 188, subnet: subnet(189), gateway: IPv4Address(10, 0, 0, 190), mtu: 1398,
            nodeAddresses: [NodeID(value: 191): IPv4Address(10, 0, 0, 192)]), isRemoved: true)

    static let secret = Secret(
        id: SecretID(value: 6), meta: meta(200), name: "password", labels: ["secret": "label"], data: [204],
        isTemplate: true)

    static let config = Config(
        id: ConfigID(value: 7), meta: meta(210), name: "site", labels: ["config": "label"], data: [214],
        isTemplate: true)

    static let revision = Revision(
        id: RevisionID(value: 8), meta: meta(220), subject: .stack("shop"), number: 224, since: at(225),
        services: [formerSpec],
        unchanged: ["db"])

    static let assignments = AssignmentMessage(
        kind: .incremental, sequence: 230, isLast: true,
        updates: [
            .task(task), .secret(secret), .config(config), .network(network),
            .endpoint(
                Shared(
                    NetworkEndpoint(
                        network: NetworkID(value: 231), task: TaskID(value: 232), node: NodeID(value: 233),
                        address: IPv4Address(10, 0, 0, 234), serviceName: "shop_web", taskName: "shop_web.1",
                        aliases: ["web"],
                        isServing: true, ports: [port], virtualIPs: [IPv4Address(10, 0, 0, 235)], ownNames: ["web.1"],
                        stack: "shop",
                        keepsClientAddress: true, isLost: true))),
            .service(
                ServiceEndpoint(
                    network: NetworkID(value: 236), service: ServiceID(value: 237),
                    virtualIPs: [IPv4Address(10, 0, 0, 238)],
                    name: "shop_db", aliases: ["db"], stack: "store")),
            .peer(
                OverlayPeer(
                    node: NodeID(value: 239), key: [UInt8](repeating: 240, count: 32), endpoint: "10.1.1.2:4789")),
        ],
        removals: [
            .task(TaskID(value: 241)), .secret(SecretID(value: 242)), .config(ConfigID(value: 243)),
            .network(NetworkID(value: 244)),
            .endpoint(NetworkID(value: 245), TaskID(value: 246)),
            .service(NetworkID(value: 247), ServiceID(value: 248)),
            .peer(NodeID(value: 249)),
        ], managers: ["10.1.1.1:2377"], managerNodes: [NodeID(value: 250)], removedNodes: [NodeID(value: 251)],
        heartbeatPeriod: .seconds(5), role: .manager(raftID: 252), trustDigest: [UInt8](repeating: 253, count: 32),
        wantsAnswer: true)
}

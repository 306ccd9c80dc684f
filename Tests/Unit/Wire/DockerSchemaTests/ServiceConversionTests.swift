import ClusterModel
import DockerSchema
import Primitives
import Testing

@Suite struct ServiceConversionTests {
    @Test func aFullSpecSurvivesTheWayThroughJSON() throws {
        let spec = try Samples.fullSpec()
        let body = try RequestBody(decoding: DockerJSON.encode(Docker.ServiceSpec(spec)), as: Docker.ServiceSpec.self)
        let back = try ServiceSpec(body.value, resolving: Samples.references)
        #expect(back == spec)
        #expect(try body.warnings().isEmpty)
    }

    @Test func aMinimalSpecGetsDockersDefaults() throws {
        let spec = try Samples.read(#"{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"nginx"}}}"#).spec
        let task = TaskSpec(container: ContainerSpec(image: "nginx"))
        #expect(spec == ServiceSpec(name: "web", task: task, endpointMode: .vip))
    }

    @Test func virtualIPsAreReportedWithTheirNetworks() throws {
        let id = NetworkID(value: 7)
        let subnet = try #require(IPv4Network("10.0.1.0/24"))
        var network = Network(
            id: id, spec: NetworkSpec(name: "front"),
            allocation: NetworkAllocation(vni: 4097, subnet: subnet, gateway: IPv4Address(10, 0, 1, 1), mtu: 1398))
        // Docker reports one virtual IP per network, and its clients rely on that.
        network.spec.ipv6Subnet = IPv6Network("fd00:1::/64")
        let service = Service(
            id: ServiceID(value: 1), spec: try Samples.fullSpec(),
            virtualIPs: [VirtualIP(network: id, address: IPv4Address(10, 0, 1, 5))])
        let told = Docker.Service(service) { [network] in $0 == id ? network : nil }
        #expect(
            told.Endpoint.VirtualIPs == [Docker.EndpointVirtualIP(NetworkID: id.description, Addr: "10.0.1.5/24")])
    }

    @Test func logOptionsWithoutADriverAreTheDefaultOnes() throws {
        func driver(_ json: String) throws -> LogDriver? {
            try Samples.read(#"{"TaskTemplate":{"ContainerSpec":{"Image":"a"},"LogDriver":\#(json)}}"#).spec.task
                .logDriver
        }
        #expect(try driver("{}") == nil)
        #expect(
            try driver(#"{"Options":{"max-size":"1m"}}"#) == LogDriver(name: "json-file", options: ["max-size": "1m"]))
    }

    /// An expected value of nil means an error.
    @Test(arguments: [
        (#"{"Name":"local"}"#, VolumeDefinition()),
        (
            #"{"Name":"rexray/ebs","Options":{"size":"20"}}"#,
            VolumeDefinition(driver: "rexray/ebs", options: ["size": "20"])
        ),
        (
            #"{"Name":"local","Options":{"type":"nfs","device":":/a","o":"addr=nas,rw"}}"#,
            VolumeDefinition(options: ["type": "nfs", "device": ":/a", "o": "addr=nas,rw"])
        ),
        (
            #"{"Options":{"type":"tmpfs","device":"tmpfs","size":"10m"}}"#,
            VolumeDefinition(options: ["type": "tmpfs", "device": "tmpfs", "size": "10m"])
        ),
        (#"{"Options":{"type":"nfs"}}"#, nil), (#"{"Options":{"o":"bind","type":"none"}}"#, nil),
        (#"{"Options":{"colour":"red"}}"#, nil), (#"{"Options":{"size":"10g"}}"#, nil),
        (#"{"Options":{"type":"tmpfs","device":"tmpfs","size":"much"}}"#, nil),
        (#"{"Options":{"type":"cifs","device":"//nas:445/a"}}"#, nil),
    ])
    func aVolumesDriverAndOptionsAreReadOrRejected(driver: String, expected: VolumeDefinition?) throws {
        let mount = #"{"Type":"volume","Source":"v","Target":"/v","VolumeOptions":{"DriverConfig":\#(driver)}}"#
        let json = #"{"TaskTemplate":{"ContainerSpec":{"Image":"a","Mounts":[\#(mount)]}}}"#
        do {
            let read = try Samples.read(json)
            #expect(read.warnings == [])
            #expect(read.spec.task.container.mounts.first?.volume == expected)
        } catch let failure as Failure {
            let field = "TaskTemplate.ContainerSpec.Mounts[0].VolumeOptions.DriverConfig.Options: "
            #expect(expected == nil && failure.message.hasPrefix(field), "\(failure.message)")
        }
    }

    @Test func aSpecFromDockersClientIsReadWithoutWarnings() throws {
        let json = """
            {"Name":"web","Labels":{},"TaskTemplate":{"ContainerSpec":{"Image":"nginx:1@sha256:aa","Init":false,
            "StopGracePeriod":10000000000,"DNSConfig":{},"Isolation":"default"},
            "Resources":{"Limits":{"MemoryBytes":67108864},"Reservations":{}},
            "RestartPolicy":{"Condition":"any","Delay":5000000000,"MaxAttempts":0},
            "Placement":{"Platforms":[{"Architecture":"amd64","OS":"linux"}]},"ForceUpdate":0},
            "Mode":{"Replicated":{"Replicas":2}},
            "UpdateConfig":{"Parallelism":1,"FailureAction":"pause","Monitor":5000000000,"MaxFailureRatio":0,
            "Order":"stop-first"},
            "EndpointSpec":{"Ports":[{"Protocol":"tcp","TargetPort":80,"PublishedPort":8080,"PublishMode":"ingress"}]}}
            """
        let (spec, warnings) = try Samples.read(json)
        #expect(warnings == [])
        #expect(spec.mode == .replicated(2))
        #expect(spec.task.limits.memoryBytes == 64 << 20)
        #expect(spec.ports == [PortConfig(targetPort: 80, publishedPort: 8080)])
        #expect(spec.task.placement.platforms == [Platform(architecture: "amd64", os: "linux")])
    }

    @Test func anUnsupportedSettingIsNamedInAWarning() throws {
        let json = """
            {"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"nginx","Privileges":
            {"SELinuxContext":{"Disable":false,"User":"u"},"CredentialSpec":{"File":"f"},"NoNewPrivileges":true}},
            "Resources":{"MemorySwappiness":100}}}
            """
        #expect(
            try Samples.read(json).warnings == [
                "TaskTemplate.ContainerSpec.Privileges.SELinuxContext.User is not supported and was ignored",
                "TaskTemplate.ContainerSpec.Privileges.CredentialSpec is not supported and was ignored",
            ])
    }

    @Test func aSwapLimitRoundTripsAndRequiresAMemoryLimit() throws {
        func resources(_ text: String) -> String {
            #"{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"a"},"Resources":{\#(text)}}}"#
        }
        for swap in [-1, 0, 100] as [Int64] {
            let read = try Samples.read(resources(#""Limits":{"MemoryBytes":64},"SwapBytes":\#(swap)"#))
            #expect(read.spec.task.limits.swapBytes == swap)
            #expect(Docker.TaskSpec(read.spec.task).Resources?.SwapBytes == swap)
        }
        for text in [#""SwapBytes":100"#, #""Limits":{"MemoryBytes":64},"SwapBytes":-2"#] {
            let failure = #expect(throws: Failure.self) { try Samples.read(resources(text)) }
            #expect(failure?.message.hasPrefix("TaskTemplate.Resources.SwapBytes ") == true)
        }
    }

    @Test(arguments: [
        (#"{"TaskTemplate":{"ContainerSpec":{"Image":7}}}"#, "TaskTemplate.ContainerSpec.Image: expected a string"),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a","Env":"A=1"}}}"#,
            "TaskTemplate.ContainerSpec.Env: expected a list"
        ),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a","Mounts":[{"Type":"bind","Source":"x","Target":"/t"}]}}}"#,
            "TaskTemplate.ContainerSpec.Mounts[0].Source: \"x\" is not an absolute path of the node"
        ),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"},"RestartPolicy":{"Condition":"often"}}}"#,
            "TaskTemplate.RestartPolicy.Condition: \"often\" is not one of none, on-failure, any"
        ),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}},"UpdateConfig":{"MaxFailureRatio":2}}"#,
            "UpdateConfig.MaxFailureRatio: 2.0 is not between 0 and 1"
        ),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}},"EndpointSpec":{"Ports":[{"PublishedPort":80}]}}"#,
            "EndpointSpec.Ports[0].TargetPort is missing"
        ),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"},"Resources":{"Reservations":{"GenericResources":[{}]}}}}"#,
            "TaskTemplate.Resources.Reservations.GenericResources[0]: NamedResourceSpec or DiscreteResourceSpec is "
                + "required"
        ),
        (#"{"Name":"web"}"#, "TaskTemplate is missing"),
        (
            #"{"TaskTemplate":{"ContainerSpec":{"Image":"a","Secrets":[{"SecretName":"lost"}]}}}"#,
            "secret lost not found"
        ),
    ])
    func aMalformedFieldIsNamed(json: String, message: String) {
        let failure = #expect(throws: Failure.self) { try Samples.read(json) }
        #expect(failure?.message == message)
        #expect(failure?.code == .invalidArgument)
    }

    @Test func jobsHaveDockersDefaults() throws {
        func job(_ mode: String, _ rest: String = "") throws -> ServiceSpec {
            try Samples.read(#"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}\#(rest)},"Mode":{\#(mode)}}"#).spec
        }
        #expect(try job(#""ReplicatedJob":{}"#).mode == .replicatedJob(completions: 1, concurrent: 1))
        #expect(
            try job(#""ReplicatedJob":{"MaxConcurrent":2}"#).mode == .replicatedJob(completions: 2, concurrent: 2))
        #expect(
            try job(#""ReplicatedJob":{"TotalCompletions":5}"#).mode == .replicatedJob(completions: 5, concurrent: 1))
        let global = try job(#""GlobalJob":{}"#, #","RestartPolicy":{"Condition":"any","MaxAttempts":3}"#)
        #expect(global.mode == .globalJob)
        #expect(global.task.restart == RestartPolicy(condition: .onFailure, maxAttempts: 3))
        let failure = #expect(throws: Failure.self) {
            try Samples.read(
                #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}},"Mode":{"GlobalJob":{}},"UpdateConfig":{}}"#)
        }
        #expect(failure?.message == "UpdateConfig: Jobs may not have an update config")
    }

    @Test(arguments: [ServiceMode.replicatedJob(completions: 5, concurrent: 2), .globalJob])
    func aJobSurvivesTheWayThroughJSON(mode: ServiceMode) throws {
        var spec = try Samples.fullSpec()
        spec.mode = mode
        spec.adaptToJob()
        let text = try DockerJSON.text(Docker.ServiceSpec(spec))
        #expect(!text.contains("UpdateConfig") && !text.contains("RollbackConfig"))
        #expect(try Samples.read(text).spec == spec)
    }

    /// Docker's client counts a job's slots from 0, and waits forever if one is missing.
    @Test func jobTasksUseDockersSlotsAndDesiredStates() {
        func told(_ slot: UInt64, _ desired: TaskState, _ state: TaskState) -> Docker.Task {
            let task = ClusterTask(
                id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: slot, name: "job.0.1", serviceName: "job",
                serviceVersion: 7, spec: TaskSpec(container: ContainerSpec(image: "a")), desiredState: desired,
                status: TaskStatus(state: state), isOfJob: true)
            return Docker.Task(task) { _ in nil }
        }
        #expect(told(1, .running, .running).Slot == nil)
        #expect(told(2, .running, .running).Slot == 1)
        #expect(told(1, .running, .running).JobIteration == Docker.ObjectVersion(Index: 7))
        #expect(told(1, .running, .running).DesiredState == "complete")
        #expect(told(1, .ready, .ready).DesiredState == "ready")
        #expect(told(1, .shutdown, .complete).DesiredState == "complete")
        #expect(told(1, .running, .failed).DesiredState == "shutdown")
        #expect(told(1, .shutdown, .running).DesiredState == "shutdown")
    }
}

enum Samples {
    static let network = NetworkID(value: 1)
    static let secret = Secret(id: SecretID(value: 2), name: "key", data: [1])
    static let config = Config(id: ConfigID(value: 3), name: "conf", data: [2])

    static let references = References(
        network: { text throws(Failure) in
            guard text == network.description else { throw Failure(.invalidArgument, "network \(text) not found") }
            return network
        },
        secret: { text throws(Failure) in
            guard text == secret.id.description else { throw Failure(.invalidArgument, "secret \(text) not found") }
            return secret
        },
        config: { text throws(Failure) in
            guard text == config.id.description else { throw Failure(.invalidArgument, "config \(text) not found") }
            return config
        })

    static func read(_ json: String) throws -> (spec: ServiceSpec, warnings: [String]) {
        let body = try RequestBody(decoding: Array(json.utf8), as: Docker.ServiceSpec.self)
        return (try ServiceSpec(body.value, resolving: references), try body.warnings())
    }

    /// Every field has a non-default value.
    static func fullHost() -> HostSettings {
        var host = HostSettings()
        host.isPrivileged = true
        host.devices = [
            HostDevice(path: "/dev/dri", target: "/dev/dri"),
            HostDevice(path: "/dev/a", target: "/dev/b", access: .read),
        ]
        host.deviceRequests = [DeviceRequest(kind: "a.com/card", choice: .named(["0"])), .ofRuntime]
        host.devicePermissions = [
            DevicePermission(.character, major: 13, minor: nil, access: .all),
            DevicePermission(.any, major: nil, minor: nil, access: [.read, .makeNode]),
        ]
        host.sharesProcesses = true
        host.interProcess = .host
        host.sharedMemoryBytes = 1 << 30
        host.systemCalls = .profile(#"{"defaultAction":"SCMP_ACT_ERRNO"}"#)
        host.maskedPaths = []
        host.readOnlyPaths = ["/proc/sys"]
        host.cpuShares = 512
        host.cpus = "0-3,5"
        host.memoryNodes = "0"
        host.swappiness = 0
        host.survivesOutOfMemory = true
        host.blockWeight = 10
        host.blockLimits = BlockLimit.Kind.allCases.map { BlockLimit($0, path: "/dev/\($0)", value: 100) }
        (host.cgroupParent, host.realtimeRuntime, host.realtimePeriod) = ("batch.slice", 95_000, 1_000_000)
        return host
    }

    /// Every field of the model has a non-default value.
    static func fullSpec() throws -> ServiceSpec {
        var container = ContainerSpec(image: "nginx@sha256:aa")
        container.labels = ["a": "b"]
        container.command = ["/entry"]
        container.arguments = ["serve"]
        container.hostname = "h-{{.Task.Slot}}"
        container.environment = ["A=1"]
        container.workingDirectory = "/w"
        container.user = "1:2"
        container.groups = ["audio"]
        container.capabilitiesAdded = ["NET_ADMIN"]
        container.capabilitiesDropped = ["CHOWN"]
        container.sysctls = ["net.core.somaxconn": "1"]
        container.ulimits = [Ulimit(name: "nofile", soft: 1, hard: -1)]
        container.noNewPrivileges = true
        container.initProcess = true
        container.terminal = true
        container.openStdin = true
        container.readOnly = true
        container.stopSignal = "SIGINT"
        container.stopGracePeriod = .seconds(3)
        container.healthcheck = Healthcheck(
            test: ["CMD-SHELL", "true"], interval: .seconds(1), timeout: .seconds(2), startPeriod: .seconds(3),
            startInterval: .milliseconds(5), retries: 4)
        container.mounts = [
            Mount(source: .bind(path: "/src", propagation: .rshared, createsSource: true), target: "/a"),
            Mount(
                source: .volume(
                    name: "data", copiesImageContent: false,
                    definition: VolumeDefinition(driver: "nas", options: ["a": "b"], labels: ["c": "d"])),
                target: "/b", readOnly: true),
            Mount(source: .tmpfs(sizeBytes: 1 << 20, mode: 0o700), target: "/c"),
            Mount(source: .volume(name: "data", copiesImageContent: true), target: "/d", subpath: "a/b"),
            Mount(source: .image("tools:1"), target: "/e", readOnly: true, subpath: "bin"),
            Mount(
                source: .bind(path: "/", propagation: .rprivate, createsSource: false), target: "/f", readOnly: true,
                recursion: .readonly),
        ]
        container.secrets = [
            FileReference(id: secret.id, name: secret.name, target: "k", uid: 1, gid: 2, mode: 0o400)
        ]
        container.configs = [FileReference(id: config.id, name: config.name, target: "/etc/conf")]
        container.hosts = ["10.0.0.1 db"]
        container.dns = DNSConfig(nameservers: ["1.1.1.1"], search: ["lan"], options: ["ndots:1"])
        container.oomScoreAdjustment = 100
        container.host = fullHost()
        container.startHooks = [
            ContainerHook(
                command: ["chown", "1", "/b"], environment: ["A=1"], user: "0", workingDirectory: "/",
                isPrivileged: true)
        ]
        container.stopHooks = [ContainerHook(command: ["flush"])]
        container.startSteps = container.startHooks
        container.startSteps[0].image = "tool:1"
        container.readiness = Readiness(.tcp(80))
        let task = TaskSpec(
            container: container, limits: ResourceLimits(nanoCPUs: 1, memoryBytes: 2, pids: 3),
            reservations: Resources(
                nanoCPUs: 4, memoryBytes: 5, generic: [GenericResource(kind: "gpu", amount: .count(2))]),
            restart: RestartPolicy(condition: .onFailure, delay: .seconds(1), maxAttempts: 2, window: .seconds(3)),
            placement: Placement(
                constraints: [
                    try Constraint(parsing: "node.labels.zone!=eu"), try Constraint(parsing: "node.labels.a in (b, c)"),
                ], spread: ["node.labels.rack"], maxReplicasPerNode: 2,
                platforms: [Platform(architecture: "arm64", os: "linux")]),
            networks: [
                NetworkAttachmentSpec(network: network, aliases: ["w"], address: IPv4Address(10, 0, 1, 7))
            ],
            logDriver: LogDriver(name: "json-file", options: ["max-size": "1m"]), forceUpdate: 9)
        let update = UpdateConfig(
            parallelism: 0, delay: .seconds(1), failureAction: .rollback, monitor: .seconds(2), maxFailureRatio: 0.5,
            order: .startFirst)
        return ServiceSpec(
            name: "web", labels: ["x": "y", "swarm.readiness.tcp": "80"], task: task, mode: .global, update: update,
            rollback: UpdateConfig(failureAction: .continue), endpointMode: .dnsrr,
            ports: [
                PortConfig(
                    name: "http", protocol: .udp, targetPort: 80, publishedPort: 81, mode: .host,
                    hostAddress: "10.1.0.1"),
                PortConfig(targetPort: 90),
            ])
    }
}

import ClusterModel
import ClusterState
import Primitives
import TestSupport
import Testing

@testable import Access

/// Sets every field of a service's spec as a deployer. A new field fails `everyFieldHasARow` until it has a decision in
/// `DecidedFields` and a row here.
@Suite struct DeployerMatrixTests {
    private struct Row {
        /// The refusals' exceptions: none if the setting is free, and nil for one that nothing lifts.
        var lifts: [Allowance?]
        var spec: ServiceSpec
        var line: Int
    }

    private static func free(line: Int = #line, _ change: (inout ServiceSpec) -> Void) -> Row {
        Row(lifts: [], spec: TwoTeams.spec().with(change), line: line)
    }

    private static func needs(
        _ kind: Allowance.Kind, _ value: String = "", line: Int = #line, _ change: (inout ServiceSpec) -> Void
    ) -> Row {
        Row(lifts: [Allowance(kind, value)], spec: TwoTeams.spec().with(change), line: line)
    }

    private static func never(line: Int = #line, _ change: (inout ServiceSpec) -> Void) -> Row {
        Row(lifts: [nil], spec: TwoTeams.spec().with(change), line: line)
    }

    private static var rows: [Row] { serviceRows + taskRows + containerRows + hostRows + mountRows }

    private static var serviceRows: [Row] {
        [
            free { $0.labels["team"] = "red" },
            free { $0.labels["swarm.sticky"] = "true" },
            free { $0.labels["swarm.quorum"] = "etcd" },
            free { $0.labels["swarm.auto-update"] = "@weekly" },
            needs(.label, "swarm.future") { $0.labels["swarm.future"] = "1" },
            free { $0.labels[Affinity.without.label] = "db" },
            needs(.service, "blog_db") { $0.labels[Affinity.without.label] = "blog_db" },
            needs(.host, "shop.example.com") { $0.route("shop.example.com") },
            free { $0.mode = .global },
            needs(.replicas, "101") { $0.mode = .replicated(101) },
            free { ($0.update.parallelism, $0.rollback.order, $0.endpointMode) = (2, .startFirst, .vip) },
            free { $0.ports = [PortConfig(name: "web", targetPort: 80, mode: .host, hostAddress: "127.0.0.1")] },
            needs(.port, "53/udp") { $0.ports = [PortConfig(protocol: .udp, targetPort: 53, publishedPort: 53)] },
        ]
    }

    private static var taskRows: [Row] {
        let (own, foreign) = (NetworkID(value: TwoTeams.own), NetworkID(value: TwoTeams.foreign))
        return [
            free { $0.task.limits = ResourceLimits(nanoCPUs: 1, memoryBytes: 1, pids: 1, swapBytes: 1) },
            free { $0.task.reservations = Resources(nanoCPUs: 1, memoryBytes: 1) },
            needs(.device, "gpu") { $0.task.reservations.generic = [GenericResource(kind: "gpu", amount: .count(1))] },
            free { ($0.task.restart.maxAttempts, $0.task.forceUpdate, $0.task.namesSlotsAfterNodes) = (1, 1, true) },
            free { ($0.task.isConfined, $0.task.placement.avoidsManagers) = (true, true) },
            free { $0.task.placement = Placement(spread: ["node.id"], maxReplicasPerNode: 1, platforms: [Platform()]) },
            free { $0.task.placement.constraints = [Constraint(key: .role, .equal("worker"))] },
            needs(.managers) { $0.task.placement.constraints = [Constraint(key: .role, .equal("manager"))] },
            free {
                $0.task.networks = [
                    NetworkAttachmentSpec(network: own, aliases: ["any.example.com"], address: IPv4Address(value: 9))
                ]
            },
            needs(.network, "blog_net") {
                $0.task.networks = [NetworkAttachmentSpec(network: foreign, aliases: ["web"])]
            },
            needs(.network, "host") { $0.task.networks = [NetworkAttachmentSpec(network: PredefinedNetwork.host.id)] },
            needs(.network, "bridge") {
                $0.task.networks = [NetworkAttachmentSpec(network: PredefinedNetwork.bridge.id)]
            },
            free { $0.task.networks = [NetworkAttachmentSpec(network: PredefinedNetwork.loopback.id)] },
            free { $0.task.logDriver = LogDriver(name: "local", options: ["max-size": "1m"]) },
            needs(.logDriver, "default") {
                $0.task.logDriver = LogDriver(name: "", options: ["gelf-address": "udp://a:1"])
            },
            needs(.logDriver, "syslog") { $0.task.logDriver = LogDriver(name: "syslog") },
        ]
    }

    private static var containerRows: [Row] {
        let hook = ContainerHook(command: ["a"], environment: ["A=1"], user: "root", workingDirectory: "/")
        let privileged = ContainerHook(command: ["a"], isPrivileged: true)
        return [
            free { $0.task.container.image = "shop/web:2" },
            needs(.image, "blog/web") { $0.task.container.image = "blog/web:1" },
            never { $0.task.container.image = "sha256:b" },
            free { $0.task.container.labels["team"] = "red" },
            never { $0.task.container.labels = TwoTeams.labels("blog") },
            never { $0.task.container.labels["com.docker.swarm.service.name"] = "blog_db" },
            free { ($0.task.container.command, $0.task.container.arguments) = (["a"], ["b"]) },
            free { ($0.task.container.hostname, $0.task.container.environment) = ("a.example.com", ["A=1"]) },
            free { ($0.task.container.workingDirectory, $0.task.container.user) = ("/", "root") },
            free { ($0.task.container.groups, $0.task.container.capabilitiesDropped) = (["disk"], ["ALL"]) },
            free { $0.task.container.capabilitiesAdded = ["cap_net_bind_service"] },
            needs(.capability, "SYS_ADMIN") { $0.task.container.capabilitiesAdded = ["cap_sys_admin"] },
            needs(.capability, "ALL") { $0.task.container.capabilitiesAdded = ["all"] },
            free { $0.task.container.sysctls = ["net.core.somaxconn": "1024"] },
            needs(.setting, "sysctls") { $0.task.container.sysctls = ["kernel.core_pattern": "core"] },
            free { $0.task.container.ulimits = [Ulimit(name: "nofile", soft: 1, hard: 1)] },
            needs(.setting, "ulimits") { $0.task.container.ulimits = [Ulimit(name: "rtprio", soft: 1, hard: 1)] },
            free { ($0.task.container.noNewPrivileges, $0.task.container.initProcess) = (true, true) },
            free { ($0.task.container.terminal, $0.task.container.openStdin) = (true, true) },
            free { ($0.task.container.readOnly, $0.task.container.stopSignal) = (true, "INT") },
            free { ($0.task.container.stopGracePeriod, $0.task.container.hosts) = (.zero, ["192.0.2.1 a"]) },
            free { $0.task.container.healthcheck = Healthcheck(test: ["NONE"]) },
            free { $0.task.container.dns.search = ["example.com"] },
            free { $0.task.container.registryAuth = RegistryAuth(username: "a", password: "b") },
            free {
                $0.task.container.readiness = Readiness(
                    .tcp(4321), interval: .seconds(7), timeout: .seconds(7), retries: 7, startPeriod: .seconds(7))
            },
            free { $0.task.container.oomScoreAdjustment = 1 },
            needs(.setting, "oom_score_adj") { $0.task.container.oomScoreAdjustment = -1 },
            free { ($0.task.container.startHooks, $0.task.container.stopHooks) = ([hook], [hook]) },
            free { $0.task.container.startSteps = [hook] },
            needs(.setting, "privileged") { $0.task.container.startSteps = [privileged] },
            needs(.image, "blog/web") {
                $0.task.container.startSteps = [hook]
                $0.task.container.startSteps[0].image = "blog/web:1"
            },
            needs(.setting, "privileged") { $0.task.container.startHooks = [privileged] },
            needs(.setting, "privileged") { $0.task.container.stopHooks = [privileged] },
            free {
                $0.task.container.secrets = [
                    FileReference(
                        id: SecretID(value: TwoTeams.own), name: "shop_key", target: "a", uid: 1, gid: 1, mode: 1)
                ]
            },
            // The id and the name each count.
            needs(.secret, "blog_key") {
                $0.task.container.secrets = [
                    FileReference(id: SecretID(value: TwoTeams.foreign), name: "shop_key", target: "a")
                ]
            },
            needs(.secret, "blog_key") {
                $0.task.container.secrets = [
                    FileReference(id: SecretID(value: TwoTeams.own), name: "blog_key", target: "a")
                ]
            },
            free {
                $0.task.container.configs = [
                    FileReference(id: ConfigID(value: TwoTeams.own), name: "shop_conf", target: "a")
                ]
            },
            needs(.config, "blog_conf") {
                $0.task.container.configs = [
                    FileReference(id: ConfigID(value: TwoTeams.foreign), name: "blog_conf", target: "a")
                ]
            },
        ]
    }

    private static var hostRows: [Row] {
        func setting(_ name: String, line: Int = #line, _ change: (inout HostSettings) -> Void) -> Row {
            needs(.setting, name, line: line) { change(&$0.task.container.host) }
        }
        func limit(line: Int = #line, _ change: (inout HostSettings) -> Void) -> Row {
            free(line: line) { change(&$0.task.container.host) }
        }
        return [
            setting("privileged") { $0.isPrivileged = true },
            needs(.device, "/dev/fuse") {
                $0.task.container.host.devices = [HostDevice(path: "/dev/fuse", target: "/f")]
            },
            never { $0.task.container.host.devices = [HostDevice(path: "/dev/dri/../vda", target: "/f")] },
            needs(.device, "nvidia.com/gpu=all") {
                $0.task.container.host.deviceRequests = [DeviceRequest(kind: "", choice: .all)]
            },
            needs(.device, "nvidia.com/gpu=all") { $0.task.container.host.deviceRequests = [.ofRuntime] },
            setting("device_cgroup_rules") {
                $0.devicePermissions = [DevicePermission(.block, major: nil, minor: nil, access: .all)]
            },
            setting("pid") { $0.sharesProcesses = true },
            setting("uts") { $0.sharesHostname = true },
            setting("ipc") { $0.interProcess = .host },
            setting("security_opt") { $0.systemCalls = .all },
            setting("security_opt") { $0.systemCalls = .profile("{}") },
            setting("security_opt") { $0.maskedPaths = [] },
            setting("security_opt") { $0.readOnlyPaths = [] },
            setting("security_opt") { $0.appArmorProfile = HostSettings.noAppArmorProfile },
            setting("cgroup_parent") { $0.cgroupParent = "/" },
            setting("oom_score_adj") { $0.survivesOutOfMemory = true },
            setting("priority") { $0.cpuShares = 1025 },
            setting("priority") { $0.blockWeight = 1000 },
            setting("priority") { $0.blockLimits = [BlockLimit(.weight, path: "/dev/vda", value: 1000)] },
            setting("priority") { $0.realtimeRuntime = 1 },
            setting("priority") { $0.realtimePeriod = 1 },
            limit { ($0.interProcess, $0.sharedMemoryBytes, $0.swappiness) = (.none, 1, 0) },
            limit { ($0.cpuShares, $0.cpuQuota, $0.cpuPeriod, $0.cpus, $0.memoryNodes) = (2, 1, 1, "0", "0") },
            limit { ($0.blockWeight, $0.blockLimits) = (10, [BlockLimit(.reads, path: "/dev/vda", value: 1000)]) },
        ]
    }

    private static var mountRows: [Row] {
        func mount(_ lifts: [Allowance?], _ source: Mount.Source, readOnly: Bool = false, line: Int = #line) -> Row {
            Row(lifts: lifts, spec: TwoTeams.spec().mounting(source, readOnly: readOnly), line: line)
        }
        let plugin = VolumeDefinition(driver: "rexray")
        return [
            mount([], .tmpfs(sizeBytes: 1, mode: 0)),
            mount([], .image("shop/files@sha256:a")),
            mount([Allowance(.image, "blog/web")], .image("blog/web:1")),
            mount([], .path("/var/run/docker.sock")),
            mount([Allowance(.bind, "/run/swarm/swarm.sock")], .path("/run/swarm/swarm.sock")),
            mount([], .path("/etc/localtime"), readOnly: true),
            mount([Allowance(.bind, "/etc/localtime")], .path("/etc/localtime")),
            mount([Allowance(.bind, "/srv/shop:ro")], .path("/srv//./shop/"), readOnly: true),
            mount([Allowance(.bind, "/srv/shop")], .path("/srv/shop/{{.Task.Slot}}")),
            mount([nil], .path("/srv/shop/../blog")),
            mount([nil], .path(#"/srv/shop/{{".."}}/blog"#)),
            mount(
                [Allowance(.bind, "/srv"), Allowance(.setting, "propagation")],
                .bind(path: "/srv", propagation: .rshared, createsSource: true)),
            needs(.bind, "/srv") {
                $0.task.container.mounts = [
                    Mount(source: .path("/srv"), target: "/m", readOnly: true, recursion: .writable)
                ]
            },
            free { $0.task.container.mounts = [Mount(source: .named("shop_db_data"), target: "/m", subpath: "a")] },
            mount([], .named("")),
            mount([], .named("{{.Service.Name}}-{{.Task.Slot}}", labels: TwoTeams.labels("shop"))),
            mount([Allowance(.volume, "blog_data")], .named("blog_data")),
            mount([Allowance(.volume, "blog_data")], .named(#"{{"blog"}}_data"#)),
            mount([Allowance(.volume, "data-*")], .named("data-{{.Task.Slot}}")),
            needs(.volume, "blog_data") {
                $0.labels["v"] = "blog_data"
                $0 = $0.mounting(.named(#"{{index .Service.Labels "v"}}"#))
            },
            mount([nil], .named("shop_data", labels: TwoTeams.labels("blog"))),
            mount(
                [Allowance(.label, "swarm.volume.copy")], .named("shop_data", labels: ["swarm.volume.copy": "complete"])
            ),
            mount([], .named("shop_data", labels: ["swarm.standby": "30s"])),
            mount([Allowance(.backup, "/mnt/backup")], .named("shop_data", labels: ["swarm.backup": "/mnt/backup"])),
            mount([Allowance(.service, "blog_db")], .named("shop_data", labels: ["swarm.backup.service": "blog_db"])),
            mount([], .named("shop_data", options: ["type": "tmpfs", "device": "tmpfs", "o": "size=1m,uid=1"])),
            mount(
                [Allowance(.volumeDriver, "bind:/srv")],
                .named("shop_data", options: ["type": "tmpfs", "device": "/srv", "o": "bind"])),
            mount(
                [Allowance(.volumeDriver, "nfs:192.0.2.1:/shop")],
                .named("", options: ["type": "nfs", "device": ":/shop", "o": "addr=192.0.2.1,rw"])),
            mount(
                [Allowance(.volumeDriver, "rexray")],
                .volume(name: "shop_data", copiesImageContent: false, definition: plugin)),
        ]
    }

    @Test(arguments: ["create", "update", "rollback"])
    func eachSettingIsFreeOrRefusedUntilAllowed(operation: String) throws {
        for row in Self.rows {
            var teams = try TwoTeams()
            // A rollback returns to a spec that an administrator wrote.
            if operation == "rollback" { try teams.write(row.spec, by: .root) }
            if operation != "create" { try teams.write(TwoTeams.spec()) }
            #expect(teams.lifts(row.spec) == row.lifts, "line \(row.line)")
            let change = teams.change(to: row.spec)
            #expect(teams.refusals(change, by: .root).isEmpty, "line \(row.line)")
            if row.lifts.contains(nil) { continue }
            for lift in row.lifts.compactMap({ $0 }) { try teams.allow(lift) }
            #expect(try teams.write(row.spec).spec.task.isConfined, "line \(row.line)")
        }
    }

    @Test func everyFieldHasARow() {
        func check<Part: DecidedFields>(_ parts: (ServiceSpec) -> [Part]) {
            let set = Self.rows.flatMap { parts($0.spec) }.flatMap { FieldCoverage.differences($0, Part.unset) }
            #expect(FieldCoverage.fields(of: Part.unset).subtracting(set) == [], "\(Part.self)")
        }
        check { [$0] }
        check { $0.ports }
        check { [$0.task] }
        check { [$0.task.limits] }
        check { [$0.task.reservations] }
        check { [$0.task.placement] }
        check { $0.task.networks }
        check { $0.task.logDriver.map { [$0] } ?? [] }
        check { [$0.task.container] }
        check { [$0.task.container.host] }
        check { $0.task.container.readiness.map { [$0] } ?? [] }
        check { $0.task.container.startSteps + $0.task.container.startHooks }
        check { $0.task.container.secrets }
        check { $0.task.container.mounts }
        check { $0.task.container.mounts.compactMap(\.volume) }
    }

    @Test func aFieldWithoutADecisionIsRefused() {
        struct Grown: DecidedFields {
            var (known, new) = (0, 0)
            static var unset: Grown { Grown() }
            static func copy(_ from: Grown, to: inout Grown) { to.known = from.known }
        }
        var (value, findings) = (Grown(), Findings("service a", StackPolicy()))
        value.known = 1
        findings.check(value)
        #expect(findings.refusals.isEmpty)
        value.new = 1
        findings.check(value)
        #expect(findings.refusals.map(\.lift) == [nil])
    }
}

import ClusterModel
import Compose
import Testing

/// Host settings of a service's containers: privileges, namespaces, devices and limits.
@Suite struct HostTests {
    private func host(_ lines: String, files: [String: String] = [:]) throws -> HostSettings {
        let plan = try load(webFile(lines), files: files)
        #expect(plan.warnings.isEmpty, "\(plan.warnings)")
        return try #require(plan.services.first).spec.task.container.host
    }

    private func expect(_ lines: String, _ change: (inout HostSettings) -> Void) throws {
        var expected = HostSettings()
        change(&expected)
        #expect(try host(lines) == expected, "\(lines)")
    }

    @Test func eachKeyIsRead() throws {
        try expect("privileged: true") { $0.isPrivileged = true }
        try expect("pid: host") { $0.sharesProcesses = true }
        try expect("ipc: host") { $0.interProcess = .host }
        try expect("ipc: none") { $0.interProcess = .none }
        try expect("uts: host") { $0.sharesHostname = true }
        try expect("shm_size: 2gb") { $0.sharedMemoryBytes = 2 << 30 }
        try expect("oom_kill_disable: true") { $0.survivesOutOfMemory = true }
        try expect("cpu_shares: 73") { $0.cpuShares = 73 }
        try expect("cpuset: 0,1") { $0.cpus = "0,1" }
        try expect("mem_swappiness: 0") { $0.swappiness = 0 }
        try expect("device_cgroup_rules: ['c 1:3 mr', 'a 7:* rwm']") {
            $0.devicePermissions = [
                DevicePermission(.character, major: 1, minor: 3, access: [.read, .makeNode]),
                DevicePermission(.any, major: 7, minor: nil, access: .all),
            ]
        }
        try expect("security_opt: [seccomp=unconfined, 'systempaths:unconfined']") {
            $0.systemCalls = .all
            ($0.maskedPaths, $0.readOnlyPaths) = ([], [])
        }
    }

    @Test func devicesAreReadInBothForms() throws {
        try expect(
            """
            devices:
            - /dev/dri
            - "/dev/ttyUSB0:/dev/tty1:r"
            - /dev/fuse:rw
            - {source: /dev/a, target: /dev/b, permissions: rwm}
            - source: /dev/c
            """
        ) {
            $0.devices = [
                HostDevice(path: "/dev/dri", target: "/dev/dri"),
                HostDevice(path: "/dev/ttyUSB0", target: "/dev/tty1", access: .read),
                HostDevice(path: "/dev/fuse", target: "/dev/fuse", access: [.read, .write]),
                HostDevice(path: "/dev/a", target: "/dev/b"), HostDevice(path: "/dev/c", target: "/dev/c"),
            ]
        }
    }

    @Test func limitsOfDisksAreRead() throws {
        try expect(
            """
            blkio_config:
              weight: 300
              device_write_iops: [{path: /dev/sdb, rate: 30}]
              weight_device: [{path: /dev/sda, weight: 400}]
              device_read_bps: [{path: /dev/sdb, rate: '12mb'}]
            """
        ) {
            $0.blockWeight = 300
            $0.blockLimits = [
                BlockLimit(.weight, path: "/dev/sda", value: 400),
                BlockLimit(.readBytes, path: "/dev/sdb", value: 12 << 20),
                BlockLimit(.writes, path: "/dev/sdb", value: 30),
            ]
        }
    }

    @Test func aSeccompProfileIsReadRelativeToTheComposeFile() throws {
        let profile = #"{"defaultAction": "SCMP_ACT_ERRNO"}"#
        let read = try host("security_opt: ['seccomp:./p.json']", files: ["/srv/stack/p.json": profile])
        #expect(read.systemCalls == .profile(profile))
        // Only a warning: such files were deployable when the option was ignored, and must stay so.
        #expect(
            try warnings(webFile("security_opt: [seccomp=none.json]")) == [
                "compose.yml:4: services.web.security_opt[0] names none.json, which cannot be read: no such file; it is ignored"
            ])
    }

    @Test func valuesThatMatchTheDefaultsCauseNoWarning() throws {
        try expect(
            """
            pid: private
            ipc: shareable
            userns_mode: host
            cgroup: private
            privileged:
            shm_size: ""
            network_mode: ""
            security_opt: ['label:disable']
            devices: []
            """
        ) { _ in }
    }

    @Test func anAppArmorProfileIsKept() throws {
        for (option, profile) in [("apparmor=unconfined", "unconfined"), ("'apparmor:own'", "own")] {
            #expect(try web("security_opt: [\(option)]").spec.task.container.host.appArmorProfile == profile)
        }
    }

    @Test func swapIsMemswapLimitMinusTheMemoryLimit() throws {
        let limit = "\ndeploy: {resources: {limits: {memory: 1g}}}"
        for (value, swap) in [("3g", 2 << 30), ("-1", -1), ("1g", 0)] as [(String, Int64)] {
            let limits = try web("memswap_limit: \(value)" + limit).spec.task.limits
            #expect(limits == ResourceLimits(memoryBytes: 1 << 30, swapBytes: swap))
        }
        #expect(try web("memswap_limit: 0" + limit).spec.task.limits.swapBytes == nil)
        #expect(
            fault(webFile("memswap_limit: 1m" + limit)).hasPrefix(
                "compose.yml:4:20: services.web.memswap_limit is the limit of memory and swap together, so it must not be below the memory"
            ))
        #expect(
            try warnings(webFile("memswap_limit: 1g")) == [
                "compose.yml:4: services.web.memswap_limit is ignored: it needs deploy.resources.limits.memory too"
            ])
    }

    @Test func aNetworkModeAttachesThePredefinedNetwork() throws {
        for mode in ["host", "bridge", "none"] {
            let plan = try load(webFile("network_mode: \(mode)"))
            #expect(plan.services.first?.networks == [NetworkUse(network: mode, aliases: [])])
            #expect(plan.networks.isEmpty && plan.warnings.isEmpty)
            #expect(try web("network_mode: \(mode)\nnetworks:").networks == plan.services.first?.networks)
        }
        for mode in ["host", "none"] {
            let plan = try load(webFile("network_mode: \(mode)\nports: ['80:80']"))
            #expect(plan.services.first?.spec.ports == [])
            #expect(
                plan.warnings.map(\.description) == [
                    "compose.yml:5: services.web.ports is ignored: the service is in the network mode \(mode)"
                ])
        }
        let both = try load(webFile("networks: [back]\nnetwork_mode: host") + "networks: {back: }\n")
        #expect(both.services.first?.networks == [NetworkUse(network: "app_back", aliases: ["web"])])
        #expect(
            both.warnings.map(\.description) == [
                "compose.yml:5: services.web.network_mode is ignored: the service has networks"
            ])
    }

    /// Files with these keys must stay deployable, so they only get a warning.
    @Test(arguments: [
        ("network_mode: mine", "network_mode", "use networks"), ("pid: container:a", "pid", "may be on another node"),
        ("ipc: service:db", "ipc", "may be on another node"), ("cgroup: host", "cgroup", "one of its own"),
        ("userns_mode: remap", "userns_mode", "use host, preferred, auto or required"),
        ("pre_start: [{command: ./migrate}]\nscale: 2", "pre_start", "one replica; write x-pre-deploy"),
        ("pre_start: [{command: a}]\ndeploy: {mode: global}", "pre_start", "one replica"),
        ("pre_start: [{command: a, volumes: [/b]}]", "pre_start", "is not a setting of a step"),
        ("pre_start: [{user: root}]", "pre_start", "has no command"),
        (
            "pre_start: [{command: a}]\nvolumes: ['/srv/a:/a']\ndeploy: {update_config: {order: start-first}}",
            "pre_start", "would still use the data"
        ),
        ("volumes_from: [db]", "volumes_from", "declare the volumes under volumes"),
    ])
    func unsupportedHostKeysAreIgnoredWithAWarning(line: String, key: String, part: String) throws {
        let plan = try load(webFile(line))
        #expect(plan.services.first?.spec.task.container.hasHostSettings == false)
        let found = plan.warnings.map(\.description)
        #expect(plan.services.first?.spec.task.container.startSteps == [])
        #expect(found.count == 1 && found[0].contains(part), "\(found)")
        #expect(found.first?.hasPrefix("compose.yml:4: services.web.\(key) is not supported and ignored: ") == true)
    }

    @Test(arguments: [
        ("cap_add: [net_admin, CAP_SYS_PTRACE]", ""), ("volumes: ['/srv/dev:/data']", ""),
        ("labels: {swarm.userns: host}", ""),
        ("privileged: true", "it is privileged"), ("ipc: host", "its pid, ipc or uts is host"),
        ("cap_add: [IPC_LOCK]", "it adds the capability IPC_LOCK"), ("cap_add: [ALL]", "it adds the capability ALL"),
        ("use_api_socket: true", "it mounts the API socket"), ("volumes: ['/:/host']", "it mounts / of its node"),
        ("volumes: ['/mnt:/media:rslave']", "mounts propagate to its /media"),
    ])
    func aSpecShowsWhyAUserNamespaceDoesNotFit(line: String, obstacle: String) throws {
        let task = try load("services: {web: {image: x, userns_mode: auto, \(line)}}").services[0].spec.task
        #expect(task.container.userNamespace == .required)
        #expect((task.userNamespaceObstacle ?? "") == obstacle)
    }

    @Test func anOwnerGetsWhatItsSidecarsAskFor() throws {
        let plan = try load(
            """
            services:
              a: {image: x, network_mode: "container:torrent", sysctls: {net.ipv4.ip_forward: 1}}
              b:
                image: x
                container_name: torrent
                network_mode: service:vpn
                depends_on: {vpn: {condition: service_healthy}}
                deploy: {placement: {constraints: [node.role==worker]}}
              vpn: {image: x, depends_on: [a]}
            """)
        let tasks = plan.services.map(\.spec.task)
        let owner = plan.services[2].spec.name
        #expect(tasks.map { $0.container.labels[Sidecar.ownerLabel] } == [owner, owner, nil])
        #expect(tasks.map(\.awaitsHealthyOwner) == [false, true, false])
        #expect(tasks.map(\.container.sysctls.count) == [0, 0, 1])
        #expect(tasks.map(\.placement.constraints.count) == [0, 1, 1])
        #expect(plan.services.map { $0.dependencies.map(\.service) } == [["vpn"], ["vpn"], []])
        #expect(plan.warnings.count == 1 && plan.warnings[0].description.contains("vpn.depends_on a is ignored"))
    }

    @Test(arguments: [
        ("ports: ['80:80']", "ports cannot be combined"), ("dns: 10.0.0.1", "dns cannot be combined"),
        ("scale: 2", "pairs 2 replicas with 1 of vpn"),
    ])
    func aSidecarHasNoNetworkSettingsOrSpareReplicas(line: String, part: String) {
        let message = fault("services: {vpn: {image: x}, app: {image: x, network_mode: 'service:vpn', \(line)}}")
        #expect(message.contains(part), "\(message)")
    }

    @Test func aServiceCannotBeItsOwnSidecar() {
        #expect(fault(webFile("network_mode: service:web")).contains("is circular"))
    }

    /// The program must reach the internet through a VPN, so the key cannot be ignored.
    @Test(arguments: [
        ("network_mode: service:vpn", "4:19: services.web.network_mode service:vpn names no service of the"),
        ("network_mode: \"container:vpn\"", "4:19: services.web.network_mode container:vpn names no service of the"),
    ])
    func aNetworkOutsideOfTheFilesIsRejected(line: String, message: String) throws {
        #expect(fault(webFile(line)).hasPrefix("compose.yml:\(message)"), "\(fault(webFile(line)))")
        let empty = String(line.prefix { $0 != ":" }) + ":"
        #expect(fault(webFile(empty)) == "no error")
    }

    @Test(arguments: [
        ("privileged: maybe", "4:17: services.web.privileged must be true or false"),
        ("pid: mine", "4:10: services.web.pid must be one of host, private, not \"mine\""),
        ("ipc: mine", "4:10: services.web.ipc must be one of host, private, shareable, none"),
        ("uts: mine", "4:10: services.web.uts must be one of host"),
        ("uts: host\nhostname: a", "4:10: services.web.uts is host, which cannot be combined with a hostname"),
        ("shm_size: much", "4:15: services.web.shm_size must be a size such as 50M"),
        ("cpuset: 3-1", "4:13: services.web.cpuset must be a list such as 0-3,5"),
        ("devices: [dri]", "4:15: services.web.devices[0] must be HOST[:CONTAINER][:rwm] with absolute paths"),
        ("devices: ['/dev/a:q']", "4:15: services.web.devices[0] must be HOST[:CONTAINER][:rwm]"),
        ("device_cgroup_rules: [c]", "4:27: services.web.device_cgroup_rules[0] must be TYPE MAJOR:MINOR ACCESS"),
        ("blkio_config: {weight: 5}", "4:28: services.web.blkio_config.weight must be a whole number from 10 to 1000"),
        (
            "blkio_config: {device_read_bps: [{path: /a}]}",
            "4:38: services.web.blkio_config.device_read_bps[0] has no rate"
        ),
        ("post_start: [{user: a}]", "4:18: services.web.post_start[0] has no command"),
        ("volumes: [{type: image, target: /a}]", "4:15: services.web.volumes[0] is an image's mount without a source"),
        (
            "volumes: [{type: volume, target: /a, volume: {subpath: ../a}}]",
            "4:60: services.web.volumes[0].volume.subpath must be a relative path inside, not \"../a\""
        ),
    ])
    func aWrongValueIsRefusedWithItsPlace(lines: String, message: String) {
        let found = fault(webFile(lines))
        #expect(found.hasPrefix("compose.yml:" + message), "\(found)")
    }

    @Test func subpathsOfVolumesAndImagesAreMounted() throws {
        let mounts = try web(
            """
            volumes:
            - {type: volume, source: data, target: /a, volume: {subpath: logs/web}}
            - {type: image, source: "tools:1", target: /b, image: {subpath: bin}}
            - {type: image, source: "tools:2", target: /c}
            """, rest: "volumes: {data: {external: true}}\n"
        ).spec.task.container.mounts
        #expect(
            mounts == [
                Mount(source: .volume(name: "data", copiesImageContent: true), target: "/a", subpath: "logs/web"),
                Mount(source: .image("tools:1"), target: "/b", subpath: "bin"),
                Mount(source: .image("tools:2"), target: "/c"),
            ])
    }

    @Test func aStepWithTheImageOfItsServiceFollowsIt() throws {
        let steps =
            "[{command: a, image: 'docker.io/org/app:latest'}, {command: a, image: 'org/app:1'}, {image: org/app}]"
        let plan = try load("services: {web: {image: org/app, pre_start: \(steps)}}")
        #expect(plan.services.first?.spec.task.container.startSteps.map(\.image) == ["", "org/app:1", "org/app"])
    }

    @Test(arguments: [
        ("", "userns_mode: required", false), ("", "userns_mode: auto", false), ("x-swarm-edition: 2027", "", false),
        ("", "", true), ("x-swarm-edition: 2027", "userns_mode: host", true),
        ("x-swarm-edition: 2027", "network_mode: host", true),
    ])
    func aPrivilegedStepTakesNoUserNamespaceAway(top: String, key: String, runs: Bool) throws {
        let plan = try load("\(top)\nservices: {web: {image: i, pre_start: [{command: a, privileged: true}], \(key)}}")
        #expect(plan.services.first?.spec.task.container.startSteps.count == (runs ? 1 : 0))
        #expect(plan.warnings.contains { $0.description.contains("a privileged step cannot run") } == !runs)
    }

    @Test func stepsAreRead() throws {
        let plan = try load(
            webFile("pre_start: [{command: chown 1 /data, user: root, per_replica: false}, {image: 'tool:1'}]"))
        var second = ContainerHook(command: [])
        second.image = "tool:1"
        let container = try #require(plan.services.first).spec.task.container
        #expect(container.startSteps == [ContainerHook(command: ["chown", "1", "/data"], user: "root"), second])
        #expect(container.imageNames.contains("tool:1") && plan.warnings.isEmpty)
    }

    @Test func hooksAreRead() throws {
        let container = try web(
            """
            post_start:
            - {command: chown -R 1 /data, user: root, privileged: true, working_dir: /data, environment: [A=1, B, C]}
            pre_stop: [{command: [flush, --all]}]
            """, environment: ["B": "2"]
        ).spec.task.container
        #expect(
            container.startHooks == [
                ContainerHook(
                    command: ["chown", "-R", "1", "/data"], environment: ["A=1", "B=2"], user: "root",
                    workingDirectory: "/data", isPrivileged: true)
            ])
        #expect(container.stopHooks == [ContainerHook(command: ["flush", "--all"])])
    }
}

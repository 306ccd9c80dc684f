import ClusterModel
import Compose
import Primitives
import Testing

/// Override files: `!reset`, `!override`, and the specification's merge rule for each kind of key.
@Suite struct OverrideTests {
    private let base = webFile(
        """
        ports: ["80:80", "8000-8002:90"]
        environment: {A: 1, B: 1}
        command: [a]
        deploy: {replicas: 3, labels: {x: 1}}
        dns: 1.1.1.1
        """)

    private func web(_ lines: String) throws -> ServicePlan {
        let over = "services:\n  web:\n" + lines.split(separator: "\n").map { "    \($0)\n" }.joined()
        return try #require(try load(base, over).services.first)
    }

    @Test func resetRemovesValuesOfEarlierFiles() throws {
        let service = try web(
            "ports: !reset []\nenvironment: !reset null\ncommand: !reset\ndeploy: {replicas: !reset null}")
        #expect(service.spec.ports.isEmpty && service.spec.mode == .replicated(1) && service.spec.labels["x"] == "1")
        #expect(service.spec.task.container.environment.isEmpty && service.spec.task.container.arguments.isEmpty)
        let plan = try load(base, "services: {web: !reset {}, db: {image: db}}", "services: {db: {tty: true}}")
        #expect(plan.services.map(\.key) == ["db"])
    }

    @Test func overrideReplacesValuesInsteadOfMerging() throws {
        let service = try web(
            "ports: !override [\"8443:443\"]\nenvironment: !override {C: 1}\ndeploy: !override {replicas: 2}")
        #expect(service.spec.ports == [PortConfig(targetPort: 443, publishedPort: 8443)])
        #expect(service.spec.task.container.environment == ["C=1"])
        #expect(service.spec.mode == .replicated(2) && service.spec.labels["x"] == nil)
        #expect(
            fault(webFile("command: [!reset a]"))
                == "compose.yml:4:15: services.web.command: !reset and !override belong to a key, not to an item of a list"
        )
    }

    /// In an extending service, `!reset` and `!override` apply to the extended service and to earlier files.
    @Test func resetAndOverrideApplyThroughExtends() throws {
        let over = """
            services:
              base: {image: base, ports: ["81:81"], environment: {D: 1}}
              web: {extends: base, ports: !override ["82:82"], environment: !reset null}
            """
        let web = try #require(try load(base, over).services.last)
        #expect(web.spec.ports == [PortConfig(targetPort: 82, publishedPort: 82)])
        #expect(web.spec.task.container.environment.isEmpty)
    }

    /// The other ports of a range stay published.
    @Test func aPortIsReplacedByOneOnTheSamePublishedPort() throws {
        let service = try web("ports: [\"8001:91\", \"81:81\", {target: 1, published: 80, protocol: udp}]")
        #expect(
            service.spec.ports == [
                PortConfig(protocol: .udp, targetPort: 1, publishedPort: 80),
                PortConfig(targetPort: 80, publishedPort: 80), PortConfig(targetPort: 81, publishedPort: 81),
                PortConfig(targetPort: 90, publishedPort: 8000), PortConfig(targetPort: 90, publishedPort: 8002),
                PortConfig(targetPort: 91, publishedPort: 8001),
            ])
    }

    @Test func `An override without a value takes the variable from the environment or keeps the earlier one`() throws {
        let first = webFile(
            """
            environment: [TOKEN=dev, OTHER=dev]
            labels: {a: 1}
            extra_hosts: ["db:10.0.0.1", "db:10.0.0.2", "x:10.0.0.3"]
            """)
        let second = "services: {web: {environment: [TOKEN, OTHER], labels: [a], extra_hosts: {x: 10.0.0.4}}}"
        let plan = try load(first, second, environment: ["TOKEN": "live"])
        let container = try #require(plan.services.first).spec.task.container
        #expect(container.environment == ["OTHER=dev", "TOKEN=live"] && container.labels["a"] == "")
        #expect(container.hosts == ["10.0.0.1 db", "10.0.0.2 db", "10.0.0.4 x"])
        let extended = try load(
            "services: {a: {image: a, environment: {TOKEN: dev}}, b: {extends: a, environment: {TOKEN: }}}",
            environment: ["TOKEN": "live"])
        #expect(extended.services.map(\.spec.task.container.environment) == [["TOKEN=dev"], ["TOKEN=live"]])
    }

    @Test func `Tmpfs mounts, devices, block limits and hooks are merged without duplicates`() throws {
        let plan = try load(
            webFile(
                """
                tmpfs: /tmp
                devices: ["/dev/a:rwm"]
                blkio_config: {device_read_bps: [{path: /dev/a, rate: 1k}]}
                post_start: [{command: [a]}]
                """),
            """
            services:
              web:
                tmpfs: ["/tmp/:size=1M", /run]
                devices: ["/dev/b:rwm"]
                blkio_config: {device_read_bps: [{path: /dev/a, rate: 2k}]}
                post_start: [{command: [a]}, {command: [b]}]
            """)
        let container = try #require(plan.services.first).spec.task.container
        #expect(
            container.mounts == [
                Mount(source: .tmpfs(sizeBytes: 0, mode: 0o1777), target: "/run"),
                Mount(source: .tmpfs(sizeBytes: 1 << 20, mode: 0o1777), target: "/tmp"),
            ])
        #expect(container.host.devices.map(\.path) == ["/dev/a", "/dev/b"])
        #expect(container.host.blockLimits == [BlockLimit(.readBytes, path: "/dev/a", value: 2048)])
        #expect(container.startHooks.map(\.command) == [["a"], ["b"]])
    }

    @Test func listsAreAppendedAndEntriesWithTheSameKeyAreMerged() throws {
        let first = webFile(
            """
            env_file: [a.env, b.env]
            secrets: [{source: one, target: key}, two]
            cap_add: [SYS_TIME]
            networks: [n]
            """)
        let second = """
            services:
              web:
                env_file: [{path: a.env}]
                secrets: [{source: two, target: /run/secrets/key}]
                cap_add: [SYS_TIME, NET_ADMIN]
                dns: 8.8.8.8
            networks: {n: {ipam: {config: [{subnet: 10.7.0.0/24, ip_range: 10.7.0.0/25}]}}}
            """
        let rest = """
            secrets: {one: {environment: S}, two: {environment: S}}
            networks: {n: {ipam: {config: [{subnet: 10.7.0.0/24, gateway: 10.7.0.9}]}}}
            """
        let plan = try load(
            first + rest, second, environment: ["S": "s"],
            files: ["/srv/stack/a.env": "V=\"a\"", "/srv/stack/b.env": "V=b"])
        let service = try #require(plan.services.first)
        #expect(service.secrets.map(\.target) == ["/run/secrets/key"])
        #expect(service.spec.task.container.environment == ["V=b"])
        #expect(service.spec.task.container.capabilitiesAdded == ["CAP_NET_ADMIN", "CAP_SYS_TIME"])
        guard case .created(let network) = plan.networks.first else { Issue.record("no network"); return }
        #expect(network.gateway == IPv4Address(10, 7, 0, 9) && network.range == IPv4Network("10.7.0.0/25"))
        #expect(plan.warnings.isEmpty)
        #expect(try web("dns: 8.8.8.8").spec.task.container.dns.nameservers == ["1.1.1.1", "8.8.8.8"])
    }
}

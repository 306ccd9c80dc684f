import ClusterModel
import Compose
import Testing

/// Single-host Compose keys that a cluster can honour.
@Suite struct NodeKeyTests {
    private func gpus(_ lines: String) throws -> (reserved: [GenericResource], warnings: [String]) {
        var plan = try load(webFile(lines))
        plan.reserveGPUs()
        let service = try #require(plan.services.first)
        #expect(service.spec.task.container.host.deviceRequests.isEmpty)
        return (service.spec.task.reservations.generic, plan.warnings.map(\.description))
    }

    @Test func gpusAreReservedWhereANodeDeclaresThem() throws {
        let two = [GenericResource(kind: "gpu", amount: .count(2))]
        for lines in [
            "gpus: 2", "gpus: [{driver: nvidia, count: 2}]",
            "gpus: [{count: 1}, {count: '1', capabilities: [compute]}]",
            "deploy: {resources: {reservations: {devices: [{capabilities: [gpu], count: 2}]}}}",
        ] {
            let found = try gpus(lines)
            #expect(found.reserved == two && found.warnings.isEmpty, "\(lines): \(found)")
        }
        let ids = try gpus("gpus: [{device_ids: ['0', '3']}]")
        #expect(ids.reserved == two)
        #expect(
            ids.warnings == [
                "compose.yml:4: services.web.gpus[0].device_ids is ignored: tasks cannot choose GPUs; only their number is reserved"
            ])
        let spec = "generic_resources: [{discrete_resource_spec: {kind: gpu, value: 1}}]"
        let said = try gpus("gpus: 2\ndeploy: {resources: {reservations: {\(spec)}}}")
        #expect(said.reserved == [GenericResource(kind: "gpu", amount: .count(1))])
    }

    @Test func requestingAllGPUsReservesOneWithAWarning() throws {
        for lines in [
            "gpus: all", "gpus: [{count: -1}]",
            "deploy: {resources: {reservations: {devices: [{capabilities: [gpu], driver: nvidia}]}}}",
        ] {
            let found = try gpus(lines)
            #expect(found.reserved == [GenericResource(kind: "gpu", amount: .count(1))], "\(lines)")
            #expect(found.warnings.count == 1 && found.warnings[0].hasSuffix("and gets one: write a count"))
        }
        let other = try gpus("deploy: {resources: {reservations: {devices: [{capabilities: [tpu], count: 1}]}}}")
        #expect(other.reserved.isEmpty && other.warnings.first?.contains("devices[0] is not supported") == true)
    }

    @Test func cpuQuotasAndPeriodsAreRead() throws {
        let host = try web("cpu_period: 50000\ncpu_quota: 25ms\ncpu_rt_runtime: '95ms'\ncpu_rt_period: 1000000")
            .spec.task.container.host
        #expect(host.cpuPeriod == 50_000 && host.cpuQuota == 25_000)
        #expect(host.realtimeRuntime == 95_000 && host.realtimePeriod == 1_000_000)
        #expect(try web("cpu_quota: -1").spec.task.container.host.cpuQuota == -1)
    }

    @Test(arguments: [
        ("cpu_quota: 50000\ncpus: 0.5", "cpu_quota is ignored: the service has a CPU limit"),
        ("cpu_period: 10", "cpu_period is ignored: \"10\" is not from 1000 to 1000000 microseconds"),
        ("cpu_quota: half", "cpu_quota is ignored: \"half\" is not from 1000"),
        ("cpu_rt_period: 10\ncpu_rt_runtime: 11", "cpu_rt_runtime is ignored: it is above cpu_rt_period"),
        ("cgroup_parent: a/../b", "cgroup_parent is ignored: \"a/../b\" is not a cgroup"),
        ("platform: windows/amd64", "platform is ignored: nodes run Linux"),
        ("links: [db]\nnetworks: [default]\nuse_api_socket: false", ""),
        ("links: ['db:store']", "links[0] is ignored: db is not a service in the files"),
    ])
    func unusableValuesAreIgnoredWithAWarning(lines: String, message: String) throws {
        let found = try warnings(webFile(lines))
        #expect(found.count == (message.isEmpty ? 0 : 1) && found.first?.contains(message) ?? true, "\(found)")
    }

    @Test func aPlatformIsAConstraint() throws {
        for (platform, value) in [
            ("linux/amd64", "amd64"), ("linux/arm64/v8", "arm64"), ("linux/x86_64", "amd64"), ("linux/386", "amd64"),
        ] {
            let service = try web("platform: \(platform)\ndeploy: {placement: {constraints: [node.role==worker]}}")
            let constraints = service.spec.task.placement.constraints.map(\.description)
            #expect(constraints == ["node.role==worker", "node.platform.arch==\(value)"])
        }
        #expect(try web("platform: linux").spec.task.placement.constraints.isEmpty)
    }

    @Test func cgroupParentHostGatewayAndAPISocketAreRead() throws {
        let container = try web(
            """
            cgroup_parent: work-batch.slice
            extra_hosts: ["up:host-gateway", "b:10.0.0.1"]
            runtime: runc
            use_api_socket: true
            """
        ).spec.task.container
        #expect(container.host.cgroupParent == "work-batch.slice")
        #expect(container.hosts == ["host-gateway up", "10.0.0.1 b"])
        let socket = "/var/run/docker.sock"
        #expect(
            container.mounts == [
                Mount(source: .bind(path: socket, propagation: .rprivate, createsSource: false), target: socket)
            ])
    }

    @Test func aLinkIsAnAliasOfTheOtherService() throws {
        let plan = try load(
            """
            services:
              a: {image: a, links: [b, "b:store", "b:c", "d:x"], networks: [one]}
              b: {image: b, networks: [one, two]}
              c: {image: c, networks: [one]}
              d: {image: d, networks: [two]}
            networks: {one: , two: }
            """)
        let aliases = plan.services[1].networks.map(\.aliases)
        #expect(aliases == [["b", "store"], ["b"]])
        #expect(
            plan.warnings.map(\.description) == [
                "compose.yml:2: services.a.links[2] is ignored: c is the service c there",
                "compose.yml:2: services.a.links[3] is ignored: the service shares no network with d",
            ])
    }
}

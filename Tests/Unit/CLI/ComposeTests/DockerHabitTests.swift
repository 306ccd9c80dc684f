import ClusterModel
import Compose
import Testing

/// Settings that rely on Docker's addresses and networks, and Compose's newer keys.
@Suite struct DockerHabitTests {
    @Test(arguments: [
        ("environment: {URL: 'pg://ann:hunter2@172.17.0.1:5432/db'}", "environment.URL"),
        ("environment: ['URL=http://172.17.0.1/api']", "environment.URL"),
        ("extra_hosts: ['node:172.17.0.1']", "extra_hosts"), ("command: serve --to=172.17.0.1", "command"),
        ("dns: 172.17.0.1", "dns"), ("configs: [used]", "configs.used"),
        ("environment: {A: 172.17.0.10, B: 1172.17.0.1, C: 172.17.0.1/16, D: 172.17.0.1.nip.io}", nil),
        ("configs: [comment]", nil),
    ])
    func theMachinesAddressUnderDockerGetsAHint(lines: String, setting: String?) throws {
        let configs = "configs: {used: {content: 'to 172.17.0.1'}, comment: {content: '# to 172.17.0.1'}}"
        let found = try load(webFile(lines) + configs).warnings
        #expect(found.map { String($0.message.prefix { $0 != " " }) } == (setting.map { ["services.web.\($0)"] } ?? []))
        for hint in found {
            #expect(hint.cause == .hint && hint.message.contains("host-gateway") && !hint.message.contains("hunter2"))
        }
    }

    @Test func anAddressInADeclaredSubnetGetsNoHint() throws {
        let network = "networks: {default: {ipam: {config: [{subnet: 172.17.0.0/24}]}}}"
        #expect(try warnings(webFile("command: ping 172.17.0.1") + network).isEmpty)
    }

    @Test func theNetworksOfAServiceWithTheSocketAreAttachable() throws {
        let plan = try load(
            """
            services:
              runner: {image: i, networks: [jobs, closed, open], volumes: ["/var/run/docker.sock:/sock"]}
              viewer: {image: i, volumes: ["/run/swarm/view/swarm.sock:/var/run/docker.sock"]}
            networks: {jobs: {}, closed: {attachable: false}, open: {attachable: true}}
            """)
        let attachable = plan.networks.filter { if case .created(let spec) = $0 { spec.isAttachable } else { false } }
        #expect(attachable.map(\.name) == ["app_jobs", "app_open"])
        #expect(plan.unstatedAttachable == ["app_default", "app_jobs"])
    }

    @Test(arguments: ["daily", "weekly", "every_12h", "refresh"])
    func aTimedPullPolicyNamesWhatToWrite(policy: String) throws {
        let plan = try load(webFile("pull_policy: \(policy)"))
        #expect(plan.warnings.map(\.cause) == [.hint] && plan.warnings[0].message.contains("x-auto-update"))
        #expect(try plan.services == load(webFile("")).services)
    }

    @Test(arguments: [
        ("{b: {gw_priority: 1}, c: {}}", nil), ("{a: {}, b: {gw_priority: 1}}", nil),
        ("{b: {}, c: {gw_priority: 1}}", "default route is in app_b"),
        ("{b: {gw_priority: -1}, c: {}}", "sorts after app_c"),
        ("{c: {interface_name: eth1}, b: {interface_name: eth0}}", nil),
        ("{c: {interface_name: wan}, b: {}}", "the interface is eth1"),
    ])
    func interfaceKeysWarnUnlessTheyHold(networks: String, advice: String?) throws {
        let file = webFile("networks: \(networks)") + "networks: {a: {internal: true}, b: {}, c: {}}\n"
        let found = try load(file).warnings.filter { $0.cause != .hint }
        #expect(found.map { $0.message.contains(advice ?? "") } == (advice == nil ? [] : [true]))
    }
}

import ClusterModel
import Compose
import Testing

@Suite struct WarningTests {
    @Test(arguments: [("x-htpp", "x-http"), ("x-predeploy", "x-pre-deploy"), ("x-Schedule", "x-schedule")])
    func misspeltExtensionsAreNamed(key: String, meant: String) throws {
        #expect(
            try warnings(webFile("\(key): a"))
                == ["compose.yml:4: services.web.\(key) is ignored; did you mean the service's key \(meant)?"])
    }

    @Test(arguments: ["x-scheduler: cron", "volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 444}}]"])
    func aSettingThatIsAppliedAsWrittenGetsAHint(setting: String) throws {
        #expect(try load(webFile(setting)).warnings.map(\.cause) == [.hint])
    }

    @Test func unsupportedKeysAreNamedWithFileAndLine() throws {
        let text = """
            version: "3.8"
            x-mine: 1
            models: {}
            services:
              web:
                image: web
                mac_address: web
                domainname: lan
                x-own: 1
                deploy:
                  labels: {a: b}
                  resources:
                    reservations:
                      devices: []
                networks:
                  default: {priority: 9}
                depends_on: [db]
            volumes:
              data: {driver: nfs}
            networks:
              default: {driver: bridge, ipam: {config: [{subnet: "fd00:1::/64"}]}}
            """
        #expect(
            try warnings(text) == [
                "compose.yml:3: models is not supported and ignored",
                "compose.yml:21: networks.default.ipam.config[0].subnet fd00:1::/64 is ignored without enable_ipv6",
                "compose.yml:7: services.web.mac_address is not supported and ignored",
                "compose.yml:16: services.web.networks.default.priority is not supported and ignored",
                "compose.yml:17: services.web.depends_on names db, which is not a service in the files, and is ignored",
            ])
    }

    @Test func aDomainThatCannotBeSetIsIgnored() throws {
        let plan = try load(webFile("domainname: two words"))
        #expect(plan.services[0].spec.task.container.labels[OwnHostLines.domainLabel] == nil)
        #expect(plan.warnings.map { $0.message.contains("a domain has at most 64") } == [true])
    }

    @Test func macvlanCommandsTakeOnlyPlainWordsOfTheFile() throws {
        let lan = "{driver: macvlan, driver_opts: {parent: a;b}, ipam: {config: [{subnet: 192.0.2.0/24}]}}"
        let all = try warnings(webFile("networks: [n]") + "networks:\n  n: \(lan)\n").joined()
        #expect(all.contains("--config-only -o parent=INTERFACE --subnet 192.0.2.0/24 app_n-lan-node`"))
    }

    /// Single-host files set bridge options, which would otherwise be rejected only after the deployment has begun.
    @Test func optionsOfBridgesAreLeftOut() throws {
        let options = "{com.docker.network.bridge.name: br, com.docker.network.driver.mtu: 1400, encrypted: }"
        let plan = try load(webFile("networks: [n]") + "networks:\n  n: {driver: bridge, driver_opts: \(options)}\n")
        let networks = plan.networks.compactMap { if case .created(let spec) = $0 { spec } else { nil } }
        let spec = try #require(networks.first { $0.name == "app_n" })
        #expect(spec.driverOptions == ["com.docker.network.driver.mtu": "1400", "encrypted": ""])
        #expect(
            plan.warnings.map(\.description) == [
                "compose.yml:6: networks.n.driver_opts: the option com.docker.network.bridge.name is not supported and ignored"
            ])
        let small = fault("networks: {n: {driver_opts: {com.docker.network.driver.mtu: 60}}}")
        #expect(small.contains("must be a number from 576 to 65000, not \"60\""), "\(small)")
        #expect(fault("networks: {n: {ipam: {config: [{subnet: 10.0.0.0/31}]}}}").contains("is too small"))
    }

    @Test(arguments: [
        "swarm.job.schedule", "swarm.affinity.with", "swarm.autoscale.max", "swarm.disconnect.stop-after",
        "swarm.readiness.tcp", "swarm.ports.client-address", "swarm.rebalance", "swarm.sticky", "swarm.names",
        "swarm.canary", "swarm.canary.header", "swarm.sleep", "swarm.auto-update",
    ])
    func serviceLabelsOnContainersAreNamed(name: String) throws {
        let advice = "\(name) has no effect on a container: move it to deploy.labels"
        for lines in ["labels:\n  swarm.cronjob.enable: a\n  \(name): b", "labels:\n- swarm.own=a\n- \(name)=b"] {
            #expect(try warnings(webFile(lines)) == ["compose.yml:6: services.web.labels: \(advice)"])
            #expect(try web(lines).spec.task.container.labels[name] == "b")
        }
        let plan = try load(webFile("label_file: a.labels"), files: ["/srv/stack/a.labels": "\(name)=b\n"])
        #expect(plan.warnings.map(\.description) == ["compose.yml:4: services.web.label_file: \(advice)"])
    }

    @Test func typographicQuotesCauseAWarning() throws {
        #expect(
            try warnings(webFile("hostname: “a”\ncommand: [\"“a”\"]")) == [
                "compose.yml:4: services.web.hostname: “ is part of the value: write \" for quotes"
            ])
    }

    @Test func variablesWithoutValueAreNamed() throws {
        let text = webFile("hostname: a$NONE\nenvironment:\n- KEY")
        #expect(
            try warnings(text) == [
                "compose.yml:4: services.web.hostname: the variable NONE is not set and replaced by nothing",
                "compose.yml:6: services.web.environment: KEY has no value here and is unset in the containers",
            ])
        #expect(try warnings(text, environment: ["NONE": "", "KEY": "1"]).isEmpty)
    }

    @Test func extensionSectionsAreNotInterpolated() throws {
        #expect(try warnings("x-a: $NONE ${\n" + webFile("")).isEmpty)
    }
}

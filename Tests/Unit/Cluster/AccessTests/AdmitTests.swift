import Access
import ClusterModel
import ClusterState
import Primitives
import TestSupport
import Testing

@Suite struct AdmitTests {
    private let web = TwoTeams.spec()

    @Test func objectsOfOtherStacksAndOfTheClusterAreRefused() throws {
        let teams = try TwoTeams()
        let tables = teams.tables
        let service = try #require(tables.service(named: "blog_db"))
        let network = try #require(tables.network(named: "blog_net"))
        var stolen = try #require(tables.secret(named: "blog_key"))
        stolen.labels = TwoTeams.labels("shop")
        var given = try #require(tables.secret(named: "shop_key"))
        given.labels = TwoTeams.labels("shop2")
        var record = StackRecord(id: StackID(value: 1), name: "shop")
        record.policy = StackPolicy()
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: service.id, slot: 1, name: "t", serviceName: "blog_db", serviceVersion: 0,
            spec: web.task)
        let changes: [Change] = [
            .update(.service(service), bySpec: true), .update(.service(service), bySpec: false),
            .delete(.service(service.id), version: nil), network.removal,
            .update(.secret(stolen), bySpec: true), .update(.secret(given), bySpec: true),
            .delete(.secret(stolen.id), version: nil),
            .delete(.config(ConfigID(value: TwoTeams.foreign)), version: nil),
            .create(.secret(Secret(id: SecretID(value: 1), name: "shop_plain", data: [1]))),
            .create(
                .revision(
                    Revision(id: RevisionID(value: 1), subject: .stack("blog"), number: 1, since: .zero, services: []))),
            .update(.cluster(try #require(tables.cluster)), bySpec: false),
            .update(.node(try #require(tables.nodes[TwoTeams.worker])), bySpec: true),
            .create(.stack(record)), .create(.task(task)), .observeTask(task.id, TaskStatus(state: .failed)),
        ]
        for (index, change) in changes.enumerated() {
            #expect(teams.refusals(change).map(\.lift) == [nil], "change \(index)")
            #expect(teams.refusals(change, by: .root).isEmpty, "change \(index)")
        }
    }

    @Test func aDeployersMaintenancePageNeedsTheRightToItsHosts() throws {
        var teams = try TwoTeams()
        try teams.write(web.with { ($0.labels[HTTPRoute.label], $0.task.httpPorts) = ("bank.test", [0]) }, by: .root)
        var record = StackRecord(id: StackID(value: 1), name: "shop")
        record.maintenance = StackMaintenance(since: .zero)
        #expect(teams.refusals(.create(.stack(record))).isEmpty)
        try record.maintenance?.change(page: "<script>", allowed: nil)
        #expect(teams.refusals(.create(.stack(record))).map(\.lift) == [Allowance(.host, "bank.test")])
    }

    @Test func aDeployerRemovesItsObjectsAndAViewerNone() throws {
        var teams = try TwoTeams()
        let service = try teams.write(web)
        let viewer = Caller(author: Author(name: "v"), rights: .limited(deploy: [], view: ["*"]), origin: "test")
        let changes: [Change] = [
            .delete(.service(service.id), version: nil), try #require(teams.tables.network(named: "shop_net")).removal,
            .delete(.secret(SecretID(value: TwoTeams.own)), version: nil),
        ]
        for change in changes {
            #expect(teams.refusals(change).isEmpty)
            #expect(!teams.refusals(change, by: viewer).isEmpty)
        }
    }

    @Test func newObjectsHaveNamesOfTheStack() throws {
        var teams = try TwoTeams()
        try teams.write(TwoTeams.spec("shop_a"), by: .root)
        func lifts(_ name: String) -> [Allowance?] {
            let secret = Secret(id: SecretID(value: 1), name: name, labels: TwoTeams.labels("shop"), data: [1])
            return teams.refusals(.create(.secret(secret))).map(\.lift)
        }
        #expect(lifts("shop_db_password") == [])
        #expect(lifts("blog_new") == [Allowance(.name, "blog_new")])
        #expect(lifts("shop_a_b") == [Allowance(.name, "shop_a_b")])
        #expect(teams.lifts(web.with { $0.name = "blog_web" }) == [Allowance(.name, "blog_web")])
    }

    @Test func networksAreOverlaysOfLimitedSize() throws {
        let teams = try TwoTeams()
        func lifts(_ change: (inout NetworkSpec) -> Void) -> [Allowance?] {
            var spec = NetworkSpec(
                name: "shop_new", labels: TwoTeams.labels("shop"), isInternal: true, isAttachable: true)
            change(&spec)
            return teams.refusals(.create(.network(Network(id: NetworkID(value: 1), spec: spec)))).map(\.lift)
        }
        #expect(lifts { $0.subnet = IPv4Network("10.9.0.0/16") } == [])
        #expect(lifts { $0.subnet = IPv4Network("10.0.0.0/8") } == [Allowance(.setting, "subnet")])
        #expect(lifts { $0.configuration = "lan" } == [Allowance(.setting, "driver_opts")])
        #expect(lifts { $0.isIngress = true } == [nil])
    }

    @Test func aDeployerMakesOnlyItsOwnNetworkAttachable() throws {
        let teams = try TwoTeams()
        func isAdmitted(_ name: String, _ change: (inout NetworkSpec) -> Void = { _ in }) throws -> Bool {
            var network = try #require(teams.tables.network(named: name))
            network.spec.isAttachable = true
            change(&network.spec)
            return teams.refusals(.update(.network(network), bySpec: true)).isEmpty
        }
        #expect(try isAdmitted("shop_net"))
        #expect(try !isAdmitted("blog_net"))
        #expect(try !isAdmitted("shop_net") { $0.isInternal = true })
    }

    @Test func anAmbiguousVolumeStaysWithTheStackThatHasIt() throws {
        let (short, long) = (web.mounting(.named("shop_a_b")), TwoTeams.spec("shop_a").mounting(.named("shop_a_b")))
        var teams = try TwoTeams()
        try teams.write(TwoTeams.spec("shop_a"))
        #expect(teams.lifts(short) == [Allowance(.volume, "shop_a_b")])
        #expect(teams.lifts(web.mounting(.named("shop_{{.Node.Hostname}}"))) == [Allowance(.volume, "shop_*")])
        #expect(teams.lifts(long) == [])

        teams = try TwoTeams()
        try teams.write(short)
        #expect(teams.lifts(long) == [Allowance(.volume, "shop_a_b")])
        try teams.write(TwoTeams.spec("shop_a"))
        #expect(teams.lifts(short) == [])

        // The stack is gone, and its volume is left.
        teams = try TwoTeams(hasWorker: false)
        var volume = NodeVolume(name: "shop_a_b", usedAt: .zero)
        volume.stack = "shop_a"
        try teams.addWorker(volumes: [volume])
        #expect(teams.lifts(short) == [Allowance(.volume, "shop_a_b")])
        #expect(teams.lifts(long) == [])
    }

    @Test func aSlotGetsNoDataOfOtherStacks() throws {
        var teams = try TwoTeams()
        var service = try teams.write(web.mounting(.named("shop_data")))
        service.volumeBindings = [
            VolumeBinding(
                slot: 1, target: "/m", volume: "shop_data", identity: .blank, node: TwoTeams.worker,
                choice: VolumeBinding.Choice(source: "blog_data"))
        ]
        #expect(
            teams.refusals(.update(.service(service), bySpec: false)).map(\.lift) == [Allowance(.volume, "blog_data")])
    }

    @Test func anAllowedFolderCoversOnlyWhatIsBelowIt() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.bind, "/srv/shop"), Allowance(.bind, "/data:ro"))
        #expect(teams.lifts(web.mounting(.path("/srv/shop/a"))) == [])
        #expect(teams.lifts(web.mounting(.path("/data/a"), readOnly: true)) == [])
        #expect(teams.lifts(web.mounting(.path("/data/a"))) == [Allowance(.bind, "/data/a")])
        #expect(teams.lifts(web.mounting(.path("/srv/shop2"))) == [Allowance(.bind, "/srv/shop2")])
        #expect(teams.lifts(web.mounting(.path("/srv/shop{{.Task.Slot}}"))) == [Allowance(.bind, "/srv")])
    }

    @Test func placeholdersDoNotLeaveAnAllowedExport() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.volumeDriver, "nfs:192.0.2.1:/shop/*"))
        func lifts(_ device: String, at address: String = "192.0.2.1") -> [Allowance?] {
            teams.lifts(
                web.mounting(.named("shop_data", options: ["type": "nfs", "device": device, "o": "addr=" + address])))
        }
        #expect(lifts(":/shop/{{.Task.Slot}}") == [])
        #expect(lifts(":/shop/{{.Task.Slot}}/../../blog/{{.Task.Slot}}") == [nil])
        #expect(lifts(":/shop/a", at: "192.0.2.{{.Task.Slot}}") == [Allowance(.volumeDriver, "nfs:*:/shop/a")])
    }

    @Test func aBackupsCommandRunsOnlyWhereTheDeployerMayEnter() throws {
        func backedUp(_ command: String, in service: String? = nil) -> ServiceSpec {
            var labels = ["swarm.backup": "/mnt/backup", "swarm.backup.before": command]
            labels["swarm.backup.service"] = service
            return web.mounting(.named("shop_data", labels: labels))
        }
        var teams = try TwoTeams()
        let agent = TwoTeams.spec("shop", "agent").mounting(.path("/var/run/docker.sock"))
        try teams.write(agent, by: .root)
        let service = try teams.write(backedUp("dump").with { $0.task.container.host.isPrivileged = true }, by: .root)
        try teams.allow(Allowance(.backup, "/mnt/backup"))
        #expect(teams.lifts(backedUp("other", in: agent.name)) == [nil])
        try teams.write(agent)
        #expect(teams.lifts(backedUp("other", in: agent.name)) == [])

        #expect(teams.lifts(backedUp("other")) == [])
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: service.id, slot: 1, name: "t", serviceName: web.name, serviceVersion: 0,
            spec: service.spec.task)
        try teams.apply([.create(.task(task))])
        #expect(teams.lifts(backedUp("other")) == [nil])
        #expect(teams.lifts(backedUp("dump")) == [])
    }

    @Test func aWildcardGivesNoHostOfAnotherStack() throws {
        var teams = try TwoTeams()
        try teams.write(TwoTeams.spec("blog").with { $0.route("blog.example.com,*.blog.example.com") }, by: .root)
        try teams.allow(Allowance(.host, "*.example.com"))
        func lifts(_ host: String, _ keys: [String: String] = [:]) -> [Allowance?] {
            teams.lifts(web.with { $0.route(host, keys) })
        }
        #expect(lifts("a.b.example.com") == [])
        #expect(lifts("example.com") == [Allowance(.host, "example.com")])
        #expect(lifts("blog.example.com", ["path": "/login"]) == [Allowance(.host, "blog.example.com")])
        #expect(lifts("a.blog.example.com") == [Allowance(.host, "a.blog.example.com")])
        #expect(lifts("a.example.com", ["redirect-from": "example.org"]) == [Allowance(.host, "example.org")])
        #expect(lifts("a.example.com", ["certificate": "blog_key"]) == [Allowance(.secret, "blog_key")])
        #expect(lifts("a.example.com", ["auth": "blog_key"]) == [Allowance(.secret, "blog_key")])
        #expect(lifts("a.example.com", ["forward-auth": "http://blog_db:1/"]) == [Allowance(.service, "blog_db")])
        #expect(lifts("a.example.com", ["forward-auth": "http://shop_auth/", "allow": "192.0.2.1"]) == [])
    }

    @Test func aSharedNetworkGivesNoNamesOfOthers() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.network, "blog_net"))
        func lifts(_ key: String, alias: String, hostname: String = "") -> [Allowance?] {
            teams.lifts(
                TwoTeams.spec("shop", key).with {
                    $0.task.networks = [
                        NetworkAttachmentSpec(network: NetworkID(value: TwoTeams.foreign), aliases: [alias])
                    ]
                    $0.task.container.hostname = hostname
                })
        }
        #expect(lifts("web", alias: "web", hostname: "web-{{.Task.Slot}}") == [])
        #expect(lifts("db", alias: "db") == [Allowance(.alias, "db")])
        #expect(lifts("blog_new", alias: "blog_new") == [Allowance(.alias, "blog_new")])
        #expect(lifts("web", alias: "example.com") == [Allowance(.alias, "example.com")])
        #expect(lifts("web", alias: "web", hostname: "example.com") == [Allowance(.alias, "example.com")])
    }

    @Test func aGuestGetsNoHostNameOfTheOwnersReplicas() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.network, "blog_net"))
        for (key, hostname) in [("members", "M{{.Task.Slot}}"), ("agent", "{{.Node.Hostname}}")] {
            let spec = TwoTeams.spec("blog", key).joining(TwoTeams.foreign, as: key)
            try teams.write(spec.with { ($0.mode, $0.task.container.hostname) = (.replicated(3), hostname) }, by: .root)
        }
        func guest(_ key: String) -> ServiceSpec { TwoTeams.spec("shop", key).joining(TwoTeams.foreign, as: key) }
        #expect(teams.lifts(guest("m3")) == [Allowance(.alias, "m3")])
        #expect(teams.lifts(guest("mail")) == [])
    }

    @Test func aHostNameIsCheckedForAllTasks() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.network, "blog_net"))
        try teams.write(TwoTeams.spec("blog", "db2").joining(TwoTeams.foreign, as: "db2"), by: .root)
        func named(_ hostname: String) -> ServiceSpec {
            web.joining(TwoTeams.foreign, as: "web").with { $0.task.container.hostname = hostname }
        }
        for hostname in ["DB{{.Task.Slot}}", "{{.Node.Hostname}}", "a{{.Task.Slot}}.example.com"] {
            #expect(teams.lifts(named(hostname)) == [Allowance(.alias, hostname)])
            try teams.allow(Allowance(.alias, hostname))
            #expect(teams.lifts(named(hostname)) == [])
        }
        #expect(teams.lifts(named("{{.Task.Name}}")) == [])
        #expect(teams.lifts(named("example.com")) == [Allowance(.alias, "example.com")])
    }

    @Test func aStacksOwnNetworkGivesNoNamesOfItsGuests() throws {
        var teams = try TwoTeams()
        func lifts(_ alias: String) -> [Allowance?] { teams.lifts(web.joining(TwoTeams.own, as: alias)) }
        let names = ["api.example.com", "blog_new", "proxy"]
        #expect(names.flatMap(lifts) == [])
        try teams.write(TwoTeams.spec("blog").joining(TwoTeams.own, as: "web"), by: .root)
        let proxy = web.joining(TwoTeams.own, as: "door").with { ($0.name, $0.labels) = ("proxy", [:]) }
        try teams.write(proxy, by: .root)
        #expect((names + ["door"]).flatMap(lifts) == (names + ["door"]).map { Allowance(.alias, $0) })
        #expect(["web", "postgres"].flatMap(lifts) == [])
    }

    @Test func aGuestIsWarnedOfTheNamesThatADeployerTookBefore() throws {
        var teams = try TwoTeams()
        let guest = TwoTeams.spec("blog").joining(TwoTeams.own, as: "web")
        func warnings(_ former: ServiceSpec? = nil) -> [String] {
            Confinement.warnings(ofJoining: guest, former: former, in: teams.tables)
        }
        let host = web.joining(TwoTeams.own, as: "api.example.com")
        try teams.write(host, by: .root)
        #expect(warnings() == [])
        try teams.write(host)
        #expect(
            warnings() == ["in the network shop_net, the confined service shop_web answers to the name api.example.com"]
        )
        #expect(warnings(guest) == [])
        try teams.allow(Allowance(.alias, "*.example.com"))
        #expect(warnings() == [])
    }

    @Test func labelsForAnotherStacksProxyNeedAnException() throws {
        var teams = try TwoTeams()
        let labelled = web.with { $0.labels["traefik.http.routers.a.rule"] = "Host(`blog.example.com`)" }
        #expect(teams.lifts(labelled) == [])
        try teams.write(TwoTeams.spec("edge").with { $0.task.container.image = "traefik:3" }, by: .root)
        #expect(teams.lifts(labelled) == [Allowance(.label, "traefik")])
    }

    @Test func limitsCountTheWholeStackAndLetItShrink() throws {
        func spec(_ key: String, _ replicas: UInt64, _ megabytes: Int64) -> ServiceSpec {
            TwoTeams.spec("shop", key).with {
                ($0.mode, $0.task.limits.memoryBytes) = (.replicated(replicas), megabytes << 20)
            }
        }
        var teams = try TwoTeams()
        try teams.write(spec("a", 3, 100))
        try teams.allow(Allowance(.replicas, "4"), Allowance(.memory, "500M"))
        #expect(teams.lifts(spec("b", 1, 200)) == [])
        #expect(teams.lifts(spec("b", 2, 100)) == [Allowance(.replicas, "5")])
        #expect(teams.lifts(spec("b", 1, 201)) == [Allowance(.memory, "501M")])
        #expect(teams.lifts(spec("b", 1, 0)) == [Allowance(.memory, "unlimited")])
        let scaled = spec("b", 1, 10).with {
            ($0.labels["swarm.autoscale.max"], $0.labels["swarm.autoscale.memory"]) = ("9", "8M")
        }
        #expect(teams.lifts(scaled) == [Allowance(.replicas, "12")])
        try teams.allow(Allowance(.replicas, "1"))
        #expect(teams.lifts(spec("a", 2, 100)) == [])
    }

    @Test func aPreviewGetsOnlyItsHostNames() throws {
        var teams = try TwoTeams()
        try teams.allow(Allowance(.volume, "data"), Allowance(.host, "*.example.com"))
        var source = StackSource()
        (source.previewOf, source.host) = ("shop", "x.example.com")
        try teams.record(of: "shop--x") { $0.source = source }
        let preview = TwoTeams.spec("shop--x")
        #expect(teams.lifts(preview.with { $0.route("x.example.com,api-x.example.com") }) == [])
        #expect(teams.lifts(preview.with { $0.route("y.example.com") }) == [Allowance(.host, "y.example.com")])
        #expect(teams.lifts(preview.with { $0.ports = [PortConfig(targetPort: 80)] }) == [nil])
        #expect(teams.lifts(preview.mounting(.named("data"))) == [Allowance(.volume, "data")])
        #expect(teams.lifts(preview.mounting(.named("shop_data"))) == [Allowance(.volume, "shop_data")])
    }

    @Test func aPreviewUsesTheLoginsOfItsStackAndNothingElseOfIt() throws {
        var teams = try TwoTeams()
        var source = StackSource()
        (source.previewOf, source.host) = ("shop", "x.example.com")
        try teams.record(of: "shop--x") { $0.source = source }
        let preview = TwoTeams.spec("shop--x").with { $0.route("x.example.com") }
        let guarded = preview.with { $0.labels["swarm.http.forward-auth"] = "http://blog_db:80/verify" }
        let gate = Allowance(.service, "blog_db")
        #expect(teams.lifts(guarded) == [gate])
        try teams.allow(gate)
        #expect(teams.lifts(guarded) == [])
        #expect(teams.lifts(preview.with { $0.labels[Affinity.labelPrefix + "with"] = "blog_db" }) == [gate])
    }

    // MARK: Stamps

    @Test func aDeployersChangeConfinesTheServiceForGood() throws {
        var teams = try TwoTeams()
        let before = try teams.write(web, by: .root)
        #expect(before.spec == web)
        let scaled = try teams.write(web.with { $0.mode = .replicated(2) })
        #expect(scaled.spec.task.isConfined && scaled.previousSpec?.task.isConfined == true)
        #expect(scaled.taskVersion > before.taskVersion)
        #expect(try teams.write(web).taskVersion == scaled.taskVersion)

        let privileged = try teams.write(web.with { $0.task.container.host.isPrivileged = true }, by: .root)
        #expect(privileged.spec.task.isConfined)
        func mayEnter(_ spec: TaskSpec) -> Bool {
            let task = ClusterTask(
                id: TaskID(value: 1), serviceID: before.id, slot: 1, name: "t", serviceName: web.name,
                serviceVersion: 0,
                spec: spec)
            return Confinement.mayEnter(task, in: teams.tables)
        }
        #expect([before, scaled, privileged].map { mayEnter($0.spec.task) } == [false, true, false])
        // Else an update that fails on purpose would bring the privileges back.
        #expect(try teams.write(web).previousSpec == nil)
        try teams.allow(Allowance(.unconfined))
        #expect(try !teams.write(web).spec.task.isConfined)
    }

    @Test func containersGetTheLabelOfTheirStack() throws {
        var teams = try TwoTeams()
        #expect(try teams.write(web.with { $0.task.container.labels = [:] }).spec.task.stack == "shop")
    }

    @Test func aPolicyConfinesAnAdministratorsServiceWithItsNextTasks() throws {
        var teams = try TwoTeams()
        try teams.write(web, by: .root)
        try teams.allow(Allowance(.port, "80"))
        #expect(try !teams.write(web.with { $0.mode = .replicated(2) }, by: .root).spec.task.isConfined)
        #expect(try !teams.write(web.mounting(.path("/srv")), by: .root).spec.task.isConfined)
        #expect(try teams.write(web, by: .root).spec.task.isConfined)
    }

    @Test func tasksAvoidManagersOnceThereAreWorkers() throws {
        var teams = try TwoTeams(hasWorker: false)
        let db = TwoTeams.spec("shop", "db").mounting(.named("shop_data"))
        #expect(try !teams.write(web).spec.task.placement.avoidsManagers)
        var stored = try teams.write(db)
        stored.homes = [1: TwoTeams.manager]
        try teams.apply([.update(.service(stored), bySpec: false)])
        try teams.addWorker()
        #expect(try teams.write(web).spec.task.placement.avoidsManagers)
        #expect(try !teams.write(db).spec.task.placement.avoidsManagers)
        try teams.allow(Allowance(.managers))
        #expect(try !teams.write(web).spec.task.placement.avoidsManagers)
    }

    @Test func aServiceDoesNotLeaveTheManagersForAWorkerThatIsDown() throws {
        var teams = try TwoTeams(hasWorker: false)
        try teams.write(web)
        let lost = Node(id: NodeID(value: 3), spec: NodeSpec(role: .worker), status: NodeStatus(state: .down))
        try teams.apply([.create(.node(lost))])
        #expect(try !teams.write(web).spec.task.placement.avoidsManagers)
        #expect(try teams.write(TwoTeams.spec("shop", "new")).spec.task.placement.avoidsManagers)
        try teams.addWorker()
        #expect(try teams.write(web).spec.task.placement.avoidsManagers)
    }

    @Test func aNewServiceDoesNotLeaveItsVolumeOnAManager() throws {
        var teams = try TwoTeams()
        let volumes = [NodeVolume(name: "shop_data", usedAt: .zero)]
        let description = NodeDescription(hostname: "m", resources: Resources(), volumes: volumes)
        try teams.apply([.observeNode(TwoTeams.manager, NodeStatus(), description)])
        #expect(teams.lifts(web.mounting(.named("shop_data"))) == [Allowance(.managers)])
        try teams.addWorker(volumes: volumes, id: NodeID(value: 3))
        #expect(teams.lifts(web.mounting(.named("shop_data"))) == [])
    }

    @Test(arguments: [(1, true), (3, false)])
    func aNewServiceIsWarnedOfNewerDataOnAManager(workersUse: Int, warns: Bool) throws {
        var teams = try TwoTeams(hasWorker: false)
        func volumes(_ seconds: Int) -> [NodeVolume] {
            [NodeVolume(name: "shop_data", usedAt: .zero + .seconds(seconds))]
        }
        let description = NodeDescription(hostname: "m", resources: Resources(), volumes: volumes(2))
        try teams.apply([.observeNode(TwoTeams.manager, NodeStatus(), description)])
        try teams.addWorker(volumes: volumes(workersUse))
        let service = Service(id: ServiceID(value: 999), spec: web.mounting(.named("shop_data")))
        func warnings(_ service: Service, by caller: Caller = TwoTeams.deployer) -> [String] {
            Confinement.warnings(ofVolumesOf: service, by: caller, in: teams.tables)
        }
        #expect(
            warnings(service).map { $0.contains("shop_data was last used on the manager m") } == (warns ? [true] : []))
        #expect(warnings(service, by: .root) == [])
        let stored = try teams.write(service.spec)
        #expect(warnings(stored) == [])
        try teams.allow(Allowance(.managers))
        #expect(warnings(service) == [])
    }

    // MARK: Exceptions

    @Test func asItRunsAllowsWhatTheStackHas() throws {
        var teams = try TwoTeams()
        let spec = web.mounting(.path("/etc")).with { $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080)] }
        try teams.write(spec, by: .root)
        let needed = Confinement(of: "shop", in: teams.tables).allowancesAsItRuns
        #expect(Allowance.command(needed, stack: "shop") == "swarmctl stack allow shop --bind /etc --port 8080")
        #expect(needed.map { $0.wayToRoot != nil } == [true, false])
        for allowance in needed { try teams.allow(allowance) }
        #expect(teams.lifts(spec) == [])
    }

    @Test func aCommandQuotesTheDeployersText() {
        let command = Allowance.command([Allowance(.label, "a'; b"), Allowance(.managers)], stack: "shop")
        #expect(command == #"swarmctl stack allow shop --label 'a'\''; b' --managers"#)
    }

    @Test func aValueThatIsReadKeepsItsForm() throws {
        let pieces = [
            "/", "..", ".", "*", "-", ":ro", "80", "0", "65536", "udp", "a", "G", "unlimited", "pid", "\n", "é",
        ]
        try Fuzzing.play(rounds: 2_000) { random, seed in
            let kind = try #require(Allowance.Kind.allCases.randomElement(using: &random))
            let text = (0..<Int.random(in: 0...4, using: &random)).compactMap { _ in
                pieces.randomElement(using: &random)
            }
            guard let allowance = try? Allowance(kind, parsing: text.joined()) else { return }
            #expect(try Allowance(kind, parsing: allowance.value) == allowance, "seed \(seed)")
            let policy = try StackPolicy().changed(adding: [allowance], removing: [])
            #expect(try policy.changed(adding: [], removing: policy.allowances) == StackPolicy(), "seed \(seed)")
        }
    }
}

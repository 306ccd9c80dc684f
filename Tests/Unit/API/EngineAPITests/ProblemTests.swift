import Access
import ClusterModel
import ClusterState
import DockerSchema
import Primitives
import Testing

@testable import EnginePorts
@testable import Problems

/// Three managers, and a service of the stack `shop` with one replica. Times are seconds.
private struct ProblemScene {
    var nodes: [Node] = (1...3).map { (number: UInt64) in
        Node(
            id: NodeID(value: UInt128(number)), spec: NodeSpec(role: .manager),
            description: NodeDescription(hostname: "n\(number)", resources: Resources()),
            status: NodeStatus(state: .ready), manager: ManagerStatus(raftID: number, address: ""))
    }
    var service = Service(
        id: ServiceID(value: 9),
        spec: ServiceSpec(
            name: "web", labels: [ClusterTask.stackLabel: "shop"],
            task: TaskSpec(container: ContainerSpec(image: "web:1"))))
    var tasks: [ClusterTask] = []
    var others: [ClusterObject] = []
    var format: UInt8 = StateFormat.current

    static func time(_ seconds: Int) -> Timestamp {
        Timestamp(nanoseconds: 1_800_000_000_000_000_000) + .seconds(seconds)
    }

    /// Replaces the replica's task by one that is created at `start`, and reaches its state a second later.
    mutating func next(_ state: TaskState, at start: Int, _ error: String = "", cause: TaskCause? = nil) {
        for index in tasks.indices { tasks[index].desiredState = .shutdown }
        var status = TaskStatus(state: state, timestamp: Self.time(start + 1), error: error)
        status.cause = cause
        let id = TaskID(value: UInt128(100 + tasks.count))
        tasks.append(
            ClusterTask(
                id: id, meta: Meta(createdAt: Self.time(start)), serviceID: service.id, slot: 1,
                nodeID: state < .assigned ? nil : nodes[1].id, name: "web.1.\(id)", serviceName: "web",
                serviceVersion: service.taskVersion, spec: service.spec.task, status: status,
                isOfJob: service.spec.mode.isJob))
    }

    func list(at now: Int, for rights: Rights = .administrator) -> [Docker.ClusterProblem] {
        var objects: [ClusterObject] = others + [.service(service)]
        objects += nodes.map { ClusterObject.node($0) }
        objects += tasks.map { ClusterObject.task($0) }
        let tables = ClusterTables(objects: objects, index: 1, format: format)
        return ProblemSurvey.problems(in: tables, managers: [:], now: Self.time(now)).compactMap {
            $0.shown(to: rights, in: tables)
        }
    }

    /// `node-down replicas-missing; crash-loop`: each problem with its consequences.
    func kinds(at now: Int, for rights: Rights = .administrator) -> String {
        list(at: now, for: rights).map { ([$0] + $0.Consequences).map(\.Kind).joined(separator: " ") }.joined(
            separator: "; ")
    }
}

@Suite struct ProblemTests {
    private let viewer = Rights.limited(deploy: [], view: ["shop"])
    private let stranger = Rights.limited(deploy: ["blog"], view: [])

    @Test func `An update is no problem until its task waits too long`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.service.taskVersion = 2
        scene.next(.pending, at: 100, "host-mode port already in use")
        #expect(scene.kinds(at: 150) == "")
        scene.tasks[0].status = TaskStatus(state: .shutdown, timestamp: ProblemScene.time(150))
        #expect(scene.kinds(at: 155) == "")
        #expect(scene.kinds(at: 161) == "replicas-missing")
        scene.next(.preparing, at: 200)
        #expect(scene.kinds(at: 790) == "")
        #expect(scene.kinds(at: 810) == "replicas-missing")
    }

    @Test func `Conditions of any kind are listed while their node is ready`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        for kind in NodeCondition.Kind.known + [.init(name: "future")] {
            scene.nodes[0].description?.conditions = [NodeCondition(kind: kind, silentPeers: [NodeID(value: 2)])]
            #expect(scene.kinds(at: 5) == "node-\(kind)")
            #expect(scene.kinds(at: 5, for: viewer) == "")
        }
        scene.nodes[0].status.state = .down
        #expect(scene.kinds(at: 5) == "node-down majority-at-risk")
    }

    @Test func `A full disk names its users, and the commands that free their room`() throws {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        var condition = NodeCondition(kind: .disk, measured: "full")
        condition.diskUsers = [
            DiskUser(task: scene.tasks[0].id, name: "web.1.a", bytes: 300 << 20, inodes: 9),
            DiskUser(task: TaskID(value: 7), name: "gone.1.b", bytes: 200 << 20, inodes: 9),
            DiskUser(name: "data-aside-1", bytes: 100 << 20, inodes: 9),
            DiskUser(name: "/srv/data.before-1", bytes: 50 << 20, inodes: 9),
            DiskUser(name: "data", bytes: 40 << 20, inodes: 9, isLive: true),
        ]
        scene.nodes[1].description?.conditions = [condition]
        let problem = try #require(scene.list(at: 5).first)
        #expect(
            problem.Details == [
                "full", "300 MiB are files and logs of web.1.a, outside of its volumes and binds",
                "100 MiB are kept aside in the volume data-aside-1", "50 MiB are kept aside in /srv/data.before-1",
                "40 MiB are in the volume data",
            ])
        #expect(
            problem.Remedies.map(\.Command) == [
                "swarmctl service update --force web", "swarmctl volume rm data-aside-1", "rm -r /srv/data.before-1",
                "swarmctl volume inspect data", "swarmctl system df", "swarmctl system prune",
            ])
        scene.service.spec.update.order = .startFirst
        let first = scene.list(at: 5).first?.Remedies.first?.Command
        #expect(first == "swarmctl service update --force --update-order stop-first web")
        let suspended = Problem.unavailability(.suspended("full", [condition]), of: nil, name: "n2")
        #expect(suspended.remedies.first?.Command == "swarmctl rm --force web.1.a")
    }

    @Test(arguments: [("https", true, true), ("https", false, false), ("http", true, false)])
    func `A silent route names its protocol`(word: String, isSilent: Bool, isNamed: Bool) throws {
        var scene = ProblemScene()
        scene.service.spec.labels.merge(["swarm.http": "a.test", "swarm.http.protocol": word]) { $1 }
        scene.service.spec.task.httpPorts = [80]
        let route = try #require(scene.service.spec.httpRoutes.first)
        scene.nodes[0].description?.frontDoor.failingRoutes = [
            RouteFault(service: "web", route: UInt64(route.number), since: ProblemScene.time(1), isSilent: isSilent)
        ]
        let problems = scene.list(at: 5).flatMap { [$0] + $0.Consequences }
        let failing = try #require(problems.first { $0.Kind == "route-failing" })
        #expect(failing.Details.contains { $0.contains("`protocol: https`") } == isNamed)
    }

    @Test func `A drain is a problem while it waits for an absent member`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.tasks[0].status.isServing = true
        scene.service.spec.labels[MemberGroup.label] = "web"
        scene.nodes[1].spec.availability = .drain
        #expect(scene.kinds(at: 5) == "")
        scene.service.spec.mode = .replicated(2)
        #expect(scene.kinds(at: 5, for: viewer) == "drain-delayed" && scene.kinds(at: 5, for: stranger) == "")
    }

    @Test func `A promotion behind NAT is a problem while it waits`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.nodes[2].description?.overlayEndpoint = "10.0.0.3:4789"
        scene.nodes[2].status = NodeStatus(state: .ready, address: "192.0.2.3", since: ProblemScene.time(0))
        #expect(scene.kinds(at: 31) == "")
        scene.nodes[2].manager = nil
        #expect(scene.kinds(at: 29) == "" && scene.kinds(at: 31) == "promotion-waiting")
    }

    @Test func `An unfinished upgrade names its nodes, also one that is down`() throws {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.format = StateFormat.lastRelease
        for index in 0...2 { scene.nodes[index].description?.engineVersion = EngineVersion.current.description }
        #expect(scene.kinds(at: 5) == "")
        scene.nodes[1].description?.engineVersion = "0.9.0"
        scene.nodes[2].description?.engineVersion = "0.5.0"
        scene.nodes[2].status = NodeStatus(state: .down, since: ProblemScene.time(1))
        let problem = try #require(scene.list(at: 5).first { $0.Kind == "upgrade-unfinished" })
        #expect(problem.Details == ["n2 runs 0.9.0", "n3 is down, and last ran 0.5.0: upgrade it there, and start it"])
        let commands = ["swarmctl upgrade PACKAGE", "swarmctl node demote n3", "swarmctl node rm n3"]
        #expect(problem.Remedies.map(\.Command) == commands)
    }

    @Test func `A shutdown is a failure only after ten minutes`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.nodes[2].status = NodeStatus(state: .down, since: ProblemScene.time(10))
        scene.nodes[2].status.cause = .shutDown
        #expect(scene.list(at: 600).map(\.isFailure) == [false])
        #expect(scene.list(at: 620).map(\.isFailure) == [true])
    }

    @Test func `A fault that other nodes measure is one problem`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        let cuts = scene.nodes.map { NodeCondition(kind: .overlay, since: ProblemScene.time(1), silentPeers: [$0.id]) }
        scene.nodes[0].description?.conditions = [cuts[2]]
        scene.nodes[2].status.state = .down
        #expect(scene.kinds(at: 5) == "node-down majority-at-risk")
        scene.nodes[2].status = NodeStatus(state: .ready, since: ProblemScene.time(10))
        #expect(scene.kinds(at: 20) == "")
        scene.nodes[2].description?.conditions = [cuts[0]]
        #expect(scene.kinds(at: 40) == "node-overlay node-overlay")
        scene.nodes[2].description?.conditions = [NodeCondition(kind: .networkProcess)]
        #expect(scene.kinds(at: 40) == "node-network-process node-overlay")
        for index in [0, 2] { scene.nodes[index].description?.conditions = [NodeCondition(kind: .clock)] }
        #expect(scene.list(at: 40).map(\.Object) == ["cluster"])
    }

    @Test func `A crash loop keeps its identity between crashes, and ends`() {
        var scene = ProblemScene()
        for start in [0, 10, 20] { scene.next(.failed, at: start, "exit 1") }
        let first = scene.list(at: 22)
        scene.next(.running, at: 30)
        #expect(scene.kinds(at: 35) == "crash-loop")
        #expect(scene.list(at: 35) == first)
        #expect(first.first?.Since == ProblemScene.time(1).rfc3339)
        #expect(scene.kinds(at: 62) == "")
        // A drain replaces the task that has recovered.
        scene.next(.preparing, at: 100)
        #expect(scene.kinds(at: 102) == "")
    }

    @Test(arguments: [(5, "crash-loop"), (3600, "")])
    func `Exits with 0 are a loop unless the service runs periodically`(delay: Int, expected: String) {
        var scene = ProblemScene()
        scene.service.spec.task.restart.delay = .seconds(delay)
        for start in [0, 10, 20] { scene.next(.complete, at: start) }
        scene.next(.ready, at: 22)
        scene.tasks[3].notBefore = ProblemScene.time(22 + delay)
        #expect(scene.kinds(at: 21 + delay) == expected)
    }

    @Test func `A kill for memory is listed for an hour, or until an update`() {
        var scene = ProblemScene()
        scene.next(.failed, at: 0, "killed", cause: .outOfMemory)
        #expect(scene.kinds(at: 2) == "out-of-memory replicas-missing")
        scene.next(.running, at: 5)
        #expect(scene.kinds(at: 3000) == "out-of-memory")
        #expect(scene.kinds(at: 3700) == "")
        scene.service.taskVersion = 2
        scene.next(.running, at: 10)
        #expect(scene.kinds(at: 3000) == "")
    }

    @Test func `A lost node is one problem, of which users see their part`() {
        var scene = ProblemScene()
        scene.next(.running, at: 0)
        scene.next(.pending, at: 5000, "no suitable node")
        scene.nodes[1].status = NodeStatus(state: .down, since: ProblemScene.time(5000))
        scene.nodes[1].description?.volumes = [
            NodeVolume(name: "data", usedAt: .zero, backup: BackupStatus(dueAt: ProblemScene.time(0)))
        ]
        #expect(scene.kinds(at: 5001) == "node-down majority-at-risk replicas-missing backup-overdue")
        #expect(scene.kinds(at: 5001, for: viewer) == "node-down replicas-missing")
        #expect(scene.kinds(at: 5001, for: stranger) == "")
    }

    @Test func `Nobody is told to start a machine that has joined again`() {
        var scene = ProblemScene()
        scene.nodes[1].status = NodeStatus(state: .down, address: "192.0.2.2")
        scene.nodes[2].description?.hostname = "n2"
        scene.nodes[2].meta.createdAt = scene.nodes[1].meta.createdAt + .seconds(1)
        for (address, isNamed) in [("192.0.2.2", false), ("192.0.2.3", true)] {
            scene.nodes[2].status.address = address
            let commands = scene.list(at: 0).first?.Remedies.map(\.Command) ?? []
            #expect(commands.contains("systemctl status swarmd") == isNamed)
            #expect(commands.last == "swarmctl node rm \(scene.nodes[1].id)")
        }
    }

    @Test(arguments: [("n2", "n2"), ("a;b'c", #"'a;b'\''c'"#), ("n1", ""), ("--force", "")])
    func `A command names exactly the lost node`(hostname: String, word: String) {
        var scene = ProblemScene()
        scene.nodes[1].status.state = .down
        scene.nodes[1].description?.hostname = hostname
        let expected = "swarmctl node rm " + (word.isEmpty ? scene.nodes[1].id.description : word)
        #expect(scene.list(at: 0).first?.Remedies.last?.Command == expected)
    }

    @Test(arguments: [("task: unhealthy container (exit 1): hunter2", ""), ("no user hunter2", "user")])
    func `Viewers get no output and no decrypted setting`(error: String, decrypted: String) throws {
        var scene = ProblemScene()
        if !decrypted.isEmpty { scene.service.spec.labels[DecryptedSettings.label] = decrypted }
        scene.next(.failed, at: 0, error)
        scene.service.update = UpdateStatus(state: .paused, startedAt: .zero, message: "update paused: \(error)")
        let (whole, outline) = (
            try DockerJSON.text(scene.list(at: 5)), try DockerJSON.text(scene.list(at: 5, for: viewer))
        )
        #expect(scene.kinds(at: 5, for: viewer) == "update-failed replicas-missing")
        #expect(whole.contains("hunter2") && !outline.contains("hunter2"))
    }

    @Test func `Only an automatic rollback is listed, for a day`() {
        var scene = ProblemScene()
        scene.service.update = UpdateStatus(state: .rollbackCompleted, startedAt: ProblemScene.time(0), message: "")
        #expect(scene.kinds(at: 86_000) == "update-failed")
        #expect(scene.kinds(at: 87_000) == "")
        scene.service.previousSpec = scene.service.spec
        #expect(scene.kinds(at: 5) == "")
    }

    @Test func `A job has failed until a later run succeeds`() {
        var scene = ProblemScene()
        scene.service.spec.mode = .replicatedJob(completions: 1, concurrent: 1)
        scene.service.spec.task.restart.condition = .none
        scene.service.job = JobStatus(startedAt: .zero, decidedUntil: .zero)
        scene.next(.failed, at: 0, "exit 1")
        #expect(scene.kinds(at: 5) == "job-failed")
        scene.service.taskVersion = 2
        scene.next(.running, at: 60)
        #expect(scene.kinds(at: 65) == "job-failed")
        scene.tasks[1].status.state = .complete
        #expect(scene.kinds(at: 70) == "")
    }

    @Test func `A node's certificate is listed two weeks before it expires`() {
        var scene = ProblemScene()
        scene.others = [.cluster(Cluster(id: ClusterID(value: 1), addressPools: []))]
        scene.nodes[0].description?.certificate = CertificateInfo(expiresAt: ProblemScene.time(15 * 86_400))
        #expect(scene.kinds(at: 0) == "")
        #expect(scene.kinds(at: 2 * 86_400) == "node-certificate-expiring")
    }
}

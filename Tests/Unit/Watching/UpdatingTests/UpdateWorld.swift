import Access
import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Orchestration
import Primitives
import SourceSchema
import Testing

@testable import Updating

/// One node, the leader's loops, a registry and a repository, around an ``ImageUpdater``.
struct UpdateWorld {
    static let everyMinute = "* * * * *"
    private static let kinds: [ControlLoopKind] = [
        .replicas, .jobs, .restarts, .updates, .allocation, .scheduling, .reaping, .deployments,
    ]

    private(set) var tables = ClusterTables()
    private(set) var now = Timestamp(nanoseconds: 1_800_000_000_000_000_000)
    var random: SeededRandom
    private var updater = ImageUpdater()
    private var loops: [any ControlLoop] = []

    /// The digests of the images, by their full names. Tasks crash at once if theirs begins with `bad`, and after 20 s
    /// if it begins with `late`. With `deaf`, they do not open ``ports``.
    var digests: [String: String] = [:]
    var ports: [UInt16] = []
    /// The ports that a `deaf` task opens instead.
    var keptPorts: [UInt16] = []
    /// The tasks of these services end with this cause two seconds after each start.
    var faults: [String: TaskCause] = [:]
    /// Tasks of this digest crash at once, as on a migrated database.
    var refused: String?
    var tags: [String] = []
    var platforms = [Platform(architecture: "amd64", os: "linux")]
    /// Replaces all answers.
    var outage: RegistryAnswer?
    var areBackupsFailing = false
    /// How many steps of the updater in a hundred end with the leader's death, before their result is known.
    var deathsPerCent = 0

    private(set) var asked: [RegistryQuestion] = []
    private(set) var notices: [ImageNotice] = []
    /// The backups as `save VOLUME`, and the deployments as `deploy IMAGE`.
    private(set) var log: [String] = []

    init(seed: UInt64 = 1) throws {
        random = SeededRandom(seed: seed)
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [try #require(IPv4Network("10.0.0.0/8"))])
        cluster.repositories = [BackupRepository(location: "/mnt/backup", password: "secret")]
        var description = NodeDescription(
            hostname: "n1", resources: Resources(nanoCPUs: 8_000_000_000, memoryBytes: 8 << 30))
        (description.engineVersion, description.architecture, description.os) = (
            EngineVersion.current.description, "x86_64", "linux"
        )
        description.volumes = [NodeVolume(name: "shop_data", usedAt: now, usedBy: "shop_store.1")]
        let node = Node(
            id: NodeID(value: 2), spec: NodeSpec(role: .worker), description: description,
            status: NodeStatus(state: .ready, address: "192.0.2.1"))
        try apply([.create(.cluster(cluster)), .create(.node(node))])
        elect()
    }

    mutating func addNetwork() throws -> NetworkID {
        let id = NetworkID(value: 9)
        try apply([.create(.network(Network(id: id, spec: NetworkSpec(name: "shop_default"))))])
        try apply([
            .create(.network(Network(id: NetworkID(value: 8), spec: NetworkSpec(name: "ingress", isIngress: true))))
        ])
        return id
    }

    mutating func elect() {
        updater = ImageUpdater()
        loops = Self.kinds.map { $0.makeLoop(hostRoutes: [], mtu: 1398) }
    }

    mutating func apply(_ changes: [Change]) throws {
        let applied = try tables.apply(Transaction(changes, time: now), at: tables.index + 1).get()
        updater.failedPulls.observe(applied)
    }

    mutating func change(_ edit: (inout Cluster) throws -> Void) throws {
        var cluster = try #require(tables.cluster)
        try edit(&cluster)
        try apply([.update(.cluster(cluster), bySpec: false)])
    }

    /// Creates a service of `reg.test/IMAGE` at the digest `one`.
    mutating func add(
        _ key: String, image: String = "web:1", stack: String = "shop", schedule: String? = everyMinute,
        _ edit: (inout ServiceSpec) -> Void = { _ in }
    ) throws {
        let name = "reg.test/\(image)"
        var spec = ServiceSpec(
            name: "\(stack)_\(key)", labels: [ClusterTask.stackLabel: stack, ServiceSpec.imageLabel: name],
            task: TaskSpec(container: ContainerSpec(image: "\(name)@sha256:one")), endpointMode: .dnsrr)
        spec.labels[ImageUpdates.label] = schedule
        spec.task.placement.platforms = platforms
        edit(&spec)
        digests[name] = digests[name] ?? "one"
        try apply([.create(.service(ServiceUpdates.created(ServiceID(using: &random), spec, now: now)))])
    }

    /// Adds a stopped service whose volume has a backup.
    mutating func addData() throws {
        let labels = [BackupPolicy.Label.repository.rawValue: "/mnt/backup"]
        let source = Mount.Source.volume(
            name: "shop_data", copiesImageContent: true, definition: VolumeDefinition(labels: labels))
        try add("store", image: "store:1", schedule: nil) {
            ($0.mode, $0.task.container.mounts) = (.replicated(0), [Mount(source: source, target: "/data")])
        }
    }

    /// A user's `service update`.
    mutating func update(_ name: String, _ edit: (inout ServiceSpec) -> Void) throws {
        let service = try #require(tables.service(named: name))
        var spec = service.spec
        edit(&spec)
        let changes = try ServiceWrite(spec).update(of: service, in: tables, now: now) { RevisionID(using: &random) }
        try apply(changes.changes)
    }

    mutating func request(_ names: [String], stack: String = "shop", rights: Rights = .administrator) throws {
        var cluster = try #require(tables.cluster)
        let caller = Caller(author: Author(name: "ann"), rights: rights, origin: "local")
        _ = try cluster.imageUpdates.request(names, ofStack: stack, by: caller, in: tables, now: now)
        try apply([.update(.cluster(cluster), bySpec: false)])
    }

    func spec(_ name: String) throws -> ServiceSpec { try #require(tables.service(named: name)).spec }

    /// The digest of a service, without `sha256:`.
    func running(_ name: String) -> String {
        String(tables.service(named: name)?.spec.task.container.image.split(separator: ":").last ?? "")
    }

    /// The messages and the deployments' ends, to explain a failed check.
    var story: [String] {
        notices.map(\.summary) + tables.deployments(ofStack: "shop").map { "\($0.phase): \($0.message)" }
    }

    func hold(_ name: String) -> ImageHold? {
        tables.service(named: name).flatMap { WatchedImage($0, in: tables) }?.hold
    }

    // MARK: Time

    mutating func jump(_ time: Duration) { now = now + time }

    mutating func pass(seconds: Int) throws {
        for _ in 0..<seconds {
            try runUpdater()
            for index in loops.indices {
                var loop = loops[index]
                let output = loop.run(tables, changes: nil, now: now, random: &random)
                loops[index] = loop
                for transaction in output.transactions { try apply(transaction.changes) }
            }
            try runAgent()
            now = now + .seconds(1)
        }
    }

    private mutating func runUpdater() throws {
        for _ in 0..<200 {
            let step = updater.step(tables, now: now, random: &random)
            if case .wait = step { return }
            if Int.random(in: 0..<100, using: &random) < deathsPerCent { return elect() }
            switch step {
            case .wait: return
            case .ask(let inquiry): updater.onAnswers(answers(to: inquiry.questions), to: inquiry, now: now)
            case .save(let save):
                if !areBackupsFailing { log.append("save \(save.order.volume)") }
                updater.onSaved(
                    save, areBackupsFailing ? .failure(Failure(.unavailable, "disk full")) : .success("0123456789ab"))
            case .store(let write):
                let known = tables.imageUpdates.runs.compactMap(\.deployment)
                try apply(write.changes + [.update(.cluster(write.cluster), bySpec: false)])
                notices += write.notices
                for run in tables.imageUpdates.runs {
                    if let id = run.deployment, !known.contains(id) { log.append("deploy \(run.image)") }
                }
            }
        }
        Issue.record("the updater does not come to rest")
    }

    private mutating func answers(to questions: [RegistryQuestion]) -> [RegistryQuestion: RegistryAnswer] {
        var survey = RegistrySurvey(questions, pauses: [:], deadline: now + .seconds(1))
        while case let round = survey.nextRound(now: now), !round.isEmpty {
            asked += round
            for question in round {
                let answer: RegistryAnswer =
                    switch question.subject {
                    case .digest: digests[question.image].map { .digest("sha256:\($0)") } ?? .refused("unknown")
                    case .tags: .tags(tags)
                    case .platforms: .platforms(platforms)
                    }
                survey.record(outage ?? answer, to: question, now: now)
            }
        }
        return survey.answers
    }

    private mutating func runAgent() throws {
        for task in tables.tasks.sorted where task.status.state >= .assigned && !task.status.state.isTerminal {
            var status = TaskStatus(state: .running, timestamp: now, isServing: true)
            let (image, age) = (
                task.spec.container.image, task.status.state == .running ? now - task.status.timestamp : .zero
            )
            let fault = age >= .seconds(20) && image.contains("sha256:late") ? .nonZeroExit : faults[task.serviceName]
            if !ports.isEmpty {
                status.container = .blank
                status.container?.listeningPorts = image.contains("sha256:deaf") ? keptPorts : ports
            }
            if image.contains("sha256:deaf"), !task.entryPorts(in: nil).isEmpty {
                status.statedCause = Cause(TaskCause.portClosed, subject: TaskCause.nowhere)
            }
            if task.desiredState > .running {
                status = TaskStatus(state: .shutdown, timestamp: now)
                status.container = task.status.container
            } else if task.spec.container.image.contains("sha256:lost") {
                status = TaskStatus(state: .rejected, timestamp: now, error: "cannot pull the image")
                status.cause = .imageUnavailable
            } else if task.desiredState < .running {
                status = TaskStatus(state: .ready, timestamp: now)
            } else if image.contains("sha256:bad") || refused.map(image.hasSuffix) == true {
                status = TaskStatus(state: .failed, timestamp: now, error: "task: non-zero exit (1)")
            } else if let fault, age >= .seconds(2) {
                status = TaskStatus(state: .failed, timestamp: now, error: "task: non-zero exit (1)")
                status.cause = fault
            } else if task.isOfJob {
                status = TaskStatus(state: .complete, timestamp: now)
            }
            if status.state != task.status.state { try apply([.observeTask(task.id, status)]) }
        }
    }
}

import ClusterModel
import ClusterState
import LoopCore
import Orchestration
import Primitives
import Updating

/// A stack takes new images, of which some crash long after their start. Its database is down for a while, its machine
/// reboots, and leaders die before or after a step takes effect. As in ``RepositoryRun``, one state stands for Raft.
final class ProbationRun {
    private static let step = Duration.seconds(2)
    private static let longestUpdate = 400

    private let cluster: RepositoryRun
    private var chance: Chance { cluster.chance }
    private var updater = ImageUpdater()
    private var loops: [any ControlLoop] = []
    private var checker = ProbationChecker()
    /// The newest digest of each image. A task of one that ends with `late` crashes after ``lifetime``.
    private var digests = ["app:1": "sha256:0", "db:1": "sha256:0", "web:1": "sha256:0"]
    private var lifetime = Duration.zero
    private var outage: Range<Timestamp>?

    init(in world: Simulation) { cluster = RepositoryRun(in: world) }

    func play() throws {
        try cluster.found(from: nil)
        for key in ["app", "db", "web"] {
            var spec = ServiceSpec(
                name: "shop_\(key)", labels: [ClusterTask.stackLabel: "shop", ImageUpdates.label: "0 0 1 1 *"],
                task: TaskSpec(container: ContainerSpec(image: "\(key):1@sha256:0")), endpointMode: .dnsrr)
            if key != "db" { spec.labels[ServiceSpec.dependenciesLabel] = "db" }
            spec.mode = .replicated(UInt64(chance.pick(1...2)))
            try cluster.apply([
                .create(.service(ServiceUpdates.created(ServiceID(using: &chance.random), spec, now: cluster.now)))
            ])
        }
        elect()
        for _ in 0..<10 { try tick() }
        // One kind of trouble at a time, so that the right verdict is certain.
        let isOutage = chance.percent(40)
        lifetime = .seconds(chance.pick(15...60))
        for image in ["app:1", "web:1"] {
            digests[image] = !isOutage && chance.percent(60) ? "sha256:late" : "sha256:good"
        }
        guard var stored = cluster.tables.cluster else { return }
        var run = ImageUpdateRun(stack: "shop", services: ["shop_app", "shop_web"], author: .automaticUpdate)
        (run.number, run.since, stored.imageUpdates.lastRun) = (1, cluster.now, 1)
        stored.imageUpdates.runs = [run]
        try cluster.apply([.update(.cluster(stored), bySpec: false)])
        for _ in 0..<Self.longestUpdate where updater.hasWork(cluster.tables, now: cluster.now) {
            if isOutage, outage == nil, cluster.tables.imageUpdates.runs.isEmpty {
                let start = cluster.now + .seconds(chance.pick(0...100))
                outage = start..<start + .seconds(chance.pick(20...60))
            }
            try tick()
        }
        try checker.checkEnd(cluster.tables, published: digests, hadOutage: isOutage, cluster.world.coverage)
    }

    private func elect() {
        (updater, loops) = (ImageUpdater(), ControlLoopKind.allCases.map { $0.makeLoop(hostRoutes: [], mtu: 1500) })
    }

    private func tick() throws {
        let dies = chance.percent(3)
        switch updater.step(cluster.tables, now: cluster.now, random: &chance.random) {
        case .wait, .save: break
        case .ask(let inquiry):
            let answers = inquiry.questions.map { question -> (RegistryQuestion, RegistryAnswer) in
                let digest = digests.first { question.image.hasSuffix($0.key) }?.value
                return (question, question.subject == .platforms ? .platforms([]) : .digest(digest ?? ""))
            }
            updater.onAnswers(Dictionary(answers) { first, _ in first }, to: inquiry, now: cluster.now)
        case .store(let write):
            if dies, chance.percent(50) { break }
            try cluster.apply(write.changes + [.update(.cluster(write.cluster), bySpec: false)])
            for notice in write.notices { cluster.world.trace("probation: \(notice.summary)") }
            checker.note(write.notices)
        }
        if dies, !cluster.tables.imageUpdates.watched.isEmpty { cluster.world.coverage.note(.leaderDiedInProbation) }
        if dies { elect() }
        for index in loops.indices {
            let output = loops[index].run(cluster.tables, changes: nil, now: cluster.now, random: &chance.random)
            for transaction in output.transactions {
                _ = cluster.tables.apply(transaction, at: cluster.tables.index + 1)
            }
        }
        let reboots = outage?.contains(cluster.now) == true && chance.percent(5)
        for task in cluster.tables.tasks.sorted where task.status.state >= .assigned && !task.status.state.isTerminal {
            let status = status(of: task, reboots: reboots)
            if status.state != task.status.state { try cluster.apply([.observeTask(task.id, status)]) }
        }
        cluster.now = cluster.now + Self.step
    }

    private func status(of task: ClusterTask, reboots: Bool) -> TaskStatus {
        let now = cluster.now
        if task.desiredState != .running {
            return TaskStatus(state: task.desiredState > .running ? .shutdown : .ready, timestamp: now)
        }
        guard task.status.state == .running else {
            let isHeld = task.serviceName == "shop_db" && outage?.contains(now) == true
            return TaskStatus(state: isHeld ? .starting : .running, timestamp: now, isServing: !isHeld)
        }
        let isLate = task.spec.container.image.hasSuffix("late") && now - task.status.timestamp >= lifetime
        guard isLate || outage?.contains(now) == true else { return task.status }
        var failed = TaskStatus(state: .failed, timestamp: now, error: "task: non-zero exit (1)")
        failed.cause = reboots ? .containerLost : .nonZeroExit
        return failed
    }
}

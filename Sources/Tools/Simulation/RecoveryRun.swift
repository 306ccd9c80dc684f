import ClusterModel
import ClusterState
import Orchestration
import Placing
import Primitives
import Recovering

/// A cluster loses all machines, and comes back from its kit while new ones join. Downloads fail, reports are late, and
/// leaders die before or after a step takes effect. As in ``RepositoryRun``, one state stands for Raft.
final class RecoveryRun {
    private static let faultySteps = 30
    private static let calmSteps = 100

    private let cluster: RepositoryRun
    private var chance: Chance { cluster.chance }
    private var leader = RecoveryMachine()
    private var checker = RecoveryChecker()
    private var now: Instant
    /// The restored volumes that their nodes have yet to report.
    private var unreported: [(node: NodeID, volume: NodeVolume)] = []

    init(in world: Simulation) { (cluster, now) = (RepositoryRun(in: world), Instant(nanoseconds: 0)) }

    func play() throws {
        try cluster.found(from: nil)
        for number in 1...chance.pick(1...3) { try cluster.deploy(spec(number)) }
        try cluster.settle()
        try cluster.backUp()
        checker.noteLoss(of: cluster.volumes.map(\.volume), in: cluster.tables.tasks.sorted)
        var absent = Array(1...cluster.machines.count)
        try restoreState()
        for count in 0..<Self.faultySteps + Self.calmSteps where !cluster.tables.lostData.isEmpty {
            let isCalm = count >= Self.faultySteps
            if isCalm || chance.percent(30), let number = absent.popLast() { try join(number) }
            if chance.percent(3) { try cluster.apply(cluster.tables.changes(resumingRecoveryKeepingFor: [])) }
            try step(isCalm: isCalm)
            if isCalm || chance.percent(60) { try report() }
            try cluster.settle(passes: 1)
            now = now + .seconds(isCalm ? 300 : 2)
        }
        try report()
        try cluster.settle()
        try checker.checkEnd(cluster.tables.tasks.sorted, volumes: cluster.volumes.map(\.volume))
    }

    private func spec(_ number: Int) -> ServiceSpec {
        let replicas: UInt64 = chance.percent(50) ? 1 : 2
        var container = ContainerSpec(image: "v1")
        container.mounts = ["data", "log"].map { kind in
            let name = "\(kind)-\(number)" + (replicas == 1 ? "" : "-{{.Task.Slot}}")
            return Mount(
                source: .volume(name: name, copiesImageContent: true, definition: VolumeDefinition()),
                target: "/\(kind)")
        }
        return ServiceSpec(name: "app-\(number)", task: TaskSpec(container: container), mode: .replicated(replicas))
    }

    /// Runs `restore --kit` on a spare machine, with `--keep-for` for most of the lost ones.
    private func restoreState() throws {
        let saved = cluster.tables
        let kept = saved.nodes.sorted.filter { _ in chance.percent(80) }.map(\.id)
        var recovery = KitRecovery()
        recovery.data = try RecoverySelection(saved, backups: cluster.repository, chosen: [], unreadable: []).data
        for index in recovery.data.indices {
            recovery.data[index].isReserved = kept.contains(recovery.data[index].node)
        }
        var heir = cluster.machine(1)
        heir.description?.hostname = "spare"
        heir.manager = cluster.managerStatus()
        var tables = try SoleManager(saved).successor(staying: heir, at: cluster.now)
        guard var restored = tables.cluster else { throw Violation.safety("the restored state has no cluster") }
        restored.recovery = recovery
        restored.repositories = [BackupRepository(location: RepositoryRun.location, password: "secret")]
        for item in try tables.recover(restored, on: heir.id, at: cluster.now) {
            download(item.snapshot, as: item.name, usedBy: item.usedBy, to: heir.id)
        }
        (cluster.tables, cluster.machines) = (tables, [heir.id])
        try report()
    }

    private func join(_ number: Int) throws {
        var node = cluster.machine(number)
        node.spec.role = .worker
        cluster.world.trace("recovery: \(node.hostname) joins")
        cluster.machines.append(node.id)
        try cluster.apply([.create(.node(node))])
    }

    private func step(isCalm: Bool) throws {
        let dies = !isCalm && chance.percent(25)
        let takesEffect = isCalm || chance.percent(dies ? 50 : 90)
        defer { if dies { leader = RecoveryMachine() } }
        let action: String
        switch leader.step(cluster.tables, now: now) {
        case .wait: return
        case .download(let order):
            action = "the download of \(order.name) to \(order.node.hostname)"
            try checker.checkDownload(of: order.name, besides: cluster.volumes.map(\.volume))
            if takesEffect { download(order.backup.id, as: order.name, usedBy: order.usedBy, to: order.node.id) }
        case .store(let record):
            action = "a write"
            if case .settled(let group, let node) = record {
                try checker.checkReturn(of: group, to: cluster.disk(of: node))
            }
            if takesEffect { try cluster.apply(record.changes(in: cluster.tables)) }
        }
        cluster.world.trace(
            "recovery: \(action) \(takesEffect ? "succeeds" : "fails")\(dies ? ", and the leader dies" : "")")
        if dies { cluster.world.coverage.note(.leaderDiedInRecovery) }
        // The answer may be lost.
        if takesEffect, isCalm || chance.percent(95) {
            leader.onSuccess(now: now)
        } else {
            leader.onFailure("no answer", now: now)
        }
    }

    private func download(_ snapshot: String, as name: String, usedBy: String, to node: NodeID) {
        let data = cluster.repository.first { $0.id == snapshot }?.identity.map {
            VolumeData(identity: $0.after(HandoverID(using: &chance.random)), origin: .restore, isWritten: true)
        }
        unreported.append((node, NodeVolume(name: name, usedAt: cluster.now, usedBy: usedBy, data: data)))
    }

    private func report() throws {
        for (node, volume) in unreported { try cluster.put(volume, on: node) }
        unreported = []
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import LinuxSystem
import Logging
import ManagerNode
import NodeExchange
import Primitives
import Problems
import Synchronization
import Updating

/// Checks and updates images while this manager leads. The shell of ``ImageUpdater``.
final class ImageUpdateKeeper: Sendable {
    private static let duty = LeaderDuty(
        interval: .seconds(2), consequence: "the check or update of images is delayed", retryDelay: .seconds(10))

    private let manager: Manager
    private let daemon: Daemon
    private let failedPulls = Mutex(FailedPulls())

    init(manager: Manager, daemon: Daemon) { (self.manager, self.daemon) = (manager, daemon) }

    /// Runs until cancelled.
    func run() async {
        await manager.observingAsLeader(
            { changes, _ in self.failedPulls.withLock { $0.observe(changes) } }, during: { await self.poll() })
    }

    private func poll() async {
        var random = SeededRandom(seed: .random(in: 0 ... .max))
        await Self.duty.run(on: manager, log: daemon.log, from: ImageUpdater()) { machine in
            // Answers and backups serve only the work that they were made for.
            defer { if !machine.hasWork(manager.tables, now: Clock.wallTime) { machine = ImageUpdater() } }
            guard machine.hasWork(manager.tables, now: Clock.wallTime) else { return false }
            do { return try await advance(&machine, &random) } catch let failure as Failure
                where failure.code == .conflict
            {
                // The next step starts from the newer state.
                return false
            }
        }
    }

    /// - Returns: whether there was something to do.
    private func advance(_ machine: inout ImageUpdater, _ random: inout SeededRandom) async throws -> Bool {
        let tables = try await manager.freshTables()
        machine.failedPulls = failedPulls.withLock { $0 }
        switch machine.step(tables, now: Clock.wallTime, random: &random) {
        case .wait: return false
        case .ask(let inquiry):
            let answers = await daemon.imageChecker.answers(
                to: inquiry.questions, within: ImageUpdateLimits.regularCheckTime)
            try Task.checkCancellation()
            machine.onAnswers(answers, to: inquiry, now: Clock.wallTime)
        case .save(let save):
            do { try await backUp(save, &machine) } catch {
                try Task.checkCancellation()
                daemon.log.warning("the backup of \(save.order.volume) before an update has failed: \(error)")
                machine.onSaved(save, .failure(Failure(.unavailable, "\(error)")))
            }
        case .store(var write):
            write.cluster.notifications.announce(write.notices, now: Clock.wallTime)
            let changes = write.changes + [.update(.cluster(write.cluster), bySpec: false)]
            _ = try await manager.propose(Transaction(changes, time: Clock.wallTime))
            for notice in write.notices { daemon.log.info("\(notice.summary)") }
        }
        return true
    }

    private func backUp(_ save: ImageUpdater.Save, _ machine: inout ImageUpdater) async throws {
        let line = try await withTimeout(ImageUpdateLimits.runTime) { [daemon] in
            try await BackupAdapter(daemon: daemon).backUp(save.order, on: save.node) { _ in }
        } otherwise: {
            throw Failure(.deadlineExceeded, "it has not ended after \(ImageUpdateLimits.runTime.inWords)")
        }
        if let damage = line.Damage { throw Failure(.dataLoss, save.order.repository.text(ofDamage: damage)) }
        guard let snapshot = line.Snapshot else { throw Failure(.internal, "the node has named no backup") }
        if let warning = line.Warning { daemon.log.warning("the backup of \(save.order.volume): \(warning)") }
        machine.onSaved(save, .success(snapshot), companions: line.Companions ?? [])
    }
}

import Access
import ClusterAPI
import ClusterModel
import ClusterState
import EngineAPI
import EngineCore
import LinuxSystem
import Logging
import ManagerNode
import Placing
import Primitives
import Recovering

/// The leader's work that is no control loop, because it waits for restic or belongs in the audit log.
/// Each method runs until it is cancelled.
struct LeaderChores: Sendable {
    private static let recovery = LeaderDuty(interval: .milliseconds(500), consequence: "the recovery is delayed")
    private static let checks = LeaderDuty(
        interval: .seconds(60), consequence: "a repository is checked again, as the result is not stored")
    private static let collection = LeaderDuty(
        interval: .seconds(30), consequence: "replaced secrets and configs are not removed yet")
    /// Keeps the transaction small. The rest follows in later passes.
    private static let payloadsPerCollection = 100

    private let manager: Manager
    private let api: EngineAPI
    private let backups: BackupAdapter
    private let log: Logger

    init(of manager: Manager, _ api: EngineAPI, _ daemon: Daemon) {
        self.api = api.acting(as: Caller(author: Author(name: "swarmd"), rights: .administrator, origin: "local"))
        (self.manager, backups, log) = (manager, BackupAdapter(daemon: daemon), daemon.log)
    }

    /// The shell of ``RecoveryMachine``. It ends once all data is back.
    func recover() async {
        await Self.recovery.run(
            on: manager, log: log, from: RecoveryMachine(),
            while: { manager.roster.cluster == nil || !manager.tables.lostData.isEmpty },
            step: { try await advance(&$0) })
    }

    /// - Returns: whether there was something to do.
    private func advance(_ machine: inout RecoveryMachine) async throws -> Bool {
        let tables = try await manager.freshTables()
        do {
            switch machine.step(tables, now: Clock.now) {
            case .wait: return false
            case .download(let order): _ = try await backups.restore(order) { _ in }
            case .store(let record): try await api.write { record.changes(in: $0) }
            }
        } catch {
            machine.onFailure("\(error)", now: Clock.now)
            throw error
        }
        machine.onSuccess(now: Clock.now)
        return true
    }

    func checkRepositories() async {
        await Self.checks.run(on: manager, log: log, from: ()) { _ in
            guard let due = manager.tables.repositoryToCheck(at: Clock.wallTime) else { return false }
            let finding: RepositoryFinding
            do {
                let damage = try await backups.check(due, round: due.check?.passes ?? 0)
                finding = damage.map(RepositoryFinding.damaged) ?? .intact(isWhole: false)
            } catch { finding = .failed("\(error)") }
            try Task.checkCancellation()
            try await api.write { $0.changes(noting: finding, of: due.name, at: Clock.wallTime) }
            return false
        }
    }

    func collectPayloads() async {
        await Self.collection.run(on: manager, log: log, from: ()) { _ in
            if manager.tables.removalsOfReplacedPayloads.isEmpty { return false }
            try await api.write { Array($0.removalsOfReplacedPayloads.prefix(Self.payloadsPerCollection)) }
            return false
        }
    }
}

import Access
import ClusterModel
import ClusterState
import EngineAPI
import LinuxSystem
import Logging
import ManagerNode
import Orchestration
import Primitives
import Recovering

/// The leader's work that is no control loop, because it waits for restic or belongs in the audit log.
/// Each method runs until it is cancelled.
struct LeaderChores: Sendable {
    private static let recoveryInterval = Duration.milliseconds(500)
    private static let checkInterval = Duration.seconds(60)
    private static let collectionInterval = Duration.seconds(30)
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
        var machine = RecoveryMachine()
        while manager.roster.cluster == nil || !manager.tables.lostData.isEmpty {
            await logging("the recovery is delayed") {
                while manager.isLeader, try await advance(&machine) {}
            }
            if !manager.isLeader { machine = RecoveryMachine() }
            do { try await PollTimer.wait(Self.recoveryInterval) } catch { return }
        }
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
        await asLeader(every: Self.checkInterval, "a repository is checked again, as the result is not stored") {
            guard let due = manager.tables.repositoryToCheck(at: Clock.wallTime) else { return }
            let finding: RepositoryFinding
            do {
                let damage = try await backups.check(due, round: due.check?.passes ?? 0)
                finding = damage.map(RepositoryFinding.damaged) ?? .intact(isWhole: false)
            } catch { finding = .failed("\(error)") }
            try Task.checkCancellation()
            try await api.write { $0.changes(noting: finding, of: due.name, at: Clock.wallTime) }
        }
    }

    func collectPayloads() async {
        await asLeader(every: Self.collectionInterval, "replaced secrets and configs are not removed yet") {
            if manager.tables.removalsOfReplacedPayloads.isEmpty { return }
            try await api.write { Array($0.removalsOfReplacedPayloads.prefix(Self.payloadsPerCollection)) }
        }
    }

    private func asLeader(every interval: Duration, _ consequence: String, _ pass: () async throws -> Void) async {
        while true {
            do { try await PollTimer.wait(interval) } catch { return }
            if manager.isLeader { await logging(consequence, pass) }
        }
    }

    private func logging(_ consequence: String, _ work: () async throws -> Void) async {
        do { try await work() } catch { if !Task.isCancelled { log.warning("\(consequence): \(error)") } }
    }
}

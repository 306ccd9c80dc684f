import ClusterModel
import ClusterState
import LinuxSystem
import Logging
import ManagerNode
import NodeExchange
import Primitives
import Recovering
import Restic

/// Saves the cluster's state for its recovery kit, one state at a time. The shell of ``StateSchedule``.
actor StateSaver {
    private static let turnPollInterval = Duration.milliseconds(100)
    private static let writeAttempts = 5
    private static let faultBytes = 600

    private let daemon: Daemon
    /// Stays on the leader, so that unchanged images are neither fetched nor read again.
    private let folder: String
    private var isSaving = false
    private var surveyFaults: [String] = []

    init(_ daemon: Daemon) {
        self.daemon = daemon
        folder = StateFiles.parent(in: daemon) + "/saved"
        Self.remove(StateFiles.parent(in: daemon), daemon.log)
    }

    private static func remove(_ folder: String, _ log: Logger) {
        guard File.exists(folder) else { return }
        do { try File.removeTree(folder) } catch { log.warning("cannot remove \(folder): \(error)") }
    }

    /// Runs until cancelled.
    func run() async throws {
        var (schedule, surveyAt) = (StateSchedule(), Clock.now)
        while true {
            try await PollTimer.wait(StateSchedule.pollInterval)
            if isSaving { continue }
            guard let manager = daemon.runtime?.manager, manager.isLeader, manager.roster.cluster?.kit != nil else {
                Self.remove(folder, daemon.log)
                continue
            }
            if surveyAt <= Clock.now {
                surveyAt = Clock.now + BindSurveying.interval
                await survey(measuresFiles: false)
            }
            guard schedule.isDue(manager.tables, now: Clock.now, wallClock: Clock.wallTime) else { continue }
            do { _ = try await save() } catch { daemon.log.warning("the cluster's state is not saved: \(error)") }
            schedule.onAttempted(now: Clock.now)
        }
    }

    /// A fault must not keep the state from being saved. `kit check` shows it too.
    private func survey(measuresFiles: Bool) async {
        var faults: [String]
        do { faults = try await KitBinds(daemon: daemon).survey(measuresFiles: measuresFiles).faults } catch {
            faults = ["\(error)"]
        }
        for fault in faults where !surveyFaults.contains(fault) { daemon.log.warning("recovery kit: \(fault)") }
        surveyFaults = faults
    }

    /// Saves the present state, and records the outcome in the cluster.
    func save() async throws -> (snapshot: String, manifest: KitManifest) {
        // The other save ends within restic's timeouts.
        while isSaving { try await Clock.sleep(for: Self.turnPollInterval) }
        isSaving = true
        defer { isSaving = false }
        guard let runtime = daemon.runtime, let manager = runtime.manager else {
            throw Failure(.unavailable, "this node is no longer a manager")
        }
        await survey(measuresFiles: true)
        let now = Clock.wallTime
        let tables = try await manager.freshTables()
        guard let cluster = tables.cluster, let kit = cluster.kit, let repository = cluster.stateRepository else {
            throw Failure(.failedPrecondition, "the cluster has no recovery kit: run \(Remedy.createKit)")
        }
        do {
            let restic = try Restic(
                repository, node: runtime.id, stateFolder: daemon.folder.path, runFolder: daemon.settings.run)
            let earlier = try await restic.states(of: kit.id)
            let files = StateFiles(folder: folder, kit: kit)
            let images = KitImages(tables: tables, runtime: runtime, store: try daemon.machine.images.store())
            var manifest = try await images.gather(into: try files.images())
            (manifest.savedAt, manifest.version) = (now, Machine.engineVersion)
            let (trees, faults) = try await KitBinds(daemon: daemon).gather(tables, earlier: earlier.last)
            (manifest.boundFiles, manifest.fileFaults) = (trees.map(\.title), faults)
            let bytes = try await OwnThread.run("kit") { [manifest] in
                try files.write(try tables.listing(imagesOf: manifest), manifest, trees)
            }
            let state = StateSnapshot(
                kit: kit.id, sequence: (earlier.last?.sequence ?? 0) &+ 1, lineage: cluster.lineage,
                bytes: bytes + manifest.imageBytes)
            let id = try await restic.save(state, from: folder, host: tables.nodes[runtime.id]?.hostname ?? "swarmd")
            var status = BackupStatus(savedAt: now, dueAt: now + StateSchedule.interval)
            status.keepFault = await thinOut(earlier, restic, cluster)
            try await record(for: kit, manager) {
                ($0.status, $0.savedSettings) = (status, tables.settingsHash)
                ($0.savedImages, $0.missingImages) = (manifest.images, manifest.missingImages)
            }
            return (id, manifest)
        } catch {
            try Task.checkCancellation()
            // A node's prune only delays the state, which is a problem once it is overdue.
            if (error as? Failure)?.code == .conflict { throw error }
            try await record(for: kit, manager) { $0.status.fault = "\(error)".cut(to: Self.faultBytes) }
            throw error
        }
    }

    /// - Returns: the fault, or an empty text. A running backup only puts the removal off.
    private func thinOut(_ states: [StateSnapshot], _ restic: Restic, _ cluster: Cluster) async -> String {
        do {
            try await restic.thinOut(states, of: cluster.lineage, now: Clock.wallTime)
            return ""
        } catch { return (error as? Failure)?.code == .conflict ? "" : "\(error)".cut(to: Self.faultBytes) }
    }

    private func record(for kit: RecoveryKit, _ manager: Manager, _ change: (inout RecoveryKit) -> Void) async throws {
        for attempt in 1...Self.writeAttempts {
            guard var cluster = try await manager.freshTables().cluster, var stored = cluster.kit, stored.id == kit.id
            else { return }
            change(&stored)
            if stored == cluster.kit { return }
            cluster.kit = stored
            do {
                _ = try await manager.propose(
                    Transaction([.update(.cluster(cluster), bySpec: false)], time: Clock.wallTime))
                return
            } catch let failure as Failure where failure.code == .conflict && attempt < Self.writeAttempts {}
        }
    }
}

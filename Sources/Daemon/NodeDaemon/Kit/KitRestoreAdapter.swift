import ClusterAPI
import ClusterModel
import ClusterState
import ClusterWire
import DockerSchema
import EngineCore
import EnginePorts
import LinuxSystem
import Logging
import NodeExchange
import Orchestration
import Placing
import Primitives
import Recovering
import Restic
import Synchronization
import WorkerNode

/// Carries out a ``KitRestoration``. The machine changes only once all downloads are complete, and the cluster begins
/// last, so that an interrupted run can simply be repeated.
final class KitRestoreAdapter: KitRestorePort {
    typealias Report = @Sendable (Docker.KitRestoreLine) -> Void

    private let daemon: Daemon
    private let isBusy = Atomic(false)

    private static let parallelDownloads = 3
    /// How long a request waits for the end of an earlier one, whose client may just have been killed.
    private static let turnTimeout = Duration.seconds(60)
    private static let turnInterval = Duration.milliseconds(100)

    init(daemon: Daemon) { self.daemon = daemon }

    func restore(_ request: Docker.KitRestore, report: @escaping Report) async throws {
        let deadline = Clock.now + Self.turnTimeout
        while isBusy.exchange(true, ordering: .acquiring) {
            guard Clock.now < deadline else {
                throw Failure(.conflict, "another `restore --kit` is under way on this node")
            }
            try await Clock.sleep(for: Self.turnInterval)
        }
        defer { isBusy.store(false, ordering: .releasing) }
        let addresses = try NodeAddresses(
            listen: request.Addresses?.ListenAddr ?? "", advertise: try await advertised(request),
            dataPath: request.Addresses?.DataPathAddr ?? "", interfaces: Interfaces.all())
        var plan = try await KitRestoration(request, addresses, daemon)
        let occupied = plan.local.filter { (try? File.names(in: $0.path))?.isEmpty == false }.map(\.data)
        if request.Drill == true, request.Force != true, let folder = occupied.first(where: \.isFolder) {
            throw Failure(
                .failedPrecondition,
                "this machine has files in \(folder.name), which may be production's on a shared disk: unmount or remove "
                    + "them for a drill, or add --force to keep them under another name")
        }
        plan.warnings += occupied.map { "this machine has \($0.name) already, which is kept under another name" }
        // A member's dry run stands in for another machine.
        let isMember = daemon.runtime != nil
        for item in plan.local where isMember && item.data.isFolder {
            do { try item.checkReplaceable() } catch { plan.warnings.append("a machine like this one \(error)") }
        }
        var line = Docker.KitRestoreLine()
        line.Plan = .init(
            plan.restoring.tables, local: plan.local.map(\.data), images: plan.manifest.images.count,
            warnings: plan.warnings, kit: request.File)
        let (data, services) = (plan.local.map(\.data) + plan.restoring.tables.lostData, plan.saved.services.sorted)
        line.Plan?.Migrations = Docker.Remedy.migrations(missedBy: data, in: plan.saved)
        line.Plan?.ChangedImages = Docker.Remedy.images(changedSince: data, of: services, in: plan.saved)
        line.Plan?.Failing = plan.saved.failingNeighbours(of: data, among: services, at: plan.manifest.savedAt)
        report(line)
        for title in plan.manifest.boundFiles { report(.init("The state has the bound files of \(title)")) }
        for item in plan.local where !isMember { try item.checkReplaceable() }
        if request.Force != true { try plan.checkRoom(stateFolder: daemon.folder.path) }
        if request.DryRun == true { return try await check(request.Kit) }
        try NodeRuntime.checkListening(addresses.listen, besides: nil)
        try await execute(plan, probesManagers: request.Drill != true && request.Force != true, report)
    }

    /// A dry run also works on a member, such as one of the cluster that the kit is for.
    private func advertised(_ request: Docker.KitRestore) async throws -> String {
        if request.DryRun != true {
            if daemon.runtime?.manager != nil { throw AlreadyMember() }
            try await daemon.requireOutside()
        }
        return request.Addresses?.AdvertiseAddr ?? daemon.runtime?.membership.advertiseAddress ?? ""
    }

    private func check(_ kit: KitFile) async throws {
        for repository in Set([kit.repository, kit.stateRepository]) {
            guard let damage = try await BackupAdapter(daemon: daemon).check(repository, round: 0) else { continue }
            throw Failure(
                .dataLoss,
                "the repository \(repository.name) is damaged (\(damage)): a drill shows whether these backups are affected"
            )
        }
    }

    private func execute(_ plan: KitRestoration, probesManagers: Bool, _ report: @escaping Report) async throws {
        var stagings: [String] = []
        do {
            for item in plan.local { stagings.append(try await OwnThread.run("restore") { try item.makeStaging() }) }
            let staged = Array(zip(plan.local, stagings))
            async let bound = plan.manifest.boundFiles.isEmpty ? [] : plan.store.boundTrees(plan.snapshot)
            try await withThrowingTaskGroup(of: Void.self) { group in
                // Machines that are gone take seconds not to answer, so the downloads do not wait for that.
                if probesManagers { group.addTask { try await Self.checkGone(plan.saved) } }
                group.addTask {
                    try await plan.store.restoreImages(plan.snapshot, plan.manifest) { _ in }
                    try await plan.store.tagImages(of: plan.manifest, in: plan.saved)
                    if !plan.manifest.images.isEmpty { report(.init("Downloaded the images and shipped files")) }
                }
                for (index, (item, staging)) in staged.sorted(by: { $0.0.data.bytes > $1.0.data.bytes }).enumerated() {
                    if index >= Self.parallelDownloads { try await group.next() }
                    group.addTask { try await self.download(item.data, into: staging, plan, report) }
                }
                while try await group.next() != nil {}
            }
            let trees = try await bound.toInstall(besides: plan.local.map(\.path))
            try Task.checkCancellation()
            // The client's end must not cancel this part.
            try await Task { try await begin(plan, staged, trees, report) }.value
        } catch {
            for staging in stagings {
                do { try await OwnThread.run("restore") { try File.removeTree(staging) } } catch {
                    daemon.log.warning("cannot remove the download in \(staging): \(error)")
                }
            }
            throw error
        }
    }

    private static func checkGone(_ saved: ClusterTables) async throws {
        guard let address = await Daemon.answering(SoleManager(saved).lost(besides: nil)) else { return }
        throw Failure(
            .failedPrecondition,
            "a manager of the kit's cluster still answers at \(address), and two clusters would run the same services. No data "
                + "was changed. To rehearse, add --drill. Otherwise run `systemctl stop swarm-cgroup` on the old machines, or "
                + "add --force if another machine has that address now")
    }

    private func download(_ data: LostData, into staging: String, _ plan: KitRestoration, _ report: @escaping Report)
        async throws
    {
        guard let repository = plan.restoring.tables.cluster?.repository(at: data.repository) else {
            throw Failure(.internal, "the state has no repository \(data.repository)")
        }
        report(.init("Downloading \(data.title)"))
        do {
            var restic = try BackupAdapter(daemon: daemon).restic(repository)
            restic.occasion = .recovery
            try await restic.restore(data.snapshot, into: staging) { progress in
                var line = Docker.KitRestoreLine(data.title)
                (line.Current, line.Total) = (min(progress.doneBytes, data.bytes), data.bytes)
                report(line)
            }
        } catch let failure as Failure {
            let earlier = plan.backups.last {
                $0.volume == data.name && $0.host == data.hostname && $0.time < data.savedAt
            }
            let other = earlier.map { "take that of \($0.time.rfc3339) with --backup \($0.shortID), or " } ?? ""
            throw Failure(
                failure.code,
                "cannot download \(data.title): \(failure.message)\nNo data was changed: try again. If this backup is damaged, \(other)leave "
                    + "it out with --without \(data.title)")
        }
        report(.init("Downloaded \(data.title)"))
    }

    private func begin(
        _ plan: KitRestoration, _ staged: [(StagedRestore, String)], _ trees: [BoundTree], _ report: @escaping Report
    )
        async throws
    {
        try await daemon.changing { daemon in
            try daemon.requireOutside()
            for (item, staging) in staged {
                let backup = plan.backups.first { $0.id == item.data.snapshot }
                let origin = backup?.identity ?? backup?.restoredLineage.map { VolumeIdentity(lineage: $0) }
                guard let kept = try await item.install(staging, origin: origin) else { continue }
                report(.init("This machine's former \(item.data.name) is now \(kept)"))
            }
            let replaces = plan.restoring.tables.cluster?.isDrill == false
            for tree in trees {
                do {
                    let notes = try await OwnThread.run("restore") { try tree.install(replaces: replaces) }
                    for note in notes { report(.init(note)) }
                } catch {
                    report(.init("WARNING: \(tree.source.name) is not restored, so put it there yourself: \(error)"))
                }
            }
            try await daemon.enter(plan.restoring.admitted, beginningWith: plan.restoring.tables)
            daemon.log.notice("this manager begins again from the kit's state of \(plan.manifest.savedAt.rfc3339)")
        }
    }
}

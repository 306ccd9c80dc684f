import AgentCore
import ClusterMessages
import ClusterModel
public import GRPCCore
import Glibc
import LinuxSystem
public import Logging
public import NodeExchange
import Primitives
import Restic
import Synchronization
import VolumeStore

/// Backs up this node's volumes, one at a time, and restores them.
public final class VolumeBackups: Sendable {
    let tasks: ContainerTasks
    let binds: BindProbe
    private let worker: Worker
    private let transfers: VolumeTransfers
    private let hostname: String
    private let stateFolder: String
    private let runFolder: String
    private let log: Logger
    private let turns = Turns()
    private let spent = SpentCopies()
    private let state = Mutex(State())

    private struct State {
        var orders: [BackupOrder] = []
        /// The volumes that may have a status to report.
        var known: Set<String> = []
        var hasOrders = false
        /// The orders whose repository is on the disk of their data.
        var local: Set<BackupOrder> = []
        var isSearching = false
        /// The users' backups for the kit: how many run, when the last one ended, and the warnings of those that the
        /// schedule has yet to learn of, by volume.
        var requests = 0
        var requestEnd: Instant?
        var requested: [String: String] = [:]
        var wakeUp: AsyncStream<Void>.Continuation?
    }

    private var volumes: NodeVolumes { tasks.volumes }

    public init(
        tasks: ContainerTasks, worker: Worker, transfers: VolumeTransfers, hostname: String, stateFolder: String,
        runFolder: String, log: Logger
    ) {
        self.tasks = tasks
        binds = BindProbe(tasks, stateFolder: stateFolder)
        self.worker = worker
        self.transfers = transfers
        self.hostname = hostname
        self.stateFolder = stateFolder
        self.runFolder = runFolder
        self.log = log
    }

    public var service: any RegistrableRPCService { BackupService(backups: self) }

    /// Replaces all orders. A backup that has begun continues.
    public func follow(_ orders: [BackupOrder]) {
        update {
            $0.orders = orders.sorted { ($0.volume, $0.service) < ($1.volume, $1.service) }
            $0.known.formUnion(orders.map(\.volume))
            $0.hasOrders = true
        }
    }

    private func update(_ change: (inout State) -> Void) {
        state.withLock {
            change(&$0)
            $0.wakeUp?.yield()
        }
    }

    // MARK: The schedule

    /// Runs the schedule until cancelled.
    public func run() async {
        Restic.removeLeftovers(in: runFolder)
        let (wakeUps, source) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        let names = (try? volumes.folders.names()) ?? []
        update {
            $0.wakeUp = source
            $0.known.formUnion(names)
        }
        var schedule = BackupSchedule()
        var alarm = Alarm()
        defer { alarm.cancel() }
        for await _ in wakeUps where !Task.isCancelled {
            let (orders, hasOrders) = state.withLock { ($0.orders, $0.hasOrders) }
            let plans = plans(for: orders)
            schedule.follow(plans, of: orders, time: Clock.wallTime)
            for plan in plans {
                if let warning = state.withLock({ $0.requested.removeValue(forKey: plan.order.volume) }) {
                    schedule.onSuccess(.backUp(plan), warning: warning)
                }
            }
            reportStatuses(schedule, ordered: Set(orders.filter { !$0.isOfKit }.map(\.volume)))
            findLocalRepositories()
            let faulty = orders.filter { schedule.policyFaults[$0.volume] != nil }
            if hasOrders { await worker.setBackups(report(schedule, plans.map(\.order) + faulty)) }
            let doubts = await doubts(about: plans)
            let next = schedule.next(time: Clock.wallTime, now: Clock.now, doubts: doubts)
            if let next, next.delay == .zero {
                await execute(next.job, &schedule, doubts: doubts)
                source.yield()
            } else if !orders.isEmpty {
                let isComplete = doubts.isEmpty && plans.count == Set(orders.map(\.volume)).count
                let longest = isComplete ? BackupLimits.scheduleInterval : BackupLimits.waitingInterval
                alarm.set(for: Clock.now + min(next?.delay ?? longest, longest)) { source.yield() }
            }
        }
    }

    /// One plan for each ordered volume that this node has. Of several services' orders, one with a command is preferred.
    private func plans(for orders: [BackupOrder]) -> [BackupSchedule.Plan] {
        var plans: [String: BackupSchedule.Plan] = [:]
        for order in orders where plans[order.volume].map({ order.replaces($0.order) }) ?? true {
            // The schedule reports labels that are no policy.
            guard let policy = try? BackupPolicy(labels: order.labels),
                hasData(for: order)
            else { continue }
            let record = BackupRecord.read(of: order.volume, isOfKit: order.isOfKit, in: volumes.folders)
            let last = record.repository == order.destination ? record.scheduled : nil
            // Without the zone's file, a backup at another hour is better than none.
            plans[order.volume] = BackupSchedule.Plan(
                order: order, policy: policy, zone: SystemTimeZones.rules(of: policy.timeZone) ?? .utc,
                lastRun: last.map(Timestamp.init(nanoseconds:)))
        }
        return Array(plans.values)
    }

    /// A folder that a service lacks is a fault of its backup. That of a removed service may be deleted.
    private func hasData(for order: BackupOrder) -> Bool {
        if order.isOfFolder {
            return order.service.value != 0 || !order.isConfined
                || (try? BackupFolder.open(order.volume, isConfined: true)) != nil
        }
        return (try? volumes.folders.find(order.volume)) != nil && (try? volumes.checkUsable(order.volume)) != nil
    }

    /// Asks the worker, because after a reconnection the orders here are outdated for a moment.
    private func doubts(about plans: [BackupSchedule.Plan]) async -> [String: BackupSchedule.Doubt] {
        let confirmed = await worker.confirmedVolumeOrders
        var doubts: [String: BackupSchedule.Doubt] = [:]
        for order in plans.map(\.order) where !confirmed.contains(.backup(order)) {
            doubts[order.volume] = await tasks.freezer.runningContainers(of: [order.volume]).isEmpty ? .unused : .inUse
        }
        let isRequested = state.withLock {
            $0.requests > 0 || $0.requestEnd.map { Clock.now < $0 + BackupLimits.requestGap } == true
        }
        for plan in plans where isRequested && plan.order.isOfKit { doubts[plan.order.volume] = .unused }
        // An ended task's order outlasts a takeover, and the node has yet to set the volume aside.
        for case .transfer(let order) in confirmed
        where order.transfer.source == transfers.node && order.transfer.phase.isHandedOver {
            for plan in plans where order.transfer.volumes.contains(plan.order.volume) {
                doubts[plan.order.volume] = .unused
            }
        }
        return doubts
    }

    private func reportStatuses(_ schedule: BackupSchedule, ordered: Set<String>) {
        let names = state.withLock { state in
            defer { state.known = ordered }
            return state.known.union(ordered)
        }
        let reported = volumes.catalog.list
        for name in names.sorted() {
            let saved = BackupRecord.read(of: name, in: volumes.folders).saved.map(Timestamp.init(nanoseconds:))
            let status =
                ordered.contains(name)
                ? schedule.status(of: name, savedAt: saved) : saved.map { BackupStatus(savedAt: $0) }
            if let volume = reported.named(name), volume.backup != status { volumes.setBackupStatus(status, of: name) }
        }
    }

    private func report(_ schedule: BackupSchedule, _ orders: [BackupOrder]) -> NodeBackups {
        var report = NodeBackups()
        let ofKit = Dictionary(orders.filter(\.isOfKit).map { ($0.volume, $0.destination) }) { first, _ in first }
        for name in Set(ofKit.keys).union(state.withLock { Array($0.requested.keys) }).sorted() {
            let record = BackupRecord.read(of: name, isOfKit: true, in: volumes.folders)
            let saved = ofKit[name] == nil || ofKit[name] == record.repository ? record.saved : nil
            if let status = schedule.status(of: name, savedAt: saved.map(Timestamp.init(nanoseconds:))) {
                report.kit.append(NodeBackups.Entry(name: name, status: status))
            }
        }
        report.localRepositories = Set(state.withLock { $0.local }.intersection(orders).map(\.repository.name)).sorted()
        return report
    }

    /// Finds the orders whose repository is on the data's disk. Nothing waits for it, because a share may hang.
    private func findLocalRepositories() {
        let orders = state.withLock { state -> [BackupOrder] in
            let orders = state.orders.filter { $0.repository.name.trimmingPrefix("local:").hasPrefix("/") }
            return orders.isEmpty || exchange(&state.isSearching, with: true) ? [] : orders
        }
        if orders.isEmpty { return }
        Task { [self] in
            let local = try? await OwnThread.run("repository") { [self] in
                Set(
                    orders.filter {
                        BackupFolder.sharesFileSystem(
                            String($0.repository.name.trimmingPrefix("local:")),
                            $0.isOfFolder ? $0.volume : volumes.folders.data($0.volume))
                    })
            }
            state.withLock { state in
                state.isSearching = false
                if let local, exchange(&state.local, with: local) != local { state.wakeUp?.yield() }
            }
        }
    }

    /// The volumes and folders that the running containers of this one mount too; nil if none runs.
    private func neighbors(of name: String) async -> Set<String>? {
        let users = await tasks.freezer.runningContainers(of: [name]).map(\.user)
        if users.isEmpty { return nil }
        let plain = await tasks.plainMounts()
        let folders = state.withLock { $0.orders }.filter {
            $0.isOfFolder && tasks.writers(of: $0.volume, plain).contains(where: users.contains)
        }
        return Set(users.flatMap { volumes.claims[$0.id]?.claims ?? [] }.map(\.volume)).union(folders.map(\.volume))
    }

    private func execute(
        _ job: BackupSchedule.Job, _ schedule: inout BackupSchedule, doubts: [String: BackupSchedule.Doubt]
    ) async {
        do {
            switch job {
            case .backUp(let plan):
                let neighbors = await neighbors(of: plan.order.volume)
                let companions = schedule.companions(of: plan, neighbors: neighbors, time: Clock.wallTime)
                    .filter { doubts[$0.order.volume] != .unused }
                let outcome = try await backUp(plan.order, with: companions.map(\.order), isScheduled: true) { _ in }
                for member in [plan] + companions {
                    if let fault = outcome.faults[member.order.volume] {
                        schedule.onFailure(.backUp(member), fault, now: Clock.now)
                    } else {
                        schedule.onSuccess(.backUp(member), warning: outcome.result.warning)
                    }
                }
            case .prune(let plan):
                try await turns.take("") { [self] in
                    if plan.order.isOfFolder {
                        return try await restic(plan.order.repository).keep(
                            plan.policy.keep, of: plan.order.volume, host: hostname, created: .zero,
                            node: transfers.node, isOfKit: true)
                    }
                    guard let volume = try volumes.folders.find(plan.order.volume) else { return }
                    try await restic(plan.order.repository).keep(
                        plan.policy.keep, of: volume.name, host: hostname, created: volume.backupIdentity,
                        identity: volumes.data(of: volume.name)?.identity, isOfKit: plan.order.isOfKit)
                }
                schedule.onSuccess(job)
            }
        } catch {
            if Task.isCancelled { return }
            // All nodes share the kit's repository and hour, so they meet each other's locks. A lasting one shows as overdue.
            let isOfKit =
                switch job {
                case .backUp(let plan), .prune(let plan): plan.order.isOfKit
                }
            let isUsual = isOfKit && (error as? Failure)?.code == .conflict
            schedule.onFailure(job, isUsual ? QuotingText("") : QuotingText(of: error), now: Clock.now)
            switch job {
            case .backUp(let plan): log.warning("the backup of \(plan.order.volume) failed and is retried: \(error)")
            case .prune(let plan):
                if (error as? Failure)?.code == .permissionDenied { schedule.skipPrune(of: plan) }
                log.warning("old backups of \(plan.order.volume) are removed later: \(error)")
            }
        }
    }

    // MARK: Backups and restores

    /// Reports first writes to the managers at once, and returns the written volumes without measuring them.
    func reportWritten() async -> [BackupEstimate] {
        let lasting = volumes.settled.filter { $0.data?.expiresAt == nil }
        let written = lasting.filter { volumes.described($0, isExact: true)?.data?.isWritten == true }
        await worker.heartbeat()
        return written.map { BackupEstimate(name: $0.name) }
    }

    private func restic(_ repository: BackupRepository) throws(Failure) -> Restic {
        try Restic(repository, node: transfers.node, stateFolder: stateFolder, runFolder: runFolder)
    }

    /// A user's backup. It includes the task's other volumes that are backed up to the same repository.
    func backUp(_ order: BackupOrder, report: @escaping @Sendable (BackupProgress) -> Void) async throws
        -> BackupProgress
    {
        if order.isOfKit { state.withLock { $0.requests += 1 } }
        defer { if order.isOfKit { update { ($0.requests, $0.requestEnd) = ($0.requests - 1, Clock.now) } } }
        let deadline = Clock.now + BackupLimits.orderTimeout
        while order.isOfKit, Clock.now < deadline, !state.withLock({ $0.orders.contains { $0.kit == order.kit } }) {
            try await Clock.sleep(for: VolumeLimits.interruptionInterval)
        }
        let neighbors = await neighbors(of: order.volume) ?? []
        let group = plans(for: state.withLock { $0.orders }).filter {
            neighbors.contains($0.order.volume) && $0.policy.freeze != .zero
                && $0.order.destination == order.destination
        }.map(\.order).sorted { $0.volume < $1.volume }
        let others = group.filter { $0.volume != order.volume }
        let companions = others.count < group.count ? others : []
        let result = try await backUp(order, with: companions, isScheduled: order.isOfKit, report: report).result
        for name in [order.volume] + result.companions where order.isOfKit {
            state.withLock { $0.requested[name] = result.warning }
        }
        return result
    }

    private func backUp(
        _ order: BackupOrder, with companions: [BackupOrder], isScheduled: Bool,
        report: @escaping @Sendable (BackupProgress) -> Void
    ) async throws -> BackupRun.Outcome {
        let run = BackupRun(
            tasks: tasks, restic: { [self] in try restic($0) }, node: transfers.node, hostname: hostname, order: order,
            companions: companions, isScheduled: isScheduled, spent: spent, report: report)
        report(BackupProgress("queued on \(hostname)"))
        let outcome = try await turns.take("") { try await run.run() }
        let others = outcome.result.companions.map { ", with \($0)" }.joined()
        log.info(
            "the volume \(order.volume) is backed up to \(order.repository.name) as \(outcome.result.snapshot)\(others)"
        )
        update { $0.known.insert(order.volume) }
        return outcome
    }

    /// The volume changes only once all files are downloaded.
    func restore(_ order: RestoreOrder, report: @escaping @Sendable (BackupProgress) -> Void) async throws
        -> BackupProgress
    {
        let name = order.volume
        if order.action != .whole {
            try await turns.take("stack restore") { [self] in try await perform(order, report: report) }
            if order.action == .swap || order.action == .revert {
                do { try BackupRecord.resetSchedule(of: name, in: volumes.folders) } catch {
                    log.warning("the restored \(name) is backed up only at its usual time: \(error)")
                }
                if !name.hasPrefix("/") { await transfers.restartSending(of: name) }
                update { $0.known.insert(name) }
                await worker.heartbeat()
            }
            // A snapshot marks the last message, and an undo has none.
            var result = BackupProgress()
            result.snapshot = order.source
            return result
        }
        if name.hasPrefix("/") { return try await restoreFolder(order, report: report) }
        try VolumeName.check(name)
        let existing = try volumes.folders.find(name)
        if let existing, !order.replacesCopy || volumes.catalog.copy(of: name) == nil { try checkReplaceable(existing) }
        let restic = try restic(order.repository)
        try await volumes.makeRoom(forBytes: order.bytes)
        let room = RestoreRoom(bytes: order.bytes, hostname: hostname) { [path = volumes.folders.path] in
            try DiskRoom(at: path).usableBytes
        }
        try room.check(restoresHoles: try await restic.restoresHoles())
        report(BackupProgress("opening the repository"))
        guard let snapshot = try await restic.snapshots().first(where: { $0.id.hasPrefix(order.snapshot) }) else {
            throw Failure(.notFound, "\(order.repository.name) has no backup \(order.snapshot) on \(hostname)")
        }
        let staging = try volumes.stagingFolder()
        var result = BackupProgress()
        result.snapshot = order.snapshot
        result.keptAs = try await removing(staging) {
            try await room.download(order, with: restic, into: staging, report: report)
            try checkDownload(staging, order)
            try Task.checkCancellation()
            if order.replacesCopy, let copy = volumes.catalog.copy(of: name) {
                try await CopyJournal(of: copy.transfer, in: volumes).recover()
                try await volumes.endCopies(of: copy.transfer, named: [name], .abandon)
            }
            var random = SystemRandomNumberGenerator()
            let identity = snapshot.tags.origin?.after(HandoverID(using: &random))
            let labels = existing?.definition.labels ?? order.labels
            return try await volumes.install(
                staging, as: name, labels: labels, identity: identity, usedBy: order.usedBy)
                ?? ""
        }
        if !result.keptAs.isEmpty { result.warning = volumes.diskWarning(of: name, keptAs: result.keptAs) ?? "" }
        await transfers.restartSending(of: name)
        log.info("the volume \(name) is restored from \(order.snapshot) in \(order.repository.name)")
        update { $0.known.insert(name) }
        return result
    }

    private func restoreFolder(_ order: RestoreOrder, report: @escaping @Sendable (BackupProgress) -> Void) async throws
        -> BackupProgress
    {
        @Sendable func checkUnused() async throws {
            // A recovery names a user if another node may have the same folder on a shared disk.
            if !order.usedBy.isEmpty, File.exists(order.volume), try !File.names(in: order.volume).isEmpty {
                throw Failure(
                    .conflict, "\(order.volume) has files, which another node may share: unless it does, move them away"
                )
            }
            guard let user = await tasks.freezer.runningContainers(of: [order.volume]).first?.user else { return }
            throw Failure(
                .conflict,
                "the folder \(order.volume) on \(hostname) is in use by \(user.name): stop its service, or restore to another path with --as"
            )
        }
        if try await tasks.paths.answer(PathInquiry(paths: [order.volume])).states.contains(where: \.isUnmounted) {
            throw Failure(.failedPrecondition, "the disk of \(order.volume) is not mounted on \(hostname): mount it")
        }
        let (folder, restic) = (try FolderRestore(order.volume, labels: order.labels), try restic(order.repository))
        let room = RestoreRoom(bytes: order.bytes, hostname: hostname) { try folder.usableBytes() }
        try room.check(restoresHoles: try await restic.restoresHoles())
        var result = BackupProgress()
        result.snapshot = order.snapshot
        result.keptAs = try await turns.take(order.volume) {
            try await checkUnused()
            let staging = try await OwnThread.run("restore") { try folder.makeStaging() }
            return try await removing(staging) {
                try await room.download(order, with: restic, into: staging, report: report)
                try await checkUnused()
                return try await OwnThread.run("restore") { try folder.install(staging) } ?? ""
            }
        }
        log.info("the folder \(order.volume) is restored from \(order.snapshot) in \(order.repository.name)")
        return result
    }

    private func checkReplaceable(_ volume: Volume) throws(Failure) {
        let other = "restore under another name with --as"
        guard volume.definition.isFolder else {
            throw Failure(.failedPrecondition, "the volume \(volume.name) is mounted from elsewhere: \(other)")
        }
        try volumes.checkUsable(volume.name)
        let users = volumes.users(of: volume.name)
        if users.isEmpty { return }
        let containers = users.filter { $0.kind == .container }.map(\.name)
        let removal = (Remedy.forceRemoveContainer.words() + containers).shellLine
        let advice = containers.isEmpty ? "wait until it has stopped" : "run `\(removal)` there"
        throw Failure(
            .conflict,
            "the volume \(volume.name) on \(hostname) is in use by \(users.map(\.name).joined(separator: ", ")): "
                + "\(advice), or \(other)")
    }

    private func checkDownload(_ staging: String, _ order: RestoreOrder) throws(Failure) {
        // A link in its place would let containers mount any directory of the node.
        do throws(Errno) {
            _ = try File.open("\(staging)/\(Restic.dataFolder)", O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
        } catch {
            throw Failure(
                .failedPrecondition, "the backup \(order.snapshot) is not a volume's: \(Restic.dataFolder): \(error)")
        }
        guard (try? File.names(in: staging)) == [Restic.dataFolder] else {
            throw Failure(
                .failedPrecondition,
                "the backup \(order.snapshot) is not a volume's: it has more than \(Restic.dataFolder)")
        }
    }
}

import AgentCore
import ClusterModel
import ImageStore
import LinuxSystem
import Logging
import NodeNetwork
import NodeProbes
import Primitives
import ProcessKeeping
import Synchronization
import WorkerNode

/// Measures this node's conditions, logs their changes, and passes them to the agent.
final class ConditionWatch: Sendable {
    private let folder: String
    private let memory: MemoryProbe
    private let network: NodeNetwork
    private let images: LocalImages
    private let survey: DiskSurvey
    private let log: Logger
    private let present = Mutex<[NodeCondition]?>(nil)

    init(
        folder: String, cgroup: Cgroup, network: NodeNetwork, images: LocalImages, log: Logger,
        diskUsers: @escaping @Sendable () async -> [DiskUser]
    ) {
        self.folder = folder
        survey = DiskSurvey(folder: folder, users: diskUsers)
        memory = MemoryProbe(cgroup: cgroup)
        self.network = network
        self.images = images
        self.log = log
    }

    /// The conditions for `info`. Only the managers can tell whether those of the overlay and the clock are this node's
    /// fault.
    var ownFaults: [NodeCondition] {
        present.withLock { $0 ?? [] }.filter { $0.kind != .overlay && $0.kind != .clock }
    }

    /// Runs until cancelled.
    func run(_ worker: Worker, _ keeper: MembershipKeeper) async {
        let disk = DiskProbe(folder: folder) { [folder, log, watch = keeper.disk] writes in
            watch.measure(log)
            return DiskProbe.measure(folder, writes: writes)
        }
        var tracker = ConditionTracker(now: Clock.now)
        var isCutOff = false
        repeat {
            var samples = await networkSamples()
            isCutOff = samples[.overlay]?.isSick == true
            samples.merge(disk.sample()) { $1 }
            samples[.memory] = .memory(memory.supplies())
            samples[.clock] = worker.clockSample
            samples[.address] = keeper.record.value.absenceWarning.map { .sick($0) } ?? .well
            samples[.moved] = MoveAnnouncement.warning(keeper.record.value, keeper.slot).map { .sick($0) } ?? .well
            if images.wasDamaged { samples[.images] = await images.damageWarning.map { .sick($0) } ?? .well }
            // The figures may show room although the log has none, as under a quota.
            if keeper.suspension != nil, let inodes = samples[.inodes] {
                samples[inodes.isSick ? .inodes : .disk] = .sick("the manager is suspended until \(folder) has room")
            }
            for transition in tracker.onSamples(samples, now: Clock.now) { note(transition) }
            tracker.diskReport = await survey.follow(isShort: tracker.isDiskShort)
            if let conditions = tracker.conditions, present.withLock({ exchange(&$0, with: conditions) }) != conditions
            {
                await worker.setConditions(conditions)
            }
        } while (try? await rest(isCutOff: isCutOff)) != nil
    }

    /// Waits for the next sample. A peer's return ends the wait, or the managers would blame this node for its silence.
    private func rest(isCutOff: Bool) async throws {
        guard isCutOff else { return try await PollTimer.wait(ConditionLimits.sampleInterval) }
        let end = Clock.now + ConditionLimits.sampleInterval
        repeat {
            try await Clock.sleep(for: ConditionLimits.cutOffInterval)
        } while await network.overlayHealth.isCutOff && Clock.now < end
    }

    private func networkSamples() async -> [NodeCondition.Kind: ConditionSample] {
        let health = await network.health
        let overlay = await network.overlayHealth
        func sample(_ name: String, _ health: ProcessHealth) -> ConditionSample {
            .process(name, unresponsiveSince: health.unresponsiveSince, lastHang: health.lastHang, now: Clock.now)
        }
        return [
            .networkProcess: sample("the network process", health.networkProcess),
            .proxy: sample("the proxy", health.proxy),
            .overlay: overlay.isCutOff
                ? .sick("no probed node answers through the overlay", silentPeers: overlay.silent) : .well,
        ]
    }

    private func note(_ transition: ConditionTracker.Transition) {
        switch transition {
        case .reported(let condition): log.warning("\(condition.warning)")
        case .ended(let kind): log.notice("this node no longer has the condition \(kind)")
        }
    }
}

extension NodeCondition {
    var warning: String { "this node has the condition \(kind): \(measured)" }
}

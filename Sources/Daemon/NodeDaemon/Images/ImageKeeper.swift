import ClusterModel
import ClusterState
import ImageStore
import LinuxSystem
import Logging
import ManagerNode
import Orchestration
import Primitives

/// Fetches a manager's copies of the images pushed to the cluster, including those pushed while it was down or not yet
/// a manager.
struct ImageKeeper {
    let runtime: NodeRuntime
    let images: ClusterImages
    let store: LocalImages
    let log: Logger

    /// Runs until cancelled or until the node stops participating in the cluster.
    @concurrent func run() async {
        defer { images.leave(runtime) }
        var pushed: [ClusterImage] = []
        var nextLook = Clock.now
        var kept: [ImageReference] = []
        /// The earliest retry time for each image whose fetch failed.
        var resting: [ImageReference: Instant] = [:]
        /// The manager whose state decides what is kept.
        weak var followed = runtime.manager
        while !Task.isCancelled {
            let manager = runtime.manager
            // A manager that is suspended, or replays its log afterwards, may have the only copies and not know it.
            if runtime.membership.raftID != 0, manager == nil || manager !== followed {
                images.markKeptOutdated()
                guard (try? await manager?.freshTables()) != nil else {
                    try? await PollTimer.wait(ClusterImageLimits.look)
                    continue
                }
                followed = manager
                nextLook = Clock.now
            }
            let present = manager?.roster.cluster?.images ?? []
            // A starting manager has no state yet.
            let isKnown = manager == nil || manager?.roster.cluster != nil
            if isKnown, present != pushed || Clock.now >= nextLook {
                let needs = present.isEmpty ? nil : manager.map { ClusterNeeds($0.tables) }
                kept = (needs?.managersCopies ?? []).compactMap { try? ImageReference(parsing: $0) }
                images.keep(Set(kept.compactMap(\.digest)))
                await store.noteDeployed((needs?.deployedImages ?? []).compactMap { try? ImageReference(parsing: $0) })
                let named = Set(present.compactMap { ContentDigest($0.digest) })
                do { try await store.keepManifests(below: named.union(images.kept), atOnce: false) } catch {
                    log.warning("what was taken out of the cluster's registry is still here: \(error)")
                }
                resting = resting.filter { kept.contains($0.key) }
                pushed = present
                nextLook = Clock.now + ClusterImageLimits.retentionCheckInterval
            }
            for image in kept where resting[image].map({ $0 <= Clock.now }) ?? true {
                if await store.hasCopy(of: image) { continue }
                do {
                    try await store.keepCopy(of: image)
                    log.info("this manager keeps \(image.familiar), which was pushed to the cluster")
                    resting[image] = nil
                } catch {
                    if Task.isCancelled { return }
                    // The image of an old revision may be gone for good.
                    log.log(
                        level: resting[image] == nil ? .warning : .debug,
                        "this manager has no copy of \(image.familiar) yet: \(error)")
                    resting[image] = Clock.now + ClusterImageLimits.retry
                }
            }
            try? await PollTimer.wait(ClusterImageLimits.look)
        }
    }
}

import EnginePorts
import ImageStore
import Primitives
import Synchronization

/// The removal of images that neither this node nor its cluster needs.
extension ImageAdapter {
    struct Cleaning {
        let collector: DiskCollector
        let needs: @Sendable ([String]) async -> ImageNeeds
    }

    /// Call it once the tasks that run here are known.
    func begin(_ new: Cleaning) async throws {
        cleaning.withLock { $0 = new }
        try await store().whenFull { await new.collector.check(isFull: true) }
    }

    func sweep(_ sweep: ImageSweep) async throws -> [SweptImage] {
        let store = try store()
        guard let ask = cleaning.withLock({ $0 })?.needs else { throw Failure(.unavailable, "swarmd is starting") }
        let needs = await ask(await store.keys)
        try Task.checkCancellation()
        return try await store.sweep(sweep, needs: needs, users: users)
    }

    func survivorsOfPrune() async throws -> Set<String> {
        let store = try store()
        var needs = ImageNeeds.unanswered
        if let ask = cleaning.withLock({ $0 })?.needs { needs = await ask(await store.keys) }
        return Set(await store.survivorsOfPrune(needs: needs, users: users).map(\.description))
    }

    /// See ``DiskCollector/check(isFull:)``. Uploads call it first, because the daemon cannot repeat them.
    func makeRoom(isFull: Bool = false) async { await cleaning.withLock { $0 }?.collector.check(isFull: isFull) }

    func prune(_ candidates: [ImageRecord], all: Bool) async throws -> [APIImageRemoval] {
        let ids = Set(candidates.compactMap { ContentDigest($0.id) })
        var swept = Dictionary(grouping: try await sweep(.prune(ids: ids, all: all)), by: \.id.description)
        var removals: [APIImageRemoval] = []
        for record in candidates {
            for image in swept.removeValue(forKey: record.id) ?? [] {
                for name in image.names {
                    publish("untag", of: record.id, as: record.id, labels: record.labels)
                    removals.append(.untagged(name.familiar))
                }
                publish("delete", of: record.id, as: record.id, labels: [:])
                removals.append(.deleted(record.id))
            }
        }
        return removals
    }
}

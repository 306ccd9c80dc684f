import Primitives
import Testing

@testable import ImageStore

/// Which images the collector, the size limit and prunes take.
@Suite struct SweepTests {
    private static let id = ContentDigest(hashing: [1])
    private static let sources: [ImageSource?] = [nil, .person, .deployment, .registry, .cluster, .peer]
    private static let collections: [ImageSweep] = [.collect(bytes: .max), .collectAll]
    private static let prune = ImageSweep.prune(ids: [id], all: true)
    private static let unneeded = ImageNeeds.confirmed(["key": .unneeded])

    private let folder: TemporaryFolder

    init() throws { folder = try TemporaryFolder() }

    /// The sources of the images that the sweep takes, if they are unused for a day.
    private func taken(
        by sweep: ImageSweep, _ needs: ImageNeeds, change: (inout ImageSweep.Candidate) -> Void = { _ in }
    ) -> [ImageSource?] {
        Self.sources.filter { source in
            var image = ImageSweep.Candidate(id: Self.id, keys: ["key"], source: source, idle: .seconds(86_400))
            image.isAtRegistry = source != .person && source != .deployment
            change(&image)
            return sweep.mayTake(image, needs)
        }
    }

    @Test func nothingTakesANeededImageOrOneThatWasNotAskedAbout() {
        for sweep in Self.collections + [.limit(bytes: 0), Self.prune] {
            #expect(!taken(by: sweep, Self.unneeded).isEmpty)
            #expect(taken(by: sweep, .confirmed(["key": .needed])).isEmpty)
            #expect(taken(by: sweep, .unconfirmed(["key": .needed])).isEmpty)
            #expect(taken(by: sweep, Self.unneeded) { $0.keys.append("new") }.isEmpty)
            #expect(taken(by: sweep, Self.unneeded) { $0.hasUser = true }.isEmpty)
        }
    }

    @Test func theCollectorTakesOnlyWhatIsKnownToBeSpare() {
        let doubts: [ImageNeeds] = [
            .confirmed(["key": .listed]), .unconfirmed(["key": .unneeded]), .unanswered,
        ]
        for sweep in Self.collections {
            #expect(taken(by: sweep, Self.unneeded) == [.deployment, .registry, .cluster])
            #expect(taken(by: sweep, .noCluster) == [.registry])
            for needs in doubts { #expect(taken(by: sweep, needs).isEmpty) }
            #expect(taken(by: sweep, Self.unneeded) { $0.isAwaited = true }.isEmpty)
            #expect(taken(by: sweep, Self.unneeded) { $0.idle = .zero }.isEmpty)
        }
    }

    @Test func aRecentlyUsedPullGoesOnlyWhenRoomIsLacking() {
        func justUsed(_ image: inout ImageSweep.Candidate) { (image.idle, image.hasServed) = (.zero, true) }
        #expect(taken(by: .collect(bytes: 1), Self.unneeded, change: justUsed) == [.deployment, .cluster])
        #expect(taken(by: .collectAll, Self.unneeded, change: justUsed) == [.deployment, .registry, .cluster])
    }

    @Test func theLimitAndPrunesSpareWhatMayBeTheLastCopy() {
        #expect(taken(by: .limit(bytes: 0), Self.unneeded) == [nil, .deployment, .registry, .cluster])
        #expect(taken(by: .limit(bytes: 0), .unanswered).isEmpty)
        #expect(taken(by: Self.prune, .unconfirmed(["key": .unneeded])) == [nil, .person, .registry])
        #expect(taken(by: Self.prune, .unanswered) == [nil, .person, .registry])
        #expect(taken(by: Self.prune, .unanswered) { $0.isInClusterRegistry = true }.isEmpty)
        #expect(taken(by: Self.prune, .confirmed(["key": .listed])) == Self.sources)
        #expect(taken(by: .prune(ids: [Self.id], all: false), .confirmed(["key": .listed])).isEmpty)
    }

    @Test func anImageThatAPersonHasTaggedOrBuiltTooStaysAfterARestart() async throws {
        try await withStore(in: folder) { (store) async throws in
            let builds: [(String, ImageSource)] = [
                ("spare", .deployment), ("tagged", .deployment), ("both", .person), ("both", .deployment),
            ]
            for (name, source) in builds {
                var config = ImageConfig()
                config.labels = ["name": name]
                _ = try await store.addImage(config, of: [], names: [ImageReference(parsing: name)], source: source)
            }
            try await store.tag("tagged", as: ImageReference(parsing: "mine"))
        }
        try await withStore(in: folder) { (store) async throws in
            let keys = await store.keys
            let needs = ImageNeeds.confirmed(Dictionary(uniqueKeysWithValues: keys.map { ($0, ImageNeed.unneeded) }))
            let early = try await store.sweep(.collectAll, needs: needs) { [:] }
            #expect(early.isEmpty)
            await store.noteDeployed(try ["spare", "tagged", "both"].map { try ImageReference(parsing: $0) })
            let spare = try await store.inspect("spare").id
            let swept = try await store.sweep(.collectAll, needs: needs) { [:] }
            #expect(swept.map(\.id) == [spare])
        }
    }

    @Test func anImageThatIsMountedDuringASweepStays() async throws {
        try await withStore(in: folder) { (store) async throws in
            let id = try await store.addImage(ImageConfig(), of: [], names: []).id
            let swept = try await store.sweep(.prune(ids: [id], all: true), needs: .noCluster) {
                _ = try? await store.layersForMount(imageID: id)
                return [:]
            }
            #expect(swept.isEmpty)
            #expect(try await store.prune(inUse: []) == [id])
        }
    }

    @Test func aCancelledPruneFinishesItsRemoval() async throws {
        try await withStore(in: folder) { (store) async throws in
            let id = try await store.addImage(ImageConfig(), of: [], names: []).id
            let prune = Task {
                try await store.sweep(.prune(ids: [id], all: true), needs: .noCluster) {
                    withUnsafeCurrentTask { $0?.cancel() }
                    return [:]
                }
            }
            #expect(try await prune.value.count == 1)
            #expect(try Files.names(in: folder.path + "/store/blobs/sha256").isEmpty)
        }
    }
}

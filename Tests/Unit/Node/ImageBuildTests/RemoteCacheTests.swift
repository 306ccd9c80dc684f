import Dockerfile
import ImageStore
import Synchronization
import Testing

@testable import ImageBuild

/// Sharing the build cache between machines through a registry.
@Suite(.enabled(if: isRoot, "layers are mounted: needs root"))
struct RemoteCacheTests {
    private static let dockerfile = """
        FROM scratch AS build
        COPY a.txt /src/
        RUN write /src/made one
        FROM scratch
        COPY --from=build /src /out/
        RUN write /last two
        """
    private static let files = ["a.txt": "a"]

    /// Exports a cache from one builder, then builds on an empty one. Returns the titles of the steps that the second
    /// had to run.
    private func rest(
        _ target: String, from source: String, of dockerfile: String = dockerfile, at registry: MemoryRegistry
    ) async throws -> (done: [String], isSame: Bool) {
        let ids = Mutex<Set<String>>([])
        try await TestBuilder.with { test in
            let image = try await test.build(Self.dockerfile, Self.files) {
                $0.options.names = ["\(registry.host)/web:1"]
                $0.options.cacheTargets = try CacheLocation.read(target, isTarget: true)
            }
            ids.withLock { _ = $0.insert(image.id) }
            try await test.images.push(try ImageReference(parsing: "\(registry.host)/web:1"))
        }
        let story = TestBuilder.Story()
        try await TestBuilder.with { test in
            let image = try await test.build(dockerfile, Self.files, story: story) {
                $0.options.cacheSources = try CacheLocation.read(source)
            }
            #expect(try await test.content(of: image)["/out/made"] == "one")
            ids.withLock { _ = $0.insert(image.id) }
        }
        return (story.done.filter { $0.hasPrefix("[") }, ids.withLock { $0.count } == 1)
    }

    @Test func anImportedCacheSkipsAllSteps() async throws {
        let registry = try await MemoryRegistry()
        let cache = "type=registry,ref=\(registry.host)/cache:main"
        for (target, source) in [
            (cache, cache), (cache + ",mode=max", cache), ("type=inline", "\(registry.host)/web:1"),
        ] {
            let (done, isSame) = try await rest(target, from: source, at: registry)
            #expect(done.isEmpty && isSame, "\(target): \(done)")
        }
        try await registry.stop()
    }

    /// The stage that files are copied from does not have to be built.
    @Test func onlyAChangedLastStepIsRebuilt() async throws {
        let registry = try await MemoryRegistry()
        let (done, isSame) = try await rest(
            "type=inline", from: "type=registry,ref=\(registry.host)/web:1",
            of: Self.dockerfile.replacing("/last two", with: "/last three"), at: registry)
        #expect(done == ["[stage-1 3/3] RUN write /last three"] && !isSame)
        try await registry.stop()
    }

    @Test func aForeignOrMissingCacheIsReportedAndIgnored() async throws {
        let registry = try await MemoryRegistry()
        let config = registry.put("{}", blobOf: "kit")
        registry.put(
            """
            {"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","layers":[],
            "config":{"mediaType":"application/vnd.buildkit.cacheconfig.v0","digest":"\(config)","size":2}}
            """, "application/vnd.oci.image.manifest.v1+json", manifest: "/v2/kit/manifests/main")
        try await TestBuilder.with { test in
            let story = TestBuilder.Story()
            let image = try await test.build(Self.dockerfile, Self.files, story: story) { request in
                request.options.cacheSources = try ["kit:main", "none:main"].flatMap {
                    try CacheLocation.read("type=registry,ref=\(registry.host)/\($0)")
                }
            }
            #expect(image.warnings.isEmpty, "\(image.warnings)")
            let said = story.events.withLock { events in
                events.compactMap { if case .said(_, let text) = $0 { text } else { nil } }
            }
            #expect(said.contains { $0.contains("another builder (application/vnd.buildkit.cacheconfig.v0)") })
            #expect(said.contains("there is none yet"), "\(said)")
        }
        try await registry.stop()
    }

    /// A cache's blobs may be deleted while its list of steps still exists.
    @Test func aLayerMissingFromTheCacheIsRebuilt() async throws {
        let registry = try await MemoryRegistry()
        let cache = "type=registry,ref=\(registry.host)/cache:main"
        try await TestBuilder.with { test in
            _ = try await test.build(Self.dockerfile, Self.files) {
                $0.options.cacheTargets = try CacheLocation.read(cache, isTarget: true)
            }
        }
        registry.forgetLayers()
        try await TestBuilder.with { test in
            let image = try await test.build(Self.dockerfile, Self.files) {
                $0.options.cacheSources = try CacheLocation.read(cache)
            }
            #expect(try await test.content(of: image)["/last"] == "two")
            #expect(image.warnings.contains { $0.contains("caches at registries are not used") }, "\(image.warnings)")
        }
        try await registry.stop()
    }
}

import Primitives
import Testing

@testable import ImageBuild
@testable import ImageStore

@Suite struct CacheIndexTests {
    private func layer(_ name: String, _ bytes: Int64 = 10) -> StoredLayer {
        let digest = ContentDigest(hashing: Array(name.utf8))
        return StoredLayer(blob: ContentDescriptor(mediaType: "", digest: digest, size: bytes), diffID: digest)
    }

    private func time(_ seconds: Int64) -> Timestamp { Timestamp(nanoseconds: seconds * 1_000_000_000) }

    @Test func differentArgumentsOrLayersGiveDifferentKeys() {
        func key(_ values: [String], onto layers: [StoredLayer] = []) -> ContentDigest {
            var recipe = StepRecipe("run")
            recipe.add("arguments", values)
            return recipe.digest().key(onto: layers)
        }
        #expect(key(["a", "b"]) == key(["a", "b"]))
        let all = [key(["a", "b"]), key(["ab"]), key(["a\n1:b"]), key(["a"]), key(["a", "b"], onto: [layer("x")])]
        #expect(Set(all).count == all.count)
    }

    @Test func aResultIsFoundByAllOfItsKeys() throws {
        var index = CacheIndex()
        let keys = ["a", "b", "c"].map { ContentDigest(hashing: Array($0.utf8)) }
        _ = index.add(layer("1"), for: keys[0], also: [keys[1]], "step", at: time(1))
        _ = index.add(layer("2"), for: keys[2], "step", at: time(2))
        #expect(index.use(keys[1], at: time(3))?.layer == layer("1"))
        // The latest result for a key wins.
        index.link([keys[1]], to: keys[2])
        let read = try #require(CacheIndex(decoding: index.encoded()))
        #expect(read.record(keys[1])?.layer == layer("2") && read.record(keys[0])?.layer == layer("1"))
        index.remove([keys[2]])
        #expect(index.record(keys[1]) == nil && index.records.count == 1)
    }

    @Test func cacheStepsAreDerivedFromAnImagesHistory() {
        let recipe = ContentDigest(hashing: [1])
        var config = ImageConfig()
        config.history = [
            .init(created: time(1), createdBy: "base", isEmptyLayer: false),
            .init(created: time(1), createdBy: "CMD", comment: "", isEmptyLayer: true),
            .init(created: time(2), createdBy: "RUN x", comment: RecipeMark.text(of: recipe), isEmptyLayer: false),
            .init(created: time(3), createdBy: "RUN y", comment: RecipeMark.text(of: recipe), isEmptyLayer: false),
        ]
        // The last step's layer is missing.
        let steps = config.steps(of: [layer("1"), layer("2")])
        #expect(steps.map(\.key) == [recipe.key(onto: [layer("1")])] && steps.first?.layer == layer("2"))
        #expect(steps.first?.created == time(2))
    }

    @Test func leastRecentlyUsedEntriesAreEvictedFirst() throws {
        var index = CacheIndex()
        let keys = ["a", "b", "c"].map { ContentDigest(hashing: Array($0.utf8)) }
        for (number, key) in keys.enumerated() {
            _ = index.add(layer("\(number)"), for: key, "step", at: time(Int64(number)))
        }
        #expect(index.use(keys[0], at: time(9))?.uses == 2)
        #expect(index.surplus(above: 20, shared: []) == [keys[1]])
        // A layer that an image uses does not count toward the cache limit.
        #expect(index.surplus(above: 20, shared: [layer("2").diffID]) == [])
        let read = try #require(CacheIndex(decoding: index.encoded()))
        #expect(read.records == index.records)
        #expect(CacheIndex(decoding: Array("{}".utf8)) == nil)
        index.keepOnly([layer("1")])
        #expect(Array(index.records.keys) == [keys[1]])
    }
}

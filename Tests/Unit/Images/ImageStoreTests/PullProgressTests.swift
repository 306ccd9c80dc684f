import Testing

@testable import ImageStore

@Suite struct PullProgressTests {
    @Test func layersAddUpToOneText() throws {
        let (old, new) = (ContentDigest(hashing: [1]), ContentDigest(hashing: [2]))
        let image = try ImageReference(parsing: "registry:5000/team/web:2").pinned(to: old)
        let hub = ProgressHub()
        #expect(hub.progress.text(for: image) == "looking for registry:5000/team/web:2")
        hub.begin(at: image.registry, nil)
        #expect(hub.progress.text(for: image) == "pulling team/web:2 from registry:5000")
        hub.expect(
            [(old, 2_000_000), (new, 78_000_000)].map { ContentDescriptor(mediaType: "", digest: $0, size: $1) })
        hub.report(.alreadyExists(layer: old))
        hub.report(.transferring(layer: new, bytes: 10_399_999, total: 78_000_000))
        #expect(hub.progress.text(for: image) == "pulling team/web:2 from registry:5000: 12.3 of 80.0 MB")
        hub.report(.unpacking(layer: new))
        #expect(hub.progress.text(for: image) == "unpacking team/web:2")
    }
}

import EngineCore
import EnginePorts
import Testing

@testable import NodeDaemon

@Suite struct ResolvedImageTests {
    /// For `GET /distribution/{name}/json`.
    @Test func anIndexIsDescribedWithItsOwnDigestAndItsPlatforms() {
        let digest = "sha256:" + String(repeating: "a", count: 64)
        func entry(_ platform: String) -> String {
            #"{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":"\#(digest)","size":7,"platform":\#(platform)}"#
        }
        let entries = [
            entry(#"{"architecture":"amd64","os":"linux"}"#),
            entry(#"{"architecture":"arm","os":"linux","variant":"v7"}"#),
        ]
        let type = "application/vnd.oci.image.index.v1+json"
        let text = #"{"schemaVersion":2,"mediaType":"\#(type)","manifests":[\#(entries.joined(separator: ","))]}"#
        let image = ResolvedImage(manifest: Array(text.utf8), type: type)
        #expect(image.mediaType == type && image.sizeBytes == Int64(text.utf8.count))
        #expect(image.digest.hasPrefix("sha256:") && image.digest != digest)
        #expect(
            image.platforms == [
                APIImagePlatform(architecture: "amd64"), APIImagePlatform(architecture: "arm", variant: "v7"),
            ])
    }
}

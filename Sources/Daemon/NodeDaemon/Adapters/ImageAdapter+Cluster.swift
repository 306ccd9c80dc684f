import EnginePorts
import ImageStore
import Primitives

/// Images stored in the cluster itself.
extension ImageAdapter {
    func share(_ name: String, digest: String) async throws {
        let reference = try ImageReference(parsing: name)
        try await store().pin(reference, to: try Self.manifest(digest))
        await publish("push", of: reference.familiar, as: reference.familiarName)
    }

    func check(_ name: String) async throws {
        do throws(Failure) { _ = try ImageReference(parsing: name) } catch {
            if (try? await inspect(name, platform: nil)) == nil { throw error }
        }
    }

    func waitForCopy(of digest: String) async throws -> Bool {
        try await cluster.waitForCopy(of: try Self.manifest(digest))
    }

    private static func manifest(_ digest: String) throws(Failure) -> ContentDigest {
        guard let manifest = ContentDigest(digest) else { throw Failure(.internal, "\"\(digest)\" is not a digest") }
        return manifest
    }

    /// Whether the tag may be removed although the image is in use: the image is kept for the cluster, and remains
    /// without the tag.
    func staysWithout(_ name: String, _ image: ImageSummary) -> Bool {
        guard cluster.kept.contains(image.manifest), let reference = try? ImageReference(parsing: name) else {
            return false
        }
        return image.tags.contains(reference)
    }
}

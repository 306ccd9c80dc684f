import DockerSchema
import FoundationEssentials
import SwarmClient

/// Writes `--metadata-file`: details of the built image for scripts, with Docker's keys.
enum BuildMetadata {
    private struct Document: Encodable {
        var config: String
        var digest: String?
        var descriptor: Docker.Descriptor?
        var name: String?

        enum CodingKeys: String, CodingKey {
            case config = "containerimage.config.digest"
            case digest = "containerimage.digest"
            case descriptor = "containerimage.descriptor"
            case name = "image.name"
        }
    }

    static func write(_ id: String, _ names: [String], to path: String, _ engine: EngineClient) async throws {
        // A build that only exports files leaves no image.
        let image = try? await engine.get(["images", id, "json"], as: Docker.Image.self)
        let document = Document(
            config: id, digest: image?.Descriptor?.digest, descriptor: image?.Descriptor,
            name: names.isEmpty ? nil : names.joined(separator: ","))
        do {
            try Data((try DockerJSON.text(document, pretty: true) + "\n").utf8).write(to: URL(fileURLWithPath: path))
        } catch {
            throw CommandFailure("the image \(id) is built, but its metadata cannot be written to \(path): \(error)")
        }
    }
}

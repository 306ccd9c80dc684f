import Access
import DockerSchema
package import EngineCore
package import EnginePorts
import HummingbirdCore
package import Primitives

extension ImageAPI {
    func imageInspect(_ name: String, _ exchange: Exchange) async throws -> Response {
        let found = try await images.inspect(name, platform: try exchange.query.platform())
        let what = "GET /images/\(name)/json"
        if !caller.isAdministrator {
            try requireDeployer(what)
            try await require(image: name, what)
        }
        guard let record = try await shown([found]).first else {
            throw refuse(what, reason: "the image has no name that your stacks may use")
        }
        var image = Docker.Image(record)
        if exchange.target.isOlder(thanMinor: 44) { image.VirtualSize = image.Size }
        if exchange.query.flag("manifests") { image.Manifests = try await ManifestSummaries(self).of(record) }
        let origin: JSONValue = [
            "Author": .string(record.author), "Comment": .string(record.history.last?.comment ?? ""),
        ]
        return try Reply.json(
            try JSONValue(encoding: image).completed(with: origin).completed(with: try image.defaults()))
    }
}

/// The manifests that `docker images --tree` shows under an image name.
struct ManifestSummaries {
    private let unpacked: [String: Int64]
    private let containers: [(id: String, image: String)]

    init(_ api: ImageAPI) async throws {
        unpacked = try await api.images.unpackedBytes()
        containers = try await api.containers.containers().compactMap { api.shown($0) }.map { ($0.id, $0.imageID) }
    }

    /// At most one entry, because a local image is for a single platform.
    func of(_ image: ImageRecord) -> [Docker.ImageManifestSummary] {
        guard let manifest = image.manifest else { return [] }
        let unpacked = unpacked[image.id] ?? 0
        return [
            Docker.ImageManifestSummary(
                ID: manifest.digest, Descriptor: Docker.Descriptor(manifest),
                Size: .init(Content: image.contentBytes, Total: image.contentBytes + unpacked),
                ImageData: .init(
                    Platform: .init(architecture: image.architecture, os: image.os, variant: image.variant),
                    Size: .init(Unpacked: unpacked),
                    Containers: containers.filter { $0.image == image.id }.map(\.id)))
        ]
    }
}

extension Docker.Descriptor {
    init(_ manifest: ManifestRecord) {
        self.init(mediaType: manifest.mediaType, digest: manifest.digest, size: manifest.sizeBytes)
    }
}

extension RequestTarget {
    /// The platform to save or load. Since API 1.52 a request may name several, which the store cannot do.
    func archivePlatform() throws(Failure) -> APIImagePlatform? {
        guard !namesVersion(fromMinor: 52) || Set(query.all("platform")).count <= 1 else {
            throw Failure(
                .unimplemented, "saving or loading several platforms at once is not supported: name one at a time")
        }
        return try query.platform()
    }
}

extension Query {
    /// Parses `platform`: either `linux/arm64`, or a JSON object as newer clients send it.
    func platform() throws(Failure) -> APIImagePlatform? { try self["platform"].map(Query.parse(platform:)) }

    /// Parses the `platforms` of an image removal, each a JSON object.
    package func platforms() throws(Failure) -> [APIImagePlatform] { try all("platforms").map(Query.parse(platform:)) }

    private static func parse(platform text: String) throws(Failure) -> APIImagePlatform {
        guard text.hasPrefix("{") else { return try APIImagePlatform(withVariant: text) }
        let members = try DockerJSON.decode([String: JSONValue].self, from: text.utf8)
        let parts = ["os", "architecture", "variant"].compactMap { name -> String? in
            guard case .string(let part)? = members[name], !part.isEmpty else { return nil }
            return part
        }
        return try APIImagePlatform(withVariant: parts.joined(separator: "/"))
    }
}

extension APIImagePlatform {
    /// Like ``init(_:)``, but keeps the variant.
    fileprivate init(withVariant text: String) throws(Failure) {
        try self.init(text)
        let parts = text.lowercased().split(separator: "/")
        if parts.count == 3 { variant = String(parts[2]) }
    }
}

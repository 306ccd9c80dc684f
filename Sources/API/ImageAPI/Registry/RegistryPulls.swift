import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// Pulls from the cluster's registry.
extension ImageAPI {
    /// Responds to `GET` and `HEAD` of a manifest. For `HEAD`, the server omits the body.
    func registryManifest(
        _ reference: ManifestName, in name: RepositoryName, _ registry: any RegistryPort
    ) async throws -> Response {
        let (digest, manifest) = try await storedManifest(reference, in: name, registry)
        return Response(
            status: .ok,
            headers: [
                .contentType: manifest.mediaType, .contentDigest: digest.description, .eTag: "\"\(digest)\"",
            ], body: ResponseBody(byteBuffer: ByteBuffer(bytes: manifest.bytes)))
    }

    func storedManifest(
        _ reference: ManifestName, in name: RepositoryName, _ registry: any RegistryPort
    ) async throws -> (BlobDigest, StoredManifest) {
        let images = try await images(of: name)
        let digest: BlobDigest
        switch reference {
        case .digest(let given): digest = given
        case .tag(let tag):
            guard let image = images.first(where: { $0.tag == tag }) else {
                throw RegistryErrorResponse(.manifestUnknown, "\(name):\(tag) was not pushed to the cluster")
            }
            digest = try BlobDigest(image.digest)
        }
        let isListed = images.contains { $0.digest == digest.description }
        guard let manifest = try await registry.manifest(digest.description, of: name.description, isListed: isListed)
        else {
            throw RegistryErrorResponse(
                .manifestUnknown,
                isListed
                    ? "no manager has \(name):\(reference) any more: they keep the last push of a repository, and what services use"
                    : "\(name) has no manifest \(digest)")
        }
        return (digest, manifest)
    }

    func registryBlob(
        _ digest: BlobDigest, in name: RepositoryName, _ exchange: Exchange, _ registry: any RegistryPort
    ) async throws -> Response {
        guard let size = try await size(ofBlob: digest, in: name, registry) else {
            throw RegistryErrorResponse(.blobUnknown, "this manager has no blob \(digest)")
        }
        var headers: HTTPFields = [
            .contentType: "application/octet-stream", .contentDigest: digest.description, .acceptRanges: "bytes",
            .eTag: "\"\(digest)\"",
        ]
        let part = try ByteRange.wanted(exchange.request.headers[.range], ofBytes: size)
        if let part { headers[.contentRange] = "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(size)" }
        let wanted = part ?? 0..<size
        return Response(
            status: part == nil ? .ok : .partialContent, headers: headers,
            body: ResponseBody(contentLength: Int(wanted.count)) { writer in
                var rest = wanted.count
                var pace = TLSBackpressure(exchange.eventLoop)
                if rest > 0 {
                    // An error here closes the connection, so that the client cannot mistake a partial blob for a
                    // complete one.
                    for try await piece in try await registry.read(digest.description, at: wanted.lowerBound) {
                        var piece = piece
                        guard let bytes = piece.readSlice(length: min(rest, piece.readableBytes)) else { break }
                        try await writer.write(bytes)
                        rest -= bytes.readableBytes
                        if rest == 0 { break }
                        try await pace.wait(after: bytes)
                    }
                    guard rest == 0 else { throw Failure(.dataLoss, "blob \(digest) is shorter than it was") }
                }
                try await writer.finish(nil)
            })
    }

    // MARK: Lists

    /// The images pushed to a repository, oldest first.
    func images(of name: RepositoryName) async throws -> [ClusterImage] {
        try await managerTables().cluster?.images.filter { $0.repository == name.description } ?? []
    }

    func registryTags(_ name: RepositoryName, _ exchange: Exchange) async throws -> Response {
        struct Answer: Encodable {
            var name: String
            var tags: [String]
        }
        let tags = try await images(of: name).map(\.tag)
        guard !tags.isEmpty else {
            throw RegistryErrorResponse(.nameUnknown, "nothing was pushed to the cluster as \(name)")
        }
        let page = try RegistryPage(of: tags, exchange.query)
        var response = try Reply.json(Answer(name: name.description, tags: page.items))
        response.headers[.link] = page.link(RegistryCall.tags(name).path)
        return response
    }

    func registryCatalog(_ exchange: Exchange) async throws -> Response {
        struct Answer: Encodable { var repositories: [String] }
        let tables = try await managerTables()
        var names = Set(tables.cluster?.images.map(\.repository) ?? [])
        if !caller.isAdministrator {
            let ownership = imageOwnership(in: tables)
            names = names.filter { ownership.refusal(ofUsing: $0 + ":latest") == nil }
        }
        let page = try RegistryPage(of: Array(names), exchange.query)
        var response = try Reply.json(Answer(repositories: page.items))
        response.headers[.link] = page.link(RegistryCall.catalog.path)
        return response
    }
}

/// The page of a list that a client selects with `n` and `last`.
struct RegistryPage: Hashable, Sendable {
    var items: [String]
    /// The size limit of the next page; nil on the last page.
    var next: Int?

    init(of all: [String], _ query: Query) throws(RegistryErrorResponse) {
        let text = query["n"]
        let limit = text.map { Int($0) ?? -1 } ?? EngineLimits.registryListItems
        guard limit >= 0 else {
            var error = RegistryErrorResponse(.unsupported, "n=\(text ?? ""): give a number of 0 or more")
            error.status = .badRequest
            throw error
        }
        let last = query["last"]
        let rest = all.filter { name in last.map { name > $0 } ?? true }.sorted()
        items = Array(rest.prefix(limit))
        next = limit > 0 && rest.count > limit ? limit : nil
    }

    /// The `Link` header for the next page (RFC 8288).
    func link(_ path: String) -> String? {
        guard let next, let last = items.last else { return nil }
        return "<\(path)?n=\(next)&last=\(PercentCoding.encode(last))>; rel=\"next\""
    }
}

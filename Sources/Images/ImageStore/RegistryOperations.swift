import AsyncHTTPClient
import FoundationEssentials
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives

/// A manifest as the registry sent it.
struct FetchedManifest: Sendable {
    var bytes: [UInt8]
    var digest: ContentDigest
    var document: ManifestDocument
}

extension RegistryClient {
    private static let acceptedManifests = [("Accept", MediaType.manifests.joined(separator: ", "))]

    /// The current digest of a tag. Uses HEAD, and falls back to GET if the registry sends no digest header.
    func resolve(
        _ reference: ImageReference, _ credentials: RegistryCredentials?, within patience: Duration
    ) async throws -> ContentDigest {
        let deadline = ContinuousClock.now + patience
        return try await withThrowingTaskGroup(of: ContentDigest.self) { group in
            group.addTask {
                try await self.resolve(Target(reference, credentials), reference.manifestName, until: deadline)
            }
            group.addTask {
                try await Task.sleep(until: deadline, clock: .continuous)
                throw Failure(.unavailable, "\(reference.registry) has not answered within \(patience)")
            }
            defer { group.cancelAll() }
            guard let digest = try await group.next() else { throw CancellationError() }
            return digest
        }
    }

    private func resolve(
        _ target: Target, _ name: String, until deadline: ContinuousClock.Instant
    ) async throws -> ContentDigest {
        let known = try await retrying(until: deadline) { () -> ContentDigest? in
            let request = RegistryRequest(
                method: .HEAD, location: "/v2/\(target.repository)/manifests/\(name)",
                headers: Self.acceptedManifests)
            let response: HTTPClientResponse
            do {
                response = try await send(request, to: target, accepting: [200])
            } catch let error as RegistryError where error.code != .unavailable {
                // A HEAD response has no body, so let GET report the reason.
                return nil
            }
            return response.headers.first(name: "docker-content-digest").flatMap { ContentDigest($0) }
        }
        if let known { return known }
        return try await manifest(name, of: target).digest
    }

    /// The platforms of an image: all those of its index, or the one in its configuration.
    func platforms(of reference: ImageReference, _ credentials: RegistryCredentials?) async throws -> [ImagePlatform] {
        let target = Target(reference, credentials)
        switch try await manifest(reference.manifestName, of: target).document {
        case .list(let list, _): return try await platforms(of: list, target, depth: 1)
        case .image(let manifest, _):
            return [try ImageConfig(decoding: try await configuration(manifest.config, of: target)).platform]
        }
    }

    private func platforms(of list: ManifestList, _ target: Target, depth: Int) async throws -> [ImagePlatform] {
        var found = list.manifests.compactMap(\.platform)
        for descriptor in list.manifests where descriptor.platform == nil && MediaType.isIndex(descriptor.mediaType) {
            guard depth < ImageStoreLimits.maximumIndexDepth,
                case .list(let inner, _) = try await manifest("\(descriptor.digest)", of: target).document
            else { continue }
            found += try await platforms(of: inner, target, depth: depth + 1)
        }
        return found
    }

    /// Finds the platform's image in an index; nil if there is none.
    func image(for platform: ImagePlatform, in list: ManifestList, of target: Target) async throws -> FetchedManifest? {
        try await list.image(for: platform) { descriptor in
            let manifest = try await manifest("\(descriptor.digest)", of: target)
            return (manifest.document, manifest)
        }
    }

    func configuration(_ descriptor: ContentDescriptor, of target: Target) async throws -> [UInt8] {
        try await retrying {
            let request = RegistryRequest(method: .GET, location: "/v2/\(target.repository)/blobs/\(descriptor.digest)")
            let response = try await send(request, to: target, accepting: [200])
            let buffer: ByteBuffer
            do {
                buffer = try await response.body.collect(upTo: ImageStoreLimits.maximumConfigBytes)
            } catch is NIOTooManyBytesError {
                throw Failure(
                    .resourceExhausted, "the configuration has more than \(ImageStoreLimits.maximumConfigBytes) bytes")
            }
            let bytes = [UInt8](buffer.readableBytesView)
            guard ContentDigest(hashing: bytes) == descriptor.digest else {
                throw Failure(.dataLoss, "the registry sent another configuration than \(descriptor.digest)")
            }
            return bytes
        }
    }

    /// Downloads a URL from any server.
    func download(_ url: String) async throws -> HTTPClientResponse.Body {
        guard Self.isAbsolute(url) else {
            throw Failure(.invalidArgument, "\"\(url)\" is not a URL that begins with http:// or https://")
        }
        do {
            let request = HTTPClientRequest(url: url)
            let response = try await transport.execute(
                request, timeout: .hours(ImageStoreLimits.uploadTimeoutHours))
            guard response.status.code == 200 else {
                throw Failure(.notFound, "\(url): the answer was HTTP status \(response.status.code)")
            }
            return response.body
        } catch let failure as Failure {
            throw failure
        } catch { throw Failure(.unavailable, "\(url): \(RegistryError(transport: error))") }
    }

    /// All tags of a repository, in the registry's order.
    func tags(of target: Target) async throws -> [String] {
        struct Answer: Decodable { var tags: [String]? }
        var tags: [String] = []
        var next: String? = "/v2/\(target.repository)/tags/list?n=\(ImageStoreLimits.tagsPerAnswer)"
        while let location = next {
            let (names, rest) = try await retrying {
                let response = try await send(
                    RegistryRequest(method: .GET, location: location), to: target, accepting: [200])
                let body = try await response.body.collect(upTo: ImageStoreLimits.maximumTagListBytes)
                guard let answer = try? JSONDecoder().decode(Answer.self, from: Data(body.readableBytesView)) else {
                    throw Failure(.unavailable, "the registry's list of tags cannot be read")
                }
                return (answer.tags ?? [], Self.next(response.headers.first(name: "link"), of: target))
            }
            tags += names
            guard tags.count <= ImageStoreLimits.maximumTagsPerRepository else {
                throw Failure(
                    .resourceExhausted,
                    "the repository has more than \(ImageStoreLimits.maximumTagsPerRepository) tags: name those that you want"
                )
            }
            next = names.isEmpty ? nil : rest
        }
        return tags
    }

    /// Parses the next page from a link such as `</v2/NAME/tags/list?n=2&last=b>; rel="next"`, or an absolute URL of
    /// the registry. Nil for another host.
    private static func next(_ link: String?, of target: Target) -> String? {
        guard let link, link.hasPrefix("<"), link.contains("next"), let end = link.firstIndex(of: ">") else {
            return nil
        }
        let place = String(link[..<end].dropFirst())
        guard isAbsolute(place) else { return place.hasPrefix("/") ? place : nil }
        // A registry behind a proxy may not know its own scheme and port, so keep only the path.
        let rest = place.drop { $0 != ":" }.dropFirst("://".count)
        let authority = rest.prefix { $0 != "/" }
        let hosts = [String(authority), target.host].map { InsecureRegistries.host(of: $0).lowercased() }
        return hosts[0] == hosts[1] ? String(rest.dropFirst(authority.count)) : nil
    }

    /// Requests the API root with the target's credentials. If the registry uses tokens, gets one without a repository
    /// scope (OCI distribution spec, `GET /v2/`).
    func authenticate(_ target: Target) async throws {
        try await retrying {
            let request = RegistryRequest(method: .GET, location: "/v2/", actions: "")
            _ = await errorBody(try await send(request, to: target, accepting: [200]))
        }
    }

    /// Fetches a manifest by tag or digest. Throws `dataLoss` if it does not match a requested digest.
    func manifest(_ name: String, of target: Target) async throws -> FetchedManifest {
        try await retrying {
            let request = RegistryRequest(
                method: .GET, location: "/v2/\(target.repository)/manifests/\(name)", headers: Self.acceptedManifests)
            let response = try await send(request, to: target, accepting: [200])
            let buffer: ByteBuffer
            do {
                buffer = try await response.body.collect(upTo: ImageStoreLimits.maximumManifestBytes)
            } catch is NIOTooManyBytesError {
                throw Failure(
                    .resourceExhausted, "the manifest has more than \(ImageStoreLimits.maximumManifestBytes) bytes")
            }
            let bytes = [UInt8](buffer.readableBytesView)
            let digest = ContentDigest(hashing: bytes)
            if let expected = ContentDigest(name), expected != digest {
                throw Failure(.dataLoss, "the registry sent a manifest with the digest \(digest) for \(expected)")
            }
            let type = response.headers.first(name: "content-type").map { String($0.prefix { $0 != ";" }) }
            return FetchedManifest(
                bytes: bytes, digest: digest, document: try ManifestDocument.decode(bytes, contentType: type))
        }
    }

    /// Writes the blob into `writer`, resuming after a broken connection.
    func blob(
        _ descriptor: ContentDescriptor, of target: Target, into writer: BlobWriter,
        progress: @Sendable (Int64) -> Void
    ) async throws {
        try await retrying(progress: { writer.count }) {
            let offset = writer.count
            if offset == descriptor.size, offset > 0 { return }
            var request = RegistryRequest(method: .GET, location: "/v2/\(target.repository)/blobs/\(descriptor.digest)")
            if offset > 0 { request.headers = [("Range", "bytes=\(offset)-")] }
            let response = try await send(request, to: target, accepting: [200, 206, 416])
            let continues =
                response.status.code == 206
                && response.headers.first(name: "content-range")?.hasPrefix("bytes \(offset)-") == true
            if offset > 0, !continues { try await pool.runIfActive { try writer.restart() } }
            guard response.status.code != 416 else {
                throw RegistryError(code: .unavailable, description: "it refused to resume a blob", isTransient: true)
            }
            try await receive(response, descriptor, into: writer, progress: progress)
            guard writer.count == descriptor.size else {
                throw RegistryError(
                    code: .unavailable,
                    description: "blob \(descriptor.digest) ended after \(writer.count) of \(descriptor.size) bytes",
                    isTransient: true)
            }
        }
    }

    private func receive(
        _ response: HTTPClientResponse, _ descriptor: ContentDescriptor, into writer: BlobWriter,
        progress: @Sendable (Int64) -> Void
    ) async throws {
        var pending: [ByteBuffer] = []
        var pendingBytes = 0
        var received = writer.count
        func flush() async throws {
            let buffers = pending
            pending = []
            pendingBytes = 0
            try await pool.runIfActive { try writer.write(buffers) }
            progress(received)
        }
        do {
            for try await buffer in response.body {
                received += Int64(buffer.readableBytes)
                guard received <= descriptor.size else {
                    throw Failure(
                        .dataLoss,
                        "the registry sent more than the \(descriptor.size) bytes of blob \(descriptor.digest)")
                }
                pending.append(buffer)
                pendingBytes += buffer.readableBytes
                if pendingBytes >= ImageStoreLimits.fileChunkBytes { try await flush() }
            }
        } catch {
            // Keep the bytes received so far; the next attempt requests the rest.
            if !pending.isEmpty, !(error is Failure) { try await flush() }
            throw error
        }
        if !pending.isEmpty { try await flush() }
    }

    /// Stores the manifest under a tag or its digest. Call it last, because registries check that its blobs exist.
    func putManifest(_ bytes: [UInt8], mediaType: String, name: String, to target: Target) async throws {
        try await retrying {
            var request = RegistryRequest(method: .PUT, location: "/v2/\(target.repository)/manifests/\(name)")
            request.actions = "pull,push"
            request.headers = [("Content-Type", mediaType)]
            request.content = .bytes(bytes)
            _ = await errorBody(try await send(request, to: target, accepting: [201, 202]))
        }
    }
}

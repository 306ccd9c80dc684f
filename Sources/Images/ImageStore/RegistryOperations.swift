import AsyncHTTPClient
import FoundationEssentials
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives
import Synchronization

/// A manifest as the registry sent it.
struct FetchedManifest: Sendable {
    var bytes: [UInt8]
    var digest: ContentDigest
    var document: ManifestDocument

    fileprivate init(_ bytes: [UInt8], _ digest: ContentDigest, headers: HTTPHeaders) throws {
        let type = headers.first(name: "content-type").map { String($0.prefix { $0 != ";" }) }
        self.bytes = bytes
        self.digest = digest
        document = try ManifestDocument.decode(bytes, contentType: type)
    }
}

extension RegistryClient {
    private static let acceptedManifests = [("Accept", MediaType.manifests.joined(separator: ", "))]

    private func askForManifest(_ method: HTTPMethod, _ name: String, of target: Target) async throws
        -> HTTPClientResponse
    {
        var request = RegistryRequest(
            method: method, location: "/v2/\(target.repository)/manifests/\(name)", headers: Self.acceptedManifests)
        if target.mirror != nil { request.timeout = .seconds(ImageStoreLimits.mirrorTimeoutSeconds) }
        return try await send(request, to: target, accepting: [200])
    }

    /// The current digest of a tag. Uses HEAD, and falls back to GET if the registry sends no digest header.
    func resolve(
        _ reference: ImageReference, at target: Target, within patience: Duration
    ) async throws -> ContentDigest {
        let deadline = ContinuousClock.now + patience
        return try await Self.answer(of: target, within: patience) {
            try await self.resolve(target, reference.manifestName, until: deadline)
        }
    }

    /// Cancels requests that take too long, and throws `unavailable` then.
    static func answer<Value: Sendable>(
        of target: Target, within patience: Duration, _ requests: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await withTimeout(patience, requests) {
            throw Failure(.unavailable, "\(target.mirror?.url ?? target.registry) has not answered within \(patience)")
        }
    }

    private func resolve(
        _ target: Target, _ name: String, until deadline: ContinuousClock.Instant
    ) async throws -> ContentDigest {
        let known = try await retrying(at: target, until: deadline) { () -> ContentDigest? in
            let response: HTTPClientResponse
            do {
                response = try await askForManifest(.HEAD, name, of: target)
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
    func platforms(of reference: ImageReference, at target: Target) async throws -> [ImagePlatform] {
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

    /// When an image was built; nil if that is unknown. Each digest costs one pull, which `mayPull` must allow.
    func buildTime(of name: ImageReference, at target: Target, mayPull: () -> Bool) async throws -> Timestamp? {
        let headers = try await retrying(at: target) {
            try await askForManifest(.HEAD, name.manifestName, of: target).headers
        }
        guard let digest = headers.first(name: "docker-content-digest").flatMap({ ContentDigest($0) }) else {
            return nil
        }
        if let known = buildTimes.withLock({ $0[digest] }) { return known }
        guard mayPull() else { return nil }
        var document: ManifestDocument? = try await manifest("\(digest)", of: target).document
        if case .list(let list, _)? = document {
            document = try await image(for: .host, in: list, of: target)?.document
        }
        var time: Timestamp?
        if case .image(let image, _)? = document {
            let created = try ImageConfig(decoding: try await configuration(image.config, of: target)).created
            time = created.flatMap { $0 - Timestamp.zero < ImageStoreLimits.earliestBuildTime ? nil : $0 }
        }
        buildTimes.withLock { [time] in
            if $0.count >= ImageStoreLimits.rememberedBuildTimes { $0 = [:] }
            $0[digest] = .some(time)
        }
        return time
    }

    func configuration(_ descriptor: ContentDescriptor, of target: Target) async throws -> [UInt8] {
        try await retrying(at: target) {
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

    /// All tags of a repository, in the registry's order. A time for its pages replaces the usual limit of tags.
    func tags(of target: Target, within time: Duration? = nil) async throws -> [String] {
        struct Answer: Decodable { var tags: [String]? }
        var tags: [String] = []
        let first = "/v2/\(target.repository)/tags/list?n=\(ImageStoreLimits.tagsPerAnswer)"
        let limit = time == nil ? ImageStoreLimits.maximumTagsPerRepository : ImageStoreLimits.maximumCheckedTags
        let deadline = time.map { ContinuousClock.now + $0 }
        var next: String? = first
        while let location = next {
            let (names, rest) = try await retrying(at: target) {
                let response = try await send(
                    RegistryRequest(method: .GET, location: location), to: target, accepting: [200])
                let body = try await response.body.collect(upTo: ImageStoreLimits.maximumTagListBytes)
                guard let answer = try? JSONDecoder().decode(Answer.self, from: Data(body.readableBytesView)) else {
                    throw Failure(.unavailable, "the registry's list of tags cannot be read")
                }
                return (answer.tags ?? [], Self.next(response.headers.first(name: "link"), of: target))
            }
            // A registry that ignores `last` repeats its page.
            guard let last = names.last, last != tags.last else { break }
            tags += names
            guard tags.count <= limit, rest == nil || deadline.map({ .now < $0 }) ?? true else {
                throw Failure(
                    .resourceExhausted,
                    "the repository has more than \(limit) tags: name those that you want"
                )
            }
            // The link is optional after a full page (distribution spec, "Listing Tags").
            next =
                rest ?? (names.count == ImageStoreLimits.tagsPerAnswer ? first + "&last=" + last.percentEncoded : nil)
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
        try await retrying(at: target) {
            let request = RegistryRequest(method: .GET, location: "/v2/", actions: "")
            _ = await errorBody(try await send(request, to: target, accepting: [200]))
        }
    }

    /// Fetches a manifest by tag or digest. Throws `dataLoss` if it does not match a requested digest.
    func manifest(_ name: String, of target: Target) async throws -> FetchedManifest {
        try await retrying(at: target) {
            if let known = try await knownManifest(name, of: target) { return known }
            let response = try await askForManifest(.GET, name, of: target)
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
            let manifest = try FetchedManifest(bytes, digest, headers: response.headers)
            if target.origin == nil { recent.withLock { $0.keep(bytes, digest, of: target.name) } }
            return manifest
        }
    }

    /// A manifest that this node has already, if the registry confirms the name and the access to it with HEAD. Docker
    /// Hub counts only a GET against its quota.
    ///
    /// Only manifests of the same repository count. Otherwise a registry would get any image here by naming its digest.
    private func knownManifest(_ name: String, of target: Target) async throws -> FetchedManifest? {
        let remembered = recent.withLock { $0.manifests(of: target.name) }
        let known = target.stored.union(remembered.keys)
        let pinned = ContentDigest(name)
        guard target.origin == nil, pinned.map({ known.contains($0) }) ?? !known.isEmpty else { return nil }
        let headers: HTTPHeaders
        do {
            headers = try await askForManifest(.HEAD, name, of: target).headers
        } catch let error as RegistryError where error.status != nil && !error.isRateLimit {
            // Some registries lack HEAD, and only the answer to GET has the reason for a refusal.
            return nil
        }
        let named = headers.first(name: "docker-content-digest").flatMap { ContentDigest($0) }
        guard let digest = pinned ?? named, known.contains(digest) else { return nil }
        if let bytes = remembered[digest] { return try FetchedManifest(bytes, digest, headers: headers) }
        // The image may have been removed meanwhile.
        let bytes = try await pool.runIfActive { [blobs] in
            try? blobs?.read(digest, limit: ImageStoreLimits.maximumManifestBytes)
        }
        return try bytes.map { try FetchedManifest($0, digest, headers: headers) }
    }

    /// Writes the blob into `writer`, resuming after a broken connection.
    func blob(
        _ descriptor: ContentDescriptor, of target: Target, into writer: BlobWriter,
        progress: @Sendable (Int64) -> Void
    ) async throws {
        try await retrying(at: target, progress: { writer.count }) {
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
        let status = try await retrying(at: target) {
            var request = RegistryRequest(method: .PUT, location: "/v2/\(target.repository)/manifests/\(name)")
            request.actions = "pull,push"
            request.headers = [("Content-Type", mediaType)]
            request.content = .bytes(bytes)
            let response = try await send(request, to: target, accepting: Self.successes)
            _ = await errorBody(response)
            return response.status.code
        }
        if status == 201 || status == 202 { return }
        // A proxy's login page answers 200 too, and an image that counts as pushed may be removed from this node.
        let stored = try await retrying(at: target) {
            let body = try await askForManifest(.GET, name, of: target).body
            return [UInt8](try await body.collect(upTo: ImageStoreLimits.maximumManifestBytes).readableBytesView)
        }
        guard stored == bytes else {
            throw RegistryError(
                code: .failedPrecondition,
                description: "it answered with HTTP status \(status), but has not stored the manifest",
                isTransient: false, advice: "check whether a proxy or a login page answers in its place")
        }
    }
}

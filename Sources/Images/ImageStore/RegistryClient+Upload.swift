import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import Primitives

/// How a blob came into a repository.
enum BlobUpload: Hashable, Sendable {
    case wasThere, sent
    /// The registry mounted the blob from another repository.
    case mounted(from: String)
}

extension RegistryClient {
    /// Uploads a blob unless the repository has it.
    ///
    /// - Parameter source: a repository of the same registry that may have the blob.
    func upload(
        _ descriptor: ContentDescriptor, path: String, to target: Target, source: String? = nil,
        onRead: @escaping @Sendable (Int) -> Void
    ) async throws -> BlobUpload {
        try await retrying {
            let blobs = "/v2/\(target.repository)/blobs/"
            var request = RegistryRequest(method: .HEAD, location: "\(blobs)\(descriptor.digest)")
            request.actions = "pull,push"
            if try await send(request, to: target, accepting: [200, 404]).status.code == 200 { return .wasThere }
            request.method = .POST
            request.location = blobs + "uploads/"
            let started = try await begin(request, of: descriptor.digest, from: source, to: target)
            _ = await errorBody(started)
            if let source, started.status.code == 201 { return .mounted(from: source) }
            request.method = .PATCH
            request.location = try Self.location(started)
            request.headers = [("Content-Type", "application/octet-stream")]
            request.content = .file(FileChunks(path: path, pool: pool, onRead: onRead), size: descriptor.size)
            request.timeout = .hours(ImageStoreLimits.uploadTimeoutHours)
            let sent = try await send(request, to: target, accepting: [202, 204])
            _ = await errorBody(sent)
            let location = try Self.location(sent)
            request.method = .PUT
            request.location =
                location + (location.contains("?") ? "&" : "?") + "digest=" + percentEncoded("\(descriptor.digest)")
            request.content = .none
            _ = await errorBody(try await send(request, to: target, accepting: [201, 204]))
            return .sent
        }
    }

    /// Starts an upload, or avoids it: a registry that has the blob in the source repository responds with 201
    /// (distribution spec, "Mounting a blob from another repository").
    private func begin(
        _ request: RegistryRequest, of blob: ContentDigest, from source: String?, to target: Target
    ) async throws -> HTTPClientResponse {
        if let source {
            var mount = request
            mount.location += "?mount=\(percentEncoded("\(blob)"))&from=\(percentEncoded(source))"
            mount.source = source
            // If the account cannot read the source, or the registry cannot mount, upload the blob instead.
            do { return try await send(mount, to: target, accepting: [201, 202]) } catch is RegistryError {}
        }
        return try await send(request, to: target, accepting: [202])
    }

    private static func location(_ response: HTTPClientResponse) throws -> String {
        guard let location = response.headers.first(name: "location"), isAbsolute(location) || location.hasPrefix("/")
        else {
            throw RegistryError(code: .unavailable, description: "it gave no upload location", isTransient: false)
        }
        return location
    }
}

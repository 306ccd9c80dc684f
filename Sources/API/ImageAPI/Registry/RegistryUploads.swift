import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import NIOCore
import Primitives

/// The blob uploads to the cluster's registry that are in progress on this node.
actor RegistryUploads {
    private var table = UploadTable()
    private var receivers: [String: any BlobReceiver] = [:]
    private var expiry: Task<Void, Never>?

    func begin(_ id: String, to repository: RepositoryName, _ port: any RegistryPort) async throws -> UploadTable.Upload
    {
        try table.begin(id, to: repository, at: Clock.now)
        do { receivers[id] = try await port.beginBlob() } catch {
            end(id)
            throw error
        }
        expireLater()
        return try table.find(id, in: repository)
    }

    func find(_ id: String, in repository: RepositoryName) throws -> UploadTable.Upload {
        try table.find(id, in: repository)
    }

    /// Writes a chunk to disk as it arrives.
    ///
    /// If the request is interrupted, the received bytes are kept so that the client can resume.
    func append(
        _ body: RequestBody, _ part: UploadPart, to id: String, in repository: RepositoryName
    ) async throws -> UploadTable.Upload {
        try table.claim(id, in: repository, part.range, at: Clock.now)
        defer { table.release(id, at: Clock.now) }
        guard let receiver = receivers[id] else {
            throw RegistryErrorResponse(.blobUploadUnknown, "upload \(id) is no longer active: push again")
        }
        try await withWatchdog { [self] in
            var count: Int64 = 0
            for try await piece in body {
                try await receiver.append(piece)
                count += Int64(piece.readableBytes)
                await note(id, piece.readableBytes)
            }
            // The loop also ends if the connection closes, so check for cancellation.
            try Task.checkCancellation()
            try part.check(received: count)
        } watchdog: { [self] in
            try await watch(id)
        }
        return try table.find(id, in: repository)
    }

    /// Verifies the digest and stores the blob.
    func finish(_ id: String, in repository: RepositoryName, as digest: BlobDigest) async throws {
        // The upload ends whatever the outcome: a retry cannot fix a digest mismatch.
        try table.claim(id, in: repository, nil, at: Clock.now)
        guard let receiver = receivers[id] else {
            throw RegistryErrorResponse(.blobUploadUnknown, "upload \(id) is no longer active: push again")
        }
        end(id)
        do { try await receiver.finish(expecting: digest.description) } catch let failure as Failure
            where failure.code == .dataLoss
        { throw RegistryErrorResponse(.digestInvalid, failure.message) }
    }

    func cancel(_ id: String, in repository: RepositoryName) throws {
        _ = try table.find(id, in: repository)
        end(id)
    }

    private func end(_ id: String) {
        table.end(id)
        receivers[id] = nil
    }

    private func note(_ id: String, _ count: Int) { table.note(id, receivedBytes: count, at: Clock.now) }

    /// Ends the upload and throws when it reaches its idle timeout. Also throws if the upload has ended by then.
    private func watch(_ id: String) async throws {
        while let upload = table.uploads[id] {
            let rest = upload.lastUse + EngineLimits.registryUploadIdleTimeout - Clock.now
            guard rest > .zero else { break }
            try await Clock.sleep(for: rest)
        }
        end(id)
        throw RegistryErrorResponse(.blobUploadInvalid, "upload \(id) timed out or was cancelled: push again")
    }

    private func expireLater() {
        guard expiry == nil else { return }
        expiry = Task { [weak self] in
            var next: Instant? = Clock.now + EngineLimits.registryUploadIdleTimeout
            while let time = next {
                try? await Clock.sleep(for: max(time - Clock.now, .seconds(1)))
                next = await self?.expire()
            }
        }
    }

    private func expire() -> Instant? {
        let (gone, next) = table.expire(at: Clock.now)
        for id in gone { receivers[id] = nil }
        if next == nil { expiry = nil }
        return next
    }
}

/// The range and length that a request declares for its chunk of a blob.
struct UploadPart: Hashable, Sendable {
    var range: ClosedRange<Int64>?
    var length: Int64?

    init(_ request: Request) throws(RegistryErrorResponse) {
        range = try ByteRange.sent(request.headers[.contentRange])
        length = request.headers[.contentLength].flatMap { Int64($0) }
    }

    func check(received count: Int64) throws(RegistryErrorResponse) {
        let promised = range.map { $0.upperBound - $0.lowerBound + 1 } ?? length
        guard let promised, promised != count else { return }
        throw RegistryErrorResponse(.sizeInvalid, "received \(count) bytes, but the request declared \(promised)")
    }
}

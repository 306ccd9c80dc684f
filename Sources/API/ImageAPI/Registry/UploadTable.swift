import EngineCore
import EnginePorts
import HTTPTypes
import Primitives

/// The state machine of blob uploads in progress. No I/O.
struct UploadTable: Sendable {
    struct Upload: Hashable, Sendable {
        var repository: RepositoryName
        var receivedBytes: Int64 = 0
        /// A request is currently sending a chunk.
        var isBusy = false
        var lastUse: Instant
    }

    private(set) var uploads: [String: Upload] = [:]

    mutating func begin(_ id: String, to repository: RepositoryName, at now: Instant) throws(RegistryErrorResponse) {
        guard uploads.count < EngineLimits.registryUploads else {
            throw RegistryErrorResponse(
                .tooManyRequests,
                "\(EngineLimits.registryUploads) blobs are being uploaded here already: try again later")
        }
        uploads[id] = Upload(repository: repository, lastUse: now)
    }

    func find(_ id: String, in repository: RepositoryName) throws(RegistryErrorResponse) -> Upload {
        guard let upload = uploads[id], upload.repository == repository else {
            throw RegistryErrorResponse(
                .blobUploadUnknown,
                "there is no such upload: it has ended, had a pause of \(EngineLimits.registryUploadIdleTimeout.components.seconds) s, or "
                    + "began at another manager")
        }
        return upload
    }

    /// Reserves the upload for a request that sends the next chunk.
    ///
    /// - Parameter range: the chunk's declared range; nil appends at the current offset.
    mutating func claim(
        _ id: String, in repository: RepositoryName, _ range: ClosedRange<Int64>?, at now: Instant
    ) throws(RegistryErrorResponse) {
        let upload = try find(id, in: repository)
        guard !upload.isBusy else {
            var error = RegistryErrorResponse(.blobUploadInvalid, "another request still sends a part of this blob")
            error.status = .conflict
            throw error
        }
        if let range, range.lowerBound != upload.receivedBytes {
            var error = RegistryErrorResponse(
                .rangeInvalid, "the next part begins at \(upload.receivedBytes), not at \(range.lowerBound)")
            error.headers = upload.fields(id)
            throw error
        }
        uploads[id]?.isBusy = true
        uploads[id]?.lastUse = now
    }

    mutating func note(_ id: String, receivedBytes: Int, at now: Instant) {
        uploads[id]?.receivedBytes += Int64(receivedBytes)
        uploads[id]?.lastUse = now
    }

    mutating func release(_ id: String, at now: Instant) {
        uploads[id]?.isBusy = false
        uploads[id]?.lastUse = now
    }

    mutating func end(_ id: String) { uploads[id] = nil }

    /// Removes uploads that have reached the idle timeout.
    ///
    /// - Returns: their ids, and the next expiry time, which is nil if no uploads remain.
    mutating func expire(at now: Instant) -> (gone: [String], next: Instant?) {
        let gone = uploads.filter { $0.value.lastUse + EngineLimits.registryUploadIdleTimeout <= now }.keys
        for id in gone { uploads[id] = nil }
        return (gone.sorted(), uploads.values.map { $0.lastUse + EngineLimits.registryUploadIdleTimeout }.min())
    }
}

extension UploadTable.Upload {
    /// The headers of every upload response: the location for the next chunk, and the range received.
    func fields(_ id: String) -> HTTPFields {
        var fields: HTTPFields = [
            .location: RegistryCall.upload(repository, id: id).path, .range: "0-\(max(0, receivedBytes - 1))",
        ]
        fields[.uploadID] = id
        return fields
    }
}

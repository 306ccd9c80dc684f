public import NIOCore
import NIOPosix
import Primitives

/// A blob that a client uploads in chunks. It is deleted with this object unless it was added to the store.
public final class IncomingBlob: Sendable {
    let writer: BlobWriter

    init(_ writer: BlobWriter) { self.writer = writer }

    /// Writes a chunk on the shared thread pool, because the store's own threads may all be busy unpacking. Calls must
    /// not overlap.
    public func append(_ bytes: ByteBuffer) async throws {
        guard writer.count + Int64(bytes.readableBytes) <= ImageStoreLimits.maximumBlobBytes else {
            throw Failure(.resourceExhausted, "a blob has at most \(ImageStoreLimits.maximumBlobBytes >> 30) GiB")
        }
        do { try await NIOThreadPool.singleton.runIfActive { [writer] in try writer.write([bytes]) } } catch {
            throw Failure(
                FileError.isDiskFull(error) ? .resourceExhausted : .internal, "cannot store the blob", cause: error)
        }
    }
}

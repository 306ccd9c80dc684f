import LinuxSystem
import Primitives
import Synchronization

/// A blob that is read while it is still being downloaded. The reader blocks until more data arrives.
///
/// The reader sees the end only after the digest has been verified. On a mismatch, everything derived from the data is
/// discarded.
final class ArrivingBlob: Sendable {
    /// The registry could not resume the download, so the bytes read so far may not belong to the blob.
    struct DownloadRestarted: Error {}

    private let file: OpenFile
    private let arrived: LinuxSystem.Semaphore
    private let end = Mutex<Result<Void, any Error>?>(nil)

    /// - Parameter file: a second descriptor for the file being written.
    init(_ file: OpenFile) throws(Errno) {
        self.file = file
        arrived = try LinuxSystem.Semaphore()
    }

    // MARK: Writer

    func noteWrite() { arrived.signal() }

    /// Ends the blob with the download's result. Only the first call counts.
    func finish(_ result: Result<Void, any Error>) {
        end.withLock { $0 = $0 ?? result }
        arrived.signal()
    }

    // MARK: Reader

    /// Blocks until data is available; returns 0 at the end.
    func read(into buffer: UnsafeMutableRawBufferPointer) throws -> Int {
        while true {
            // Check for the end before reading the file, so that the read sees everything written before the end.
            let known = end.withLock { $0 }
            if case .failure(let error)? = known { throw error }
            let count = try file.read(into: buffer, path: "a blob that arrives")
            if count > 0 || known != nil { return count }
            try arrived.wait()
        }
    }
}

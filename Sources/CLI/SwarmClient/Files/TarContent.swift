package import Archives
import Glibc
package import NIOCore

/// Reads a file's content in chunks for an archive. Bytes appended since its size was read are omitted.
package struct TarContent {
    private let reader: ChunkReader
    private let path: String
    private var missingBytes: Int64
    private let padding: Int
    private var check = RewriteCheck()

    package init(of entry: TarEntry, at path: String) throws {
        do { reader = try ChunkReader(path: path) } catch { throw LocalArchive.failure("read", path) }
        self.path = path
        missingBytes = entry.sizeBytes
        padding = TarEntry.padding(entry.sizeBytes)
    }

    /// Returns the next chunk, or nil if no file is being read. Clears `content` after the last chunk.
    ///
    /// - Parameter loss: the end of the error message for a file that shrank.
    package static func next(of content: inout TarContent?, loss: String) throws -> ByteBuffer? {
        guard var current = content else { return nil }
        let room = Int(min(current.missingBytes, Int64(CommandLimits.uploadPieceBytes)))
        let data = try current.reader.read(upTo: room)
        let file = current.reader.descriptor
        let continues = current.check.accepts(data) { count, offset in
            var bytes = [UInt8](repeating: 0, count: count)
            return pread(file, &bytes, count, off_t(offset)) == count ? bytes : []
        }
        guard continues else { throw failure(current.path, loss) }
        current.missingBytes -= Int64(data.count)
        let isWhole = current.missingBytes == 0
        content = isWhole ? nil : current
        return ByteBuffer(bytes: isWhole ? data + [UInt8](repeating: 0, count: current.padding) : data)
    }

    package static func failure(_ path: String, _ loss: String) -> CommandFailure {
        CommandFailure("\(path) became shorter or was rewritten while it was \(loss)")
    }
}

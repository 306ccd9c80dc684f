import Archives
import NIOCore
import Synchronization

/// Notices a tar archive that stops between two entries. The daemon accepts one, as tar and Docker do, because some
/// programs write no end marker.
final class ArchiveEnd: Sendable {
    /// The reader is nil for input that is no plain tar archive. A compressed one has its own end, which the daemon checks.
    private let state = Mutex<(reader: TarReader?, bytes: Int)>((TarReader(), 0))

    func add(_ piece: ByteBuffer) {
        state.withLock { state in
            state.bytes += piece.readableBytes
            do { _ = try state.reader?.add(piece) } catch { state.reader = nil }
        }
    }

    var isMissing: Bool {
        state.withLock { $0.reader?.isComplete == false && ($0.bytes == 0 || $0.bytes >= TarEntry.blockBytes) }
    }
}

import Logging
import ManagerNode
import Primitives
import Synchronization

/// Tells the operator that the disk of the state directory is full. Requests read the last measurement, so that they
/// never wait for the disk.
final class DiskWatch: Sendable {
    private let folder: String
    private let shortage = Mutex<LogReserve.Shortage?>(nil)

    init(folder: String) {
        self.folder = folder
    }

    /// Nil while the disk has room.
    var warning: String? {
        shortage.withLock { $0 }.map {
            "this node's disk is full: \(folder) is out of \($0.rawValue). \(Remedy.status) and \(Remedy.showDiskUsage) "
                + "show what uses it, and \(Remedy.prune) removes unused containers and images"
        }
    }

    /// Logs only changes.
    func measure(_ log: Logger) {
        let present = LogReserve.shortage(at: folder)
        guard shortage.withLock({ exchange(&$0, with: present) }) != present else { return }
        if let warning { log.warning("\(warning)") } else { log.notice("this node's disk has room again") }
    }
}

extension Failure {
    static func suspension(after failure: Failure) -> Failure {
        Failure(
            .resourceExhausted,
            "\(failure). Containers keep running, and the manager resumes by itself once "
                + "\(LogReserve.neededBytes >> 20) MiB and a few inodes are free")
    }
}

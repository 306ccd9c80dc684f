import ClusterModel
import LinuxSystem
import NodeExchange

/// The managers' last view, stored in the run directory. A node starts from it if its network process is gone too.
///
/// The file has the latest view or does not exist. An older view would direct names and packets to removed containers.
struct ViewFile: Sendable {
    let path: String
    /// The view that could not be written, and the error.
    private var missing: (bytes: [UInt8], reason: Errno)?

    init(path: String) { self.path = path }

    func read() -> NetworkView? {
        (try? File.read(path, maximumBytes: NetworkLimits.storedViewBytes)).flatMap { try? StoredView.decode($0) }
    }

    /// Writes the file. On failure it is removed, and ``repair()`` retries.
    mutating func keep(_ bytes: [UInt8]) {
        do throws(Errno) {
            try File.replace(path, with: bytes, mode: 0o600, isDurable: false)
            missing = nil
        } catch {
            missing = (bytes, error)
            try? File.remove(path)
        }
    }

    mutating func repair() {
        if let missing { keep(missing.bytes) }
    }

    mutating func remove() throws(Errno) {
        missing = nil
        try File.remove(path)
    }

    /// A message if the file could not be written.
    var difference: String? {
        missing.map {
            "cannot save the cluster's network state to \(path): \($0.reason); if swarmd and its network process both "
                + "exit, this node's containers cannot resolve names or reach other nodes until a manager is "
                + "reachable: free some space on that file system"
        }
    }
}

import Glibc
import LaunchProtocol
import LinuxSystem

/// Moves this single-threaded process into a cgroup.
///
/// Writing to `cgroup.procs` blocks all forks on the machine. After an idle period the kernel needs 10 ms or more to
/// take that lock, longer than the rest of a container start. Both methods here avoid it.
enum GroupEntry {
    /// The cgroup v1 file that moves a single thread.
    private static let threads = "/tasks"

    static func isLegacy(_ folder: String) -> Bool { File.exists(folder + threads) }

    static func enter(legacy folder: String) throws(LaunchFailure) {
        try during("enter cgroup", folder) { () throws(Errno) in try File.writeValue(folder + threads, "0") }
    }

    /// Forks and returns in the child, which is in the cgroups `folders`, while the parent runs `parent`.
    static func continueAsChild(in folders: [String], parent: (_ child: Int32) -> Never) throws(LaunchFailure) {
        let group = try open(folders.first { !isLegacy($0) })
        try during("detach") { () throws(Errno) in
            try ChildProcess.becomeChild(cgroup: group?.descriptor.number ?? -1, parent)
        }
        withExtendedLifetime(group) {}
        for folder in folders where isLegacy(folder) { try enter(legacy: folder) }
    }

    /// Opens a cgroup v2 directory, so that a child can be created directly in it.
    static func open(_ folder: String?) throws(LaunchFailure) -> SharedDescriptor? {
        guard let folder else { return nil }
        return try during("open cgroup", folder) { () throws(Errno) in
            SharedDescriptor(try File.open(folder, O_RDONLY | O_DIRECTORY))
        }
    }
}

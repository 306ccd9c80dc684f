import Glibc
package import LinuxSystem
import Primitives

/// What the network process and the front door's processes share. They run `swarmd`'s executable, and outlive it.
package enum KeptProcess {
    /// How many timeouts a busy process gets before it is replaced. A starting `swarmd` waits meanwhile.
    static let attemptsWhileBusy = 12
    /// Restart backoff. The first restart is immediate, and further delays double up to the maximum.
    static let restartBackoff = Backoff(first: .milliseconds(50), ceiling: .seconds(5))
    /// A process that has run this long resets the backoff.
    static let steadySeconds: Int64 = 10
    /// CPU weight against the 1,024 of all containers together. It is high because their packets wait for this process.
    static let cpuShares: Int64 = 10_240
    /// `oom_score_adj`, as for the containers' supervisors, so that the OOM killer picks everything else first.
    package static let outOfMemoryScore = -999

    /// Opens the running executable, even if its file was renamed or replaced.
    package static func file() throws(Errno) -> OwnedDescriptor { try File.open("/proc/self/exe", O_RDONLY) }

    /// Only the variables that the process needs. LD_LIBRARY_PATH locates its shared libraries.
    package static func environment(with names: [String] = []) -> [String] {
        (["LD_LIBRARY_PATH"] + names).compactMap { name in getenv(name).map { name + "=" + String(cString: $0) } }
    }

    /// Moves the process into its own cgroup, away from the daemon, whose limits and shutdown must not affect it, and
    /// from the containers' supervisors, which use much CPU for containers with heavy output. On failure it stays where
    /// it is.
    package static func place(_ pid: Int32, in cgroup: Cgroup) {
        try? cgroup.create()
        _ = try? cgroup.apply(CgroupLimits(cpuShares: cpuShares))
        try? cgroup.add(process: pid)
    }
}

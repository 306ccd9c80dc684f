import ClusterWire
import Glibc
import LinuxSystem
import Primitives

/// swarmd's handle on ``FenceProgram``. Each daemon starts its own, to which that of an earlier daemon yields.
struct FenceProcess {
    private var current: (pid: Int32, startedAt: Instant, identity: [UInt8])?
    private var children: [Int32] = []

    /// Starts a process if there is none, if it hangs, or if its credentials are outdated.
    mutating func keepRunning(folder: String, cgroup: Cgroup, credentials: Credentials) throws {
        let identity = try credentials.trustDigest + Array(credentials.certificatePEM().utf8)
        if let current, children.contains(current.pid) {
            let age = Clock.now - current.startedAt
            if min(age, FenceState.read(of: .fence, in: folder)?.age ?? age) > FenceLimits.processTimeout {
                kill(current.pid, SIGKILL)
            } else if current.identity == identity {
                return
            }
        }
        let pid = try LeaseHelper.start(.hold, [folder], cgroup: cgroup, credentials: credentials)
        children.append(pid)
        current = (pid, Clock.now, identity)
    }

    /// - Returns: the exit codes of processes that have failed.
    mutating func reap() -> [Int32] {
        var codes: [Int32] = []
        children.removeAll { pid in
            var status: Int32 = 0
            guard waitpid(pid, &status, WNOHANG) != 0 else { return false }
            if status != 0 { codes.append(ProcessEnd(waitStatus: status).exitCode) }
            return true
        }
        return codes
    }
}

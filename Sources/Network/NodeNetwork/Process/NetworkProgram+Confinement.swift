import CLinux
import Glibc
import LinuxSystem

extension NetworkProgram {
    /// The carrier's root directory, which holds the only file that it opens: `tun`. The carrier remains user 0, because
    /// sockets share a port only with those of the same user, and because host firewalls may admit DNS by user.
    private static let carrierRoot = "/dev/net"
    /// SECCOMP_FILTER_FLAG_TSYNC and SECCOMP_FILTER_FLAG_SPEC_ALLOW. Without the latter, Linux before 5.16 slows a
    /// filtered process down with mitigations of Spectre.
    private static let filterFlags: UInt32 = 1 | 4

    /// Drops the privileges that this half does not need. Call it before any thread starts: capabilities are per thread.
    ///
    /// - Returns: a report for `swarmd` on each step that has failed. The network matters more, so the process goes on.
    static func confine(_ half: Half, filter: Filter) -> [ProcessReply] {
        var reports: [ProcessReply] = []
        func step(_ action: String, _ body: () throws -> Void) {
            do { try body() } catch {
                reports.append(.failed("the network process runs with less protection: it cannot \(action): \(error)"))
            }
        }
        // The carrier enters network namespaces, to add queues to TAPs and to ask DNS servers in a container's networks.
        var needed = ["NET_ADMIN", "SYS_ADMIN"]
        switch half {
        case .keep:
            // The program and its libraries may be in another user's home.
            needed += ["DAC_OVERRIDE", "SETPCAP", "SYS_CHROOT"]
            step("create \(carrierRoot)") { try File.createFolders(carrierRoot) }
        case .carry:
            step("change its root to \(carrierRoot)") {
                guard chroot(carrierRoot) == 0, chdir("/") == 0 else { throw Errno.current }
            }
        }
        step("drop its capabilities") {
            let kept = Capabilities(needed.compactMap { Capabilities(name: $0) })
                .intersection(try CurrentProcess.permittedCapabilities())
            try CurrentProcess.limitBoundingSet(to: kept)
            guard clinux_capset(kept.rawValue, kept.rawValue, 0) == 0 else { throw Errno.current }
        }
        step("filter its system calls") {
            try CurrentProcess.setNoNewPrivileges()
            let program = try filter(half == .keep)
            guard clinux_seccomp_install(program, program.count, filterFlags) == 0 else { throw Errno.current }
        }
        return reports
    }
}

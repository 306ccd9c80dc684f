import Glibc
import LaunchProtocol
import LinuxSystem

/// `container-init watchdog MILLISECONDS SUPERVISORS CGROUP…` thaws the cgroups if the daemon that freezes them exits or
/// hangs.
///
/// Descriptor 3 is a socket to the daemon. The watchdog sends one byte: 0 when it is ready, or an errno. A message from
/// the daemon dismisses it.
struct ThawWatchdog {
    private static let socketDescriptor: Int32 = 3

    private let limitMilliseconds: Int32
    private let supervisors: Cgroup
    private let groups: [Cgroup]

    static func run(_ arguments: [String]) -> Int32 {
        guard arguments.count >= 2, let limit = Int32(arguments[0]), limit >= 0 else { return 2 }
        let socket = MessageSocket(OwnedDescriptor(adopting: socketDescriptor))
        do throws(LaunchFailure) {
            let layout = try during("find cgroups") { () throws(Errno) in try CgroupLayout.ofThisNode() }
            let groups = arguments.dropFirst().map { Cgroup(layout: layout, path: $0) }
            let watchdog = ThawWatchdog(
                limitMilliseconds: limit, supervisors: groups[0], groups: Array(groups.dropFirst()))
            try watchdog.leaveDaemonsGroup()
            try during("report") { () throws(Errno) in try socket.send([0]) }
            watchdog.watch(socket)
            return 0
        } catch {
            try? socket.send([UInt8(clamping: error.errno)])
            return 1
        }
    }

    /// Continues as a child in the supervisors' cgroups, because a service manager may kill all processes in the
    /// daemon's. The parent stays to reap it.
    private func leaveDaemonsGroup() throws(LaunchFailure) {
        try GroupEntry.continueAsChild(in: supervisors.legacyFolders + [supervisors.unifiedFolder].compactMap { $0 }) {
            _exit((try? ChildProcess.wait($0))?.exitCode ?? 1)
        }
        CurrentProcess.setName("swarm-watchdog")
        ContainerInitProgram.avoidOutOfMemoryKiller()
    }

    private func watch(_ socket: borrowing MessageSocket) {
        var entry = pollfd(fd: socket.descriptor.number, events: Int16(POLLIN), revents: 0)
        if poll(&entry, 1, limitMilliseconds) <= 0 { thaw() }
        // Also after the limit: a daemon that has hung may still freeze a group, and then exit.
        if (try? socket.receive(maximumBytes: 1)) == nil { thaw() }
    }

    private func thaw() {
        // The next daemon tries again, and can report an error.
        for group in groups { try? group.thaw() }
    }
}

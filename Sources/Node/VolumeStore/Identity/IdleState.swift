import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives

/// A volume as its node has seen it while no container had it.
///
/// It tells earlier data that a user puts back from a disk that returns from a snapshot or is not mounted: those come
/// with another boot or mount, or take the stored state back with them.
struct IdleState: Equatable, StructMessage {
    var identity: VolumeIdentity
    var refreshes: UInt64
    /// See ``mount(of:)``.
    var mount: String

    static let blank = IdleState(identity: .blank, refreshes: 0, mount: "")
    private static let thisBoot: String = (try? File.readText("/proc/sys/kernel/random/boot_id")) ?? ""

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "identity", &identity)
        try coder.field(2, "refreshes", &refreshes)
        try coder.field(3, "mount", &mount)
    }

    /// Whether a user has replaced the former state, which was the newest one, by this earlier one.
    func isPutBack(over former: IdleState, marks: [RefreshMark]) -> Bool {
        guard mount == former.mount,
            !marks.contains(where: { $0.outdates(former.identity, refreshes: former.refreshes) })
        else { return false }
        let relation = identity.relation(to: former.identity)
        return relation == .ancestor || relation == .same && refreshes < former.refreshes
    }

    /// `BOOT:FSID:MOUNT` of an open directory; nil if the kernel does not tell.
    static func mount(of directory: Int32) -> String? {
        var system = statvfs()
        guard fstatvfs(directory, &system) == 0, let boot = thisBoot.split(separator: "\n").first,
            let details = try? File.readText("/proc/self/fdinfo/\(directory)"),
            let line = details.split(separator: "\n").first(where: { $0.hasPrefix("mnt_id:") })
        else { return nil }
        return "\(boot):\(system.f_fsid):\(String(line.filter(\.isNumber)))"
    }
}

import FoundationEssentials
import LinuxSystem
import Primitives

/// The bound files of a task's container as they were at its start. It is stored in the container's folder.
struct BoundFileRecord: Codable, Sendable {
    struct Entry: Codable, Sendable {
        let target: String
        let source: String
        /// See ``ConfinedBind``.
        let followsLinks: Bool
        let hash: String
        /// The source without links; nil if a ``WriteWatch`` does not see all its writers.
        var watchedPath: String?
        /// The ``OpenFile/key()`` of the file at the source whose content a container has changed.
        var writtenFile: String?
    }

    private static let currentVersion: Int = 1
    private static let fileName: String = "binds.json"
    /// The machine's own files, which change while it runs and with its packages.
    private static let systemPaths: [[Substring]] = [
        "/proc", "/sys", "/dev", "/run", "/var/run", "/var/log", "/var/lib/docker", "/var/lib/dbus", "/boot", "/bin",
        "/sbin", "/lib", "/lib64", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/lib64", "/usr/libexec",
        "/usr/share/zoneinfo", "/etc/localtime", "/etc/timezone", "/etc/machine-id", "/etc/os-release", "/etc/hostname",
        "/etc/hosts", "/etc/resolv.conf", "/etc/passwd", "/etc/group", "/etc/shadow", "/etc/mtab",
        "/etc/ssl/certs/ca-certificates.crt",
    ].map(\.pathNames)

    private(set) var version: Int = BoundFileRecord.currentVersion
    var entries: [Entry] = []
    /// The IDs of the container's writable mounts that have the same path as on the machine.
    var samePathMounts: Set<Int> = []

    static func isSystemPath(_ path: String) -> Bool { systemPaths.contains { path.pathNames.starts(with: $0) } }

    /// Nil if the container has no record, or one of a newer swarmd: its task then counts as having no hashes.
    static func read(in folder: String) -> BoundFileRecord? {
        guard let bytes = try? File.read("\(folder)/\(fileName)", maximumBytes: WorkerLimits.recordBytes),
            let record = try? JSONDecoder().decode(BoundFileRecord.self, from: Data(bytes))
        else { return nil }
        return record.version == currentVersion ? record : nil
    }

    /// Needs no fsync, because a power failure ends the container.
    func write(in folder: String) throws {
        try File.replace("\(folder)/\(Self.fileName)", with: Array(try JSONEncoder().encode(self)), isDurable: false)
    }
}

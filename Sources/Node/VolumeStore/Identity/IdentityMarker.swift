import ClusterModel
import Glibc
import ImageStore
import LinuxSystem
import NodeExchange
import Primitives

/// The content of the file `NAME/identity`.
struct IdentityMarker: Equatable, StructMessage {
    static let fileName = "identity"

    var identity: VolumeIdentity
    var origin: VolumeData.Origin
    /// Never cleared: a program that deletes its files has still written to the volume.
    var isWritten = false
    /// The ``stamp(of:)`` of `_data` when the data was last seen there.
    var directory = ""
    /// The volume was written, but had no files when it was last seen. An empty directory in its place lacks nothing.
    var isEmptied = false
    /// Its files went to a standby copy, and no container has emptied it since.
    var expectsFiles = false
    /// The mark that the data falls short of. It outlasts the copy, until the data is back or a user has chosen.
    var outdatedBy: RefreshMark?
    /// Set while no container has a volume whose refreshes are counted.
    var idle: IdleState?

    static let blank = IdentityMarker(identity: .blank, origin: .task)

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "identity", &identity)
        try coder.field(2, "origin", &origin)
        try coder.field(3, "is_written", &isWritten)
        try coder.field(4, "directory", &directory)
        try coder.field(5, "is_emptied", &isEmptied)
        try coder.field(6, "expects_files", &expectsFiles)
        try coder.field(7, "outdated_by", &outdatedBy)
        try coder.field(8, "idle", &idle)
    }

    /// FS_IOC_GETVERSION on 64-bit Linux: the generation of an inode, which changes when its number is reused.
    private static let generationRequest: UInt = 0x8008_7601

    /// Tells a directory from another one at the same path, also after a reboot.
    ///
    /// - Returns: nil if there is no readable directory.
    static func stamp(of path: String) -> String? {
        let directory = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { return nil }
        defer { _ = Glibc.close(directory) }
        return stamp(ofOpen: directory)
    }

    static func stamp(ofOpen directory: Int32) -> String? {
        var status = stat()
        var system = statvfs()
        guard fstat(directory, &status) == 0, fstatvfs(directory, &system) == 0 else { return nil }
        // Stays 0 on file systems without generations.
        var generation = 0
        _ = ioctl(directory, generationRequest, &generation)
        return "\(system.f_fsid):\(status.st_ino):\(generation)"
    }

    /// Whether two stamps differ at most in the file system's id, which a reboot may change.
    static func isSameInode(_ first: String, _ second: String) -> Bool {
        first.drop { $0 != ":" } == second.drop { $0 != ":" }
    }
}

extension VolumeIdentity {
    static func random() -> VolumeIdentity {
        var source = SystemRandomNumberGenerator()
        return VolumeIdentity(lineage: LineageID(using: &source))
    }

    /// The identity that a volume starts with. Nodes before 0.5.0 carry the name and the creation time to copies and
    /// aside volumes, so each node derives the same lineage for those without asking the source.
    static func initial(name: String, created: Timestamp?) -> VolumeIdentity? {
        guard let created else { return nil }
        let digest = ContentDigest(hashing: Array("\(name)/\(created.nanoseconds)".utf8))
        return UInt128(digest.hex.prefix(32), radix: 16).map { VolumeIdentity(lineage: LineageID(value: $0)) }
    }
}

import ClusterModel
import ContainerRuntime
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Restic
import TreeSync
import VolumeStore

/// One volume of a ``BackupRun``, with its repository opened.
struct BackupSource: Sendable {
    let order: BackupOrder
    let policy: BackupPolicy
    let restic: Restic
    var pass: Restic.Pass
    /// The state of ``files`` after the policy's command; nil if they cannot be examined.
    var survey: TreeSurvey?
    /// Whether this node's last backup of the name has any bytes.
    let hadFiles: Bool
    /// Whether that backup was read while containers could write.
    let isParentLive: Bool
    /// While the directory is open, no other one can get its inode number.
    private let data: SharedDescriptor

    var name: String { order.volume }
    /// The directory that restic reads.
    var files: String { pass.mounted?.folderPath ?? "\(pass.folder)/\(Restic.dataFolder)" }

    init(_ order: BackupOrder, restic: Restic, volumes: NodeVolumes, node: NodeID, hostname: String) async throws {
        let (name, folders) = (order.volume, volumes.folders)
        guard let policy = try BackupPolicy(labels: order.labels) else {
            throw Failure(.invalidArgument, "the order to back up \(name) names no repository")
        }
        var tags: SnapshotTags
        if order.isOfFolder {
            if (order.repository.name + "/").hasPrefix(name + "/") {
                throw Failure(.failedPrecondition, "\(name) contains the repository: give its mount `x-backup: false`")
            }
            data = try await OwnThread.run("backup") { try BackupFolder.open(name, isConfined: order.isConfined) }
            tags = SnapshotTags(
                volume: name, labels: order.isConfined ? [BackupFolder.confinedLabel: ""] : [:], created: .zero)
            tags.folder = try FileIdentity.lasting(of: data.descriptor)
        } else {
            guard let volume = try folders.find(name) else {
                throw Failure(.notFound, "\(hostname) has no volume \(name)")
            }
            guard volume.definition.isFolder else {
                throw Failure(
                    .failedPrecondition, "the volume \(name) is mounted from elsewhere: back it up where it is stored")
            }
            try volumes.checkUsable(name)
            try volumes.checkData(of: name)
            data = SharedDescriptor(try File.open(folders.data(name), O_RDONLY | O_DIRECTORY))
            tags = SnapshotTags(volume: name, labels: volume.definition.labels, created: volume.backupIdentity)
            tags.identity = volumes.data(of: name)?.identity
        }
        (tags.isOfKit, tags.node) = (order.isOfKit, node)
        if !order.incarnation.isEmpty { tags.incarnation = order.incarnation }
        let (earlier, tentative) = try await restic.allSnapshots(of: name)
        for leftover in tentative where leftover.isAbandoned(seenFrom: node, now: Clock.wallTime) {
            // After a failure, the next backup tries again.
            try? await restic.forget(leftover.id)
        }
        tags.sequence = ((earlier + tentative).compactMap(\.tags.sequence).max() ?? 0) &+ 1
        let parent = earlier.last(of: hostname, until: Clock.wallTime)
        hadFiles = parent?.tags.bytes ?? 0 > 0
        isParentLive = parent?.tags.isLive == true
        pass = Restic.Pass(folder: "\(folders.path)/\(name)", host: hostname, tags: tags, parent: parent?.id)
        if order.isOfFolder {
            (pass.folder, pass.mounted) = ("\(folders.path)/.kit", data)
            try File.createFolders("\(pass.folder)/\(Restic.dataFolder)", mode: 0o700)
        }
        pass.omitted = try await OwnThread.run("backup") { [data] in
            var kits: [String] = []
            try TreeVisit.walk(data, named: name) { entry in
                if try entry.isKit() { kits.append(entry.path) }
                return !entry.isTooDeep
            }
            return kits
        }
        (self.order, self.policy, self.restic) = (order, policy, restic)
    }

    func isReplaced(in folders: VolumeFolders) throws -> Bool {
        (try? FileIdentity(try File.open(order.isOfFolder ? name : folders.data(name), File.pathOnly)))
            != (try FileIdentity(data.descriptor))
    }

    /// The snapshots that this run has made.
    func snapshots() async throws -> [ResticSnapshot] {
        let (backups, tentative) = try await restic.allSnapshots(of: name)
        return (backups + tentative).filter { $0.tags.moment == pass.tags.moment }
    }
}

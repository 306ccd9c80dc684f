public import ClusterModel
import LinuxSystem
import Primitives
import Restic
public import VolumeStore

/// The download of a volume or folder on a node that is in no cluster yet. Nothing changes before ``install(_:origin:)``.
public struct StagedRestore: Sendable {
    public let data: LostData
    private let name: String
    private let volumes: NodeVolumes
    private let folder: FolderRestore?

    public init(_ data: LostData, as name: String, volumes: NodeVolumes) throws {
        (self.data, self.name, self.volumes) = (data, name, volumes)
        folder = data.isFolder ? try FolderRestore(name, labels: data.labels) : nil
        if folder == nil { try VolumeName.check(name) }
    }

    public var path: String { data.isFolder ? name : "\(volumes.folders.path)/\(name)" }

    public func checkReplaceable() throws {
        try folder?.checkReplaceable()
        if let user = volumes.users(of: name).first {
            throw Failure(.conflict, "the volume \(name) is in use here: run \(Remedy.forceRemoveContainer(user.name))")
        }
    }

    public func makeStaging() throws -> String {
        try checkReplaceable()
        return try folder?.makeStaging() ?? volumes.stagingFolder()
    }

    /// - Returns: the new name of the data that was here; nil if there was none.
    public func install(_ staging: String, origin: VolumeIdentity?) async throws -> String? {
        if let folder { return try await OwnThread.run("restore") { try folder.install(staging) } }
        // Other files would pass for the node's own records of the volume.
        guard try File.names(in: staging) == [Restic.dataFolder] else {
            throw Failure(.failedPrecondition, "the backup \(data.snapshot) is not a volume's")
        }
        var random = SystemRandomNumberGenerator()
        let identity = origin?.after(HandoverID(using: &random))
        return try await volumes.install(
            staging, as: name, labels: data.labels, identity: identity, usedBy: data.usedBy)
    }
}

public import DockerSchema
public import NIOCore
public import Primitives

/// A tar archive that is generated in chunks as it is read.
public typealias ArchiveBody = any AsyncSequence<ByteBuffer, any Error> & Sendable

/// The files of this node's containers, running or not. The daemon implements it; every method throws ``Failure``.
///
/// Containers are named as for ``ContainerPort``. Paths resolve inside the container: neither `..` nor a symlink can
/// escape it.
public protocol ContainerFilePort: Sendable {
    /// The status of the file at `path`. A final symlink is followed only if the path has a trailing slash.
    func status(of path: String, in container: String) async throws -> ContainerFileStatus
    /// Archives the file or directory tree at `path`. Names in the archive begin with the path's last component.
    func read(_ path: String, in container: String) async throws -> (status: ContainerFileStatus, archive: ArchiveBody)
    /// Unpacks a tar archive, plain or compressed, into an existing directory.
    func write(_ archive: UploadBody, to path: String, in container: String, _ options: UnpackOptions) async throws

    /// The paths at which the container's files differ from its image's.
    func changes(in container: String) async throws -> [ContainerFileChange]
    /// The bound files that have changed since the container's start; none if it is not running.
    func changedBinds(of container: String) async throws -> [Docker.ChangedBind]
    /// All files as one archive, excluding mounts.
    func export(_ container: String) async throws -> ArchiveBody
    func sizes(of container: ContainerDetails) async throws -> ContainerSizes
    /// Creates an image from the container's current state.
    ///
    /// - Returns: the image's id, `sha256:…`.
    func commit(_ container: String, _ request: CommitRequest) async throws -> String
}

public struct UnpackOptions: Hashable, Sendable {
    /// Do not replace a directory with a non-directory, or the reverse.
    public var keepsFolders: Bool
    /// Make the container's user the owner of the files, if it has one. Otherwise the archive's owners are kept.
    public var usesContainersUser: Bool

    public init(keepsFolders: Bool = false, usesContainersUser: Bool = false) {
        self.keepsFolders = keepsFolders
        self.usesContainersUser = usesContainersUser
    }
}

public struct ContainerSizes: Hashable, Sendable {
    /// Size of the files that the container has written.
    public var writtenBytes: Int64
    /// `writtenBytes` plus the size of the image.
    public var totalBytes: Int64
    /// Size of the container's log, which the other sizes do not include.
    public var logBytes: Int64

    public init(writtenBytes: Int64, totalBytes: Int64, logBytes: Int64 = 0) {
        self.writtenBytes = writtenBytes
        self.totalBytes = totalBytes
        self.logBytes = logBytes
    }
}

/// The parameters of `POST /commit`.
public struct CommitRequest: Sendable {
    /// The image's name, with its tag; empty for none.
    public var reference = ""
    public var comment = ""
    public var author = ""
    /// Whether the container is paused during the commit.
    public var pauses = true
    /// Dockerfile instructions.
    public var changes: [String] = []
    /// Overrides the container's configuration. Omitted fields keep the container's values.
    public var definition: Docker.ContainerConfig?

    package init(
        reference: String = "", comment: String = "", author: String = "", pauses: Bool = true, changes: [String] = [],
        definition: Docker.ContainerConfig? = nil
    ) {
        self.reference = reference
        self.comment = comment
        self.author = author
        self.pauses = pauses
        self.changes = changes
        self.definition = definition
    }
}

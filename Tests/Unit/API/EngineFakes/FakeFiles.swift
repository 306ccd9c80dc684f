import ClusterModel
public import DockerSchema
public import EnginePorts
import NIOCore
public import Primitives

/// The files of one container, `web`. It only records the requests.
public actor FakeFiles: ContainerFilePort {
    public private(set) var written: (path: String, options: UnpackOptions, bytes: [UInt8])?
    public private(set) var commits: [CommitRequest] = []
    public static let archive = Array("an archive".utf8)

    public init() {}

    public func status(of path: String, in container: String) throws -> ContainerFileStatus {
        guard container == "web" else { throw Failure.noSuchContainer(container) }
        guard path != "/missing" else {
            throw Failure(.notFound, "Could not find the file \(path) in container \(container)")
        }
        return ContainerFileStatus(
            name: "link", sizeBytes: 7, mode: 0o120777, modified: Timestamp(nanoseconds: 1_500_000_000),
            linkTarget: "/etc/conf")
    }

    public func read(
        _ path: String, in container: String
    ) throws -> (status: ContainerFileStatus, archive: ArchiveBody) {
        (try status(of: path, in: container), FakeFiles.pieces())
    }

    private static func pieces() -> AsyncThrowingStream<ByteBuffer, any Error> {
        AsyncThrowingStream { continuation in
            continuation.yield(ByteBuffer(bytes: archive))
            continuation.finish()
        }
    }

    public func write(
        _ archive: UploadBody, to path: String, in container: String, _ options: UnpackOptions
    ) async throws {
        _ = try status(of: path, in: container)
        var bytes: [UInt8] = []
        for try await piece in archive { bytes += piece.readableBytesView }
        written = (path, options, bytes)
    }

    public func changedBinds(of container: String) -> [Docker.ChangedBind] { [] }

    public func changes(in container: String) -> [ContainerFileChange] {
        [
            ContainerFileChange(.modified, "/etc"), ContainerFileChange(.added, "/etc/a"),
            ContainerFileChange(.deleted, "/b"),
        ]
    }

    public func export(_ container: String) -> ArchiveBody { FakeFiles.pieces() }
    public func sizes(of container: ContainerDetails) -> ContainerSizes {
        ContainerSizes(writtenBytes: 5, totalBytes: 105, logBytes: 7)
    }

    public func commit(_ container: String, _ request: CommitRequest) -> String {
        commits.append(request)
        return "sha256:" + String(repeating: "e", count: 64)
    }
}

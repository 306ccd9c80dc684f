public import DockerSchema
public import Dockerfile
import NIOCore
public import Primitives

/// Builds images on this node. Every method throws ``Failure`` or a more specific error.
public protocol BuildPort: Sendable {
    /// Receives the build context and parses its Dockerfile. Releasing the returned build removes everything it holds.
    func prepare(_ order: BuildOrder, _ body: UploadBody) async throws -> any ReadyBuild
    /// All files of an image, as an archive.
    ///
    /// - Parameter image: its id.
    func files(of image: String) async throws -> ArchiveBody
    func cacheRecords() async throws -> [BuildCacheRecord]
    /// Removes the cache records that `isWanted` selects.
    ///
    /// - Returns: the ids of the removed records, and the bytes freed.
    func pruneCache(_ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool) async throws -> (
        ids: [String], bytes: Int64
    )
    /// Free space on the cache's disk.
    func diskFreeBytes() async throws -> Int64
}

extension BuildPort {
    /// Removes cached steps and mounts.
    ///
    /// - Parameters:
    ///   - includesShared: also remove steps whose layers are used by images, which frees no space.
    ///   - until: remove only records that were last used before this time.
    ///   - room: how much to keep.
    public func pruneCache(
        includesShared: Bool, until: Timestamp?, room: BuildCacheRetention,
        _ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool
    ) async throws -> (ids: [String], bytes: Int64) {
        var kept: Set<String> = []
        if room != BuildCacheRetention() {
            let records = try await cacheRecords().filter { !$0.isShared }
            kept = room.kept(of: records, diskFree: try await diskFreeBytes())
        }
        return try await pruneCache { [kept] record in
            !kept.contains(record.id) && (includesShared || !record.isShared)
                && (until.map { record.lastUsed < $0 } ?? true) && isWanted(record)
        }
    }
}

/// A prepared build that is ready to run.
public protocol ReadyBuild: Sendable {
    /// - Returns: the image's id, `sha256:…`, and its names as users write them.
    func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String])
    /// The plan derived from the Dockerfile; nil if it is unknown.
    var plan: BuildPlan? { get }
}

extension ReadyBuild {
    public var plan: BuildPlan? { nil }
}

/// The build client's credentials, requested when a step needs them. Methods return nil if the client has none.
public protocol BuildClient: Sendable {
    func secret(_ id: String) async throws -> [UInt8]?
    /// The path of a local socket that forwards to an `ssh-agent`.
    func agent(_ id: String) async throws -> String?
    func account(at registry: String) async throws -> APICredentials?
}

/// A build whose files come from the client's session.
public struct SessionBuild: Sendable {
    /// Chosen by the client.
    public var id: String
    public var session: String
    public var order: BuildOrder
    /// The BuildKit exporter for the result, and its options.
    public var output = "moby"
    public var outputOptions: [String: String] = [:]

    package init(
        id: String, session: String, order: BuildOrder, output: String = "moby", outputOptions: [String: String] = [:]
    ) {
        self.id = id
        self.session = session
        self.order = order
        self.output = output
        self.outputOptions = outputOptions
    }
}

/// A client's build request.
public struct BuildOrder: Sendable {
    public var options: BuildOptions
    /// Resource limits and extra hosts for the containers of the build's commands.
    public var host = Docker.HostConfig()
    /// Registry credentials, keyed by the client's names for the registries.
    public var accounts: [String: APICredentials] = [:]
    /// The location of the context, if it is not in the request body.
    public var remote: String?
    /// The body has a line with a ``Docker/BuildPreface`` before the archive.
    public var hasPreface = false
    /// `stack deploy` builds the image, so the collector may take it once no revision needs it.
    public var isForDeployment = false
    /// The stack for whose deployers the node keeps the log.
    public var stack: String?
    /// The names of the arguments whose values that log must not contain.
    public var hiddenArguments: [String] = []
    /// If set, supplies the credentials instead of `accounts` and the preface.
    public var client: (any BuildClient)?
    /// Set for a deployer.
    public var confinement: BuildConfinement?
    /// Labels for the containers of the build's commands, which the image does not get.
    public var stepLabels: [String: String] = [:]

    public init(options: BuildOptions) { self.options = options }
}

/// A command of the Dockerfile has failed.
public struct BuildCommandFailure: Error, Hashable, Sendable, CustomStringConvertible {
    public var exitCode: Int32
    public var description: String
    public init(exitCode: Int32, description: String) {
        self.exitCode = exitCode
        self.description = description
    }
}

public import Dockerfile
public import ImageStore

/// All inputs of a build, except for the context's files.
public struct BuildRequest: Sendable {
    public var options: BuildOptions
    /// The text and display name of a Dockerfile that is not part of a context.
    public var dockerfile: (text: String, name: String)?
    public var credentials: any BuildCredentials = GivenCredentials()
    /// The named contexts of `--build-context`, which take precedence over images of the same name.
    public var contexts: [String: NamedContext] = [:]
    /// The upload with the named contexts, if the main context has been fetched.
    public var upload: BuildSource?
    /// Removes the Dockerfile and `.dockerignore` from the context if `.dockerignore` lists them. Older Docker clients
    /// always send these two for the builder, and filter all other files themselves.
    public var leavesOutOwnFiles = false
    /// `stack deploy` builds the image, so the collector may take it once no revision needs it.
    public var isForDeployment = false
    public var confinement: BuildConfinement?

    public init(options: BuildOptions) { self.options = options }
}

/// Credentials that steps request from the client when they need them. Each method returns nil if the client has none.
public protocol BuildCredentials: Sendable {
    func secret(_ id: String) async throws -> [UInt8]?
    /// The path of a local socket that leads to an `ssh-agent`.
    func agent(_ id: String) async throws -> String?
    /// - Parameter registry: a host such as `docker.io`.
    func account(at registry: String) async throws -> RegistryCredentials?
}

/// Credentials that were sent with the request.
public struct GivenCredentials: BuildCredentials {
    /// Keyed by id.
    public var secrets: [String: [UInt8]] = [:]
    public var agents: [String: String] = [:]
    /// Keyed by registry.
    public var accounts: [String: RegistryCredentials] = [:]

    public init() {}

    public func secret(_ id: String) -> [UInt8]? { secrets[id] }
    public func agent(_ id: String) -> String? { agents[id] }
    public func account(at registry: String) -> RegistryCredentials? { accounts[registry] }
}

public enum NamedContext: Hashable, Sendable {
    /// A directory within the upload.
    case uploaded(String)
    case image(String)
    /// An image in an OCI layout within the upload. `reference` is its tag or digest, or empty.
    case layout(String, reference: String)
    /// A Git repository, or the URL of an archive.
    case remote(String)
}

/// The error for a RUN command that has failed.
public struct CommandFailed: Error, Hashable, Sendable, CustomStringConvertible {
    public var exitCode: Int32
    /// Includes the position in the Dockerfile, the command and its last output.
    public var description: String
}

/// The result of a build.
public struct BuiltImage: Hashable, Sendable {
    /// The `sha256:…` digest of the configuration.
    public var id: String
    /// In the short form that users write.
    public var names: [String]
    public var warnings: [String]
}

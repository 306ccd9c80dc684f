// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
public import Primitives

/// A recovery kit as its owner keeps it, and as requests carry it.
public struct KitFile: Codable, Hashable, Sendable {
    public var Cluster: String
    public var ID: String
    public var CreatedAt: String
    /// Opens the saved states.
    public var Key: String
    public var Repository: Docker.RepositoryCreate
    public var StateRepository: Docker.RepositoryCreate?
    /// By name, the SFTP repositories with the login that the manager has from its own files. The cluster stores none.
    public var Logins: [String: Docker.RepositoryCreate]?

    public init(_ kit: RecoveryKit, repository: BackupRepository, cluster: ClusterID) {
        (Cluster, ID, CreatedAt, Key) = (cluster.description, kit.id, kit.createdAt.rfc3339, kit.key.description)
        Repository = .init(repository)
        StateRepository = kit.stateRepository.map { .init($0) }
    }

    private var createdAt: Timestamp { Timestamp(rfc3339: CreatedAt) ?? .zero }
    public var repository: BackupRepository { BackupRepository(Repository, addedAt: createdAt) }
    public var stateRepository: BackupRepository { BackupRepository(StateRepository ?? Repository, addedAt: createdAt) }

    /// The names of the repositories for which the file holds the private SSH key of the manager's root.
    public var rootLogins: [String] {
        Set([repository, stateRepository].filter { $0.sshKey.isEmpty && Logins?[$0.name] != nil }.map(\.name)).sorted()
    }

    public func kit() throws(Failure) -> RecoveryKit {
        guard ClusterID(ID) != nil, let key = try? UnlockKey(parsing: Key) else { throw Self.damaged }
        return RecoveryKit(
            id: ID, repository: repository.name, stateRepository: StateRepository == nil ? nil : stateRepository,
            key: key, createdAt: createdAt)
    }
}

/// The text is JSON and its checksum in base64, between two marks. White space, a mail's quotation marks and all text
/// outside the marks are ignored.
extension KitFile {
    /// The starts by which backups know a kit.
    public static let beginnings = ["The recovery kit of the cluster ", "-----BEGIN SWARM KIT "]
    private static let version = "1"
    private static let lineLength = 64
    private static let damaged = Failure(.invalidArgument, "the recovery kit is damaged or cut short: use another copy")

    /// FNV-1a.
    private static func checksum(_ bytes: some Sequence<UInt8>) -> [UInt8] {
        Array(String(bytes.reduce(2_166_136_261 as UInt32) { ($0 ^ UInt32($1)) &* 16_777_619 }).utf8)
    }

    public func text() throws -> String {
        let json = try DockerJSON.encode(self)
        let digits = Array(DockerJSON.base64(json + [UInt8(ascii: "\n")] + Self.checksum(json)))
        let lines = stride(from: 0, to: digits.count, by: Self.lineLength).map {
            String(digits[$0...].prefix(Self.lineLength))
        }
        let key = rootLogins.isEmpty ? "" : ", and holds the private SSH key of the manager's root"
        return """
            The recovery kit of the cluster \(Cluster), for \(repository.name).
            It opens all data and secrets\(key). Keep it safe, and away from the cluster's machines.
            On a new machine, run: \(Remedy.restoreFromKit.line("FILE"))

            -----BEGIN SWARM KIT \(Self.version)-----
            \(lines.joined(separator: "\n"))
            -----END SWARM KIT-----

            """
    }

    public init(text: String) throws(Failure) {
        let plain = String(
            decoding: text.utf8.filter { (33...126).contains($0) && $0 != UInt8(ascii: ">") }, as: UTF8.self)
        let parts = plain.split(separator: "-").drop { !$0.hasPrefix("BEGINSWARMKIT") }.map(String.init)
        guard let first = parts.first else {
            throw Failure(
                .invalidArgument, "this is not a recovery kit: name the file that \(Remedy.createKit) wrote")
        }
        guard parts.count > 2, parts[2] == "ENDSWARMKIT" else { throw Self.damaged }
        guard first == "BEGINSWARMKIT" + Self.version else {
            throw Failure(.invalidArgument, "the recovery kit is of a later version: upgrade swarmctl and swarmd")
        }
        guard let bytes = DockerJSON.bytes(base64: parts[1]), let end = bytes.lastIndex(of: UInt8(ascii: "\n")),
            bytes[(end + 1)...].elementsEqual(Self.checksum(bytes[..<end]))
        else { throw Self.damaged }
        self = try DockerJSON.decode(KitFile.self, from: bytes[..<end])
    }
}

extension BackupRepository {
    public init(_ request: Docker.RepositoryCreate, addedAt: Timestamp) {
        self.init(
            location: request.Location, password: request.Password ?? "", environment: request.Env ?? [:],
            sshKey: request.SSHKey ?? "", knownHosts: request.KnownHosts ?? "", authorities: request.CACert ?? "",
            addedAt: addedAt)
    }
}

extension Docker.RepositoryCreate {
    /// - Parameter repository: validated, so that it lacks credentials only if it uses the machines' role.
    public init(_ repository: BackupRepository) {
        self.init(Location: repository.location)
        (Password, Env) = (repository.password, repository.environment)
        (SSHKey, KnownHosts, CACert) = (repository.sshKey, repository.knownHosts, repository.authorities)
        let sets = StorageBackend(location: Location)?.credentials ?? []
        MachineRole = !sets.isEmpty && !sets.contains { $0.allSatisfy { repository.environment[$0]?.isEmpty == false } }
    }
}

extension Docker {
    /// The request for the content of a kit's file. It changes nothing.
    public struct KitDraft: Codable, Hashable, Sendable {
        public var Repository: RepositoryCreate
        public var StateRepository: RepositoryCreate?
        /// The content of the file, if it exists. Its keys are kept.
        public var Former: KitFile?

        public init(Repository: RepositoryCreate) { self.Repository = Repository }
    }
}

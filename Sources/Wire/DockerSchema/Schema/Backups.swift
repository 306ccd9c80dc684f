// swift-format-ignore-file: AlwaysUseLowerCamelCase

// Repositories and backups of volumes: extensions of Docker's API.
extension Docker {
    /// The request that adds a repository, or replaces its credentials.
    public struct RepositoryCreate: Codable, Hashable, Sendable {
        public var Location: String
        /// If nil, a repository that the cluster knows keeps its password, and a missing one is not created.
        public var Password: String?
        /// The variables of the storage backend.
        public var Env: [String: String]?
        public var SSHKey: String?
        public var KnownHosts: String?
        /// PEM.
        public var CACert: String?
        /// Allows cloud storage without credentials, which each node then requests from its metadata service.
        public var MachineRole: Bool?

        public init(Location: String) { self.Location = Location }
    }

    public struct RepositoryAdded: Codable, Hashable, Sendable {
        public enum Outcome: String, Codable, Hashable, Sendable {
            case opened, created
            /// The location has no repository, and the request has no password for a new one. Nothing was stored.
            case missing
        }

        public var Name: String
        public var Status: Outcome
        public var Hint: String?

        public init(Name: String, Status: Outcome) {
            self.Name = Name
            self.Status = Status
        }
    }

    /// A repository, without its credentials.
    public struct Repository: Codable, Hashable, Sendable {
        public var Name: String
        public var AddedAt: String
        /// The names of the services whose volumes are backed up there.
        public var Services: [String]
        /// When the last check ended.
        public var CheckedAt: String?
        /// Damage, or the reason why the check fails.
        public var Problem: String?
        /// True if the recovery kit backs up volumes and folders there; otherwise nil.
        public var IsOfKit: Bool?

        public init(Name: String, AddedAt: String, Services: [String]) {
            self.Name = Name
            self.AddedAt = AddedAt
            self.Services = Services
        }
    }

    public struct VolumeBackup: Codable, Hashable, Sendable {
        /// restic's snapshot id.
        public var ID: String
        public var Volume: String
        /// The host name of the node that made it.
        public var Node: String
        public var Repository: String
        public var Time: String
        public var Scheduled: Bool
        /// Files may have changed while they were read.
        public var Live: Bool
        /// The size of its files; nil if unknown.
        public var Size: UInt64?
        /// Tells volumes of one name apart; nil for a backup of an earlier version.
        public var Lineage: String?

        public init(
            ID: String, Volume: String, Node: String, Repository: String, Time: String, Scheduled: Bool, Live: Bool
        ) {
            self.ID = ID
            self.Volume = Volume
            self.Node = Node
            self.Repository = Repository
            self.Time = Time
            self.Scheduled = Scheduled
            self.Live = Live
        }
    }

    public struct VolumeBackupList: Codable, Hashable, Sendable {
        /// Oldest first.
        public var Backups: [VolumeBackup]
        /// One for each repository that could not be read.
        public var Warnings: [String]

        public init(Backups: [VolumeBackup], Warnings: [String]) {
            self.Backups = Backups
            self.Warnings = Warnings
        }
    }

    /// The answer to a dry run of a restore.
    public struct RestorePlan: Codable, Hashable, Sendable {
        public var Backup: VolumeBackup
        public var Size: UInt64
        /// The name and the node of the restored volume.
        public var Volume: String
        public var Node: String
        public var Warnings: [String]
        /// The backups of the task's other volumes that show the same moment.
        public var Companions: [VolumeBackup]?

        public init(Backup: VolumeBackup, Size: UInt64, Volume: String, Node: String, Warnings: [String]) {
            self.Backup = Backup
            self.Size = Size
            self.Volume = Volume
            self.Node = Node
            self.Warnings = Warnings
        }
    }

    /// A line of the answer to a backup or a restore. The last one has `Snapshot` or `Error`.
    public struct BackupLine: Codable, Hashable, Sendable {
        public var Status: String?
        public var Current: UInt64?
        public var Total: UInt64?
        public var Snapshot: String?
        public var Repository: String?
        public var Live: Bool?
        /// The new name of the volume that a restore has replaced.
        public var KeptAs: String?
        public var Warning: String?
        /// The other volumes that were backed up at the same moment.
        public var Companions: [String]?
        /// Why the new backup cannot be read back.
        public var Damage: String?
        /// Set in the last line of a check that has found no damage.
        public var Intact: Bool?
        public var Error: String?

        public init() {}
    }
}

/// The kind of storage that a repository's location names.
public enum StorageBackend: String, Hashable, Sendable, CaseIterable {
    case local, sftp, rest, s3, b2, azure, gs, swift

    /// Nil for a relative path or an unknown prefix.
    public init?(location: String) {
        let prefix = location.hasPrefix("/") ? "local" : String(location.prefix { $0 != ":" })
        guard let backend = StorageBackend(rawValue: prefix), location.count > prefix.count + 1 || prefix == "local",
            backend != .local || location.hasPrefix("/") || location.hasPrefix("local:/")
        else { return nil }
        self = backend
    }

    /// The only variables that a repository may pass to restic.
    public var variables: [String] {
        switch self {
        case .local, .sftp: []
        case .rest: ["RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD"]
        case .s3: ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION"]
        case .b2: ["B2_ACCOUNT_ID", "B2_ACCOUNT_KEY"]
        case .azure: ["AZURE_ACCOUNT_NAME", "AZURE_ACCOUNT_KEY", "AZURE_ACCOUNT_SAS", "AZURE_ENDPOINT_SUFFIX"]
        case .gs: ["GOOGLE_PROJECT_ID", "GOOGLE_APPLICATION_CREDENTIALS", "GOOGLE_ACCESS_TOKEN"]
        case .swift:
            ["ST_AUTH", "ST_USER", "ST_KEY"]
                + [
                    "AUTH_URL", "REGION_NAME", "USERNAME", "USER_ID", "PASSWORD", "TENANT_ID", "TENANT_NAME",
                    "USER_DOMAIN_NAME", "USER_DOMAIN_ID", "PROJECT_NAME", "PROJECT_DOMAIN_NAME", "PROJECT_DOMAIN_ID",
                    "TRUST_ID", "APPLICATION_CREDENTIAL_ID", "APPLICATION_CREDENTIAL_NAME",
                    "APPLICATION_CREDENTIAL_SECRET", "STORAGE_URL", "AUTH_TOKEN",
                ].map { "OS_" + $0 }
        }
    }

    /// The alternative sets of variables, without one of which restic asks the machine's metadata service.
    public var credentials: [[String]] {
        switch self {
        case .s3: [["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]]
        case .azure: [["AZURE_ACCOUNT_KEY"], ["AZURE_ACCOUNT_SAS"]]
        case .gs: [["GOOGLE_APPLICATION_CREDENTIALS"], ["GOOGLE_ACCESS_TOKEN"]]
        case .local, .sftp, .rest, .b2, .swift: []
        }
    }
}

public import Primitives

/// A restic repository with the credentials that open it. The API returns them only to administrators.
public struct BackupRepository: Hashable, Sendable {
    /// In restic's notation, such as `s3:host/bucket/path`. A REST server's may contain a password.
    public var location: String
    /// Encrypts the backups.
    public var password: String
    /// The variables of restic's storage backend, such as `AWS_ACCESS_KEY_ID`.
    public var environment: [String: String]
    /// For SFTP: a private key, and the server's lines of a `known_hosts` file. Empty: the node's own files apply.
    public var sshKey: String
    public var knownHosts: String
    /// PEM certificates that the storage's server is verified with; empty: the node's own.
    public var authorities: String
    public var addedAt: Timestamp
    /// Nil before the first check, and in orders to nodes.
    public var check: RepositoryCheck?
    /// Set in a drill: nothing is written to the repository, not even a lock.
    public var isReadOnly = false

    public init(
        location: String, password: String, environment: [String: String] = [:], sshKey: String = "",
        knownHosts: String = "", authorities: String = "", addedAt: Timestamp = .zero
    ) {
        self.location = location
        self.password = password
        self.environment = environment
        self.sshKey = sshKey
        self.knownHosts = knownHosts
        self.authorities = authorities
        self.addedAt = addedAt
    }

    /// The name by which labels and commands refer to the repository.
    public var name: String { BackupRepository.name(of: location) }

    /// The location without a password and without trailing slashes.
    public static func name(of location: String) -> String {
        var name = location
        if let scheme = name.firstRange(of: "://") {
            let authority = name[scheme.upperBound...].prefix { $0 != "/" }
            if let at = authority.lastIndex(of: "@"), let colon = authority[..<at].firstIndex(of: ":") {
                name.removeSubrange(colon..<at)
            }
        }
        while name.count > 1, name.hasSuffix("/") { name.removeLast() }
        return name
    }
}

extension BackupRepository: StructMessage {
    public static let blank = BackupRepository(location: "", password: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "location", &location)
        try coder.field(2, "password", &password)
        try coder.map(3, "environment", &environment)
        try coder.field(4, "ssh_key", &sshKey)
        try coder.field(5, "known_hosts", &knownHosts)
        try coder.field(6, "authorities", &authorities)
        try coder.field(7, "added_at", &addedAt)
        try coder.field(8, "check", &check)
        try coder.field(9, "is_read_only", &isReadOnly)
    }
}

extension Cluster {
    public func repository(at location: String) -> BackupRepository? {
        let name = BackupRepository.name(of: location)
        return repositories.first { $0.name == name }
    }
}

/// The state of a volume's backups, as its node reports it.
public struct BackupStatus: Hashable, Sendable {
    /// The moment that the last successful backup shows.
    public var savedAt: Timestamp?
    /// When the schedule asks for the next backup. It stays in the past until that backup has succeeded.
    public var dueAt: Timestamp?
    /// Why the last attempt failed; empty if it succeeded.
    public var fault: String
    /// As ``TaskStatus/quotedBytes``, for the command before the backup.
    public var quotedBytes: UInt16 = 0
    /// Why the keep rules could not remove old backups; empty if they could.
    public var keepFault: String

    public init(savedAt: Timestamp? = nil, dueAt: Timestamp? = nil, fault: String = "", keepFault: String = "") {
        self.savedAt = savedAt
        self.dueAt = dueAt
        self.fault = fault
        self.keepFault = keepFault
    }

    public var quotingFault: QuotingText {
        get { QuotingText(fault, quotedBytes: quotedBytes) }
        set { (fault, quotedBytes) = (newValue.description, newValue.quotedBytes) }
    }

    public func isOverdue(at now: Timestamp) -> Bool { dueAt.map { $0 + ModelLimits.backupGrace < now } ?? false }
}

extension BackupStatus: StructMessage {
    public static let blank = BackupStatus()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "saved_at", &savedAt)
        try coder.field(2, "due_at", &dueAt)
        try coder.field(3, "fault", &fault)
        try coder.field(4, "keep_fault", &keepFault)
        try coder.field(5, "quoted_bytes", &quotedBytes)
    }
}

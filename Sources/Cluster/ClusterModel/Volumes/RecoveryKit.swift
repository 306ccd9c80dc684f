public import Primitives

/// The cluster's side of a recovery kit: where its state and volumes are backed up, and the key of the state.
public struct RecoveryKit: Hashable, Sendable {
    /// The keep rules of volumes, as in ``BackupPolicy/Label/keep``.
    public static let keep = "10 7d 4w 6m"

    /// Tells the kit's states from others in the same repository.
    public var id: String
    /// The name of the entry in `Cluster.repositories` that takes the volumes.
    public var repository: String
    /// Nil if the state is saved with the volumes. It is not in `Cluster.repositories`, which workers may get.
    public var stateRepository: BackupRepository?
    /// Seals the saved states. No worker gets it, and no rotation changes it.
    public var key: UnlockKey
    public var createdAt: Timestamp
    /// The outcome of saving the state.
    public var status = BackupStatus()
    /// The images and shipped files in the last saved state, and those that no node could give for it.
    public var savedImages: [String] = []
    public var missingImages: [String] = []
    /// A hash of the settings in the last saved state. The leader saves again when they change.
    public var savedSettings: UInt64 = 0

    public init(
        id: String, repository: String, stateRepository: BackupRepository? = nil, key: UnlockKey, createdAt: Timestamp
    ) {
        self.id = id
        self.repository = repository
        self.stateRepository = stateRepository
        self.key = key
        self.createdAt = createdAt
    }
}

extension RecoveryKit: StructMessage {
    public static let blank = RecoveryKit(id: "", repository: "", key: UnlockKey(), createdAt: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "repository", &repository)
        try coder.field(3, "state_repository", &stateRepository)
        var bytes = key.bytes
        try coder.field(4, "key", &bytes)
        guard let read = UnlockKey(bytes: bytes) else {
            throw MessageError("key", "\(bytes.count) bytes instead of \(UnlockKey.byteCount)")
        }
        key = read
        try coder.field(5, "created_at", &createdAt)
        try coder.field(6, "status", &status)
        try coder.list(7, "saved_images", &savedImages)
        try coder.list(8, "missing_images", &missingImages)
        try coder.fixed(9, "saved_settings", &savedSettings)
    }
}

extension UnlockKey {
    fileprivate init() { bytes = [UInt8](repeating: 0, count: UnlockKey.byteCount) }
}

/// The description of a saved state, which is sealed and stored with it.
public struct KitManifest: Hashable, Sendable {
    public var savedAt = Timestamp.zero
    /// The version of the swarmd that saved it.
    public var version = ""
    /// Images and shipped files, as `REPOSITORY[:TAG]@DIGEST`.
    public var images: [String] = []
    /// The images that services use, and that no node could give.
    public var missingImages: [String] = []
    /// The size of the blobs of `images`, which are mostly compressed.
    public var imageBytes: UInt64 = 0
    /// The ``BoundTree/title`` of each bind whose files are in the state, and the reasons why some were not read anew.
    public var boundFiles: [String] = []
    public var fileFaults: [String] = []

    public init() {}
}

extension KitManifest: StructMessage {
    public static let blank = KitManifest()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "saved_at", &savedAt)
        try coder.field(2, "version", &version)
        try coder.list(3, "images", &images)
        try coder.list(4, "missing_images", &missingImages)
        try coder.field(5, "image_bytes", &imageBytes)
        try coder.list(10, "bound_files", &boundFiles)
        try coder.list(11, "file_faults", &fileFaults)
    }
}

extension Cluster {
    /// The repository to which the kit backs up volumes.
    public var kitRepository: BackupRepository? { kit.flatMap { repository(at: $0.repository) } }
    public var stateRepository: BackupRepository? { kit?.stateRepository ?? kitRepository }

    /// The protections that nodes are told.
    public var protections: Protections {
        var protections = spec.protections
        protections.isDrill = isDrill
        return protections
    }

    /// Prepares a restored state with the repositories of the kit's file, whose credentials may be the newer ones.
    public mutating func begin(_ recovery: KitRecovery, from kit: RecoveryKit, repository: BackupRepository) {
        self.kit = kit
        self.recovery = recovery
        repositories = (repositories.filter { $0.name != repository.name } + [repository]).sorted { $0.name < $1.name }
        for index in repositories.indices { repositories[index].isReadOnly = recovery.isDrill }
        self.kit?.stateRepository?.isReadOnly = recovery.isDrill
    }
}

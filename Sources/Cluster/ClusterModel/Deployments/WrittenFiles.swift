public import Primitives

/// The files of a stack as their user wrote them. Only clients interpret them.
///
/// They are stored once for each stack, in a ``Revision`` with the subject ``Revision/Subject/files(_:)``.
public struct WrittenFiles: Hashable, Sendable {
    public struct File: Hashable, Sendable {
        public var path: String
        public var content: [UInt8]

        public init(path: String, content: [UInt8]) { (self.path, self.content) = (path, content) }
    }

    /// Sorted by path.
    public var files: [File] = []
    public var folder = ""
    /// The values of the variables that reach a service.
    public var values: [String: String] = [:]
    /// The client's notes on how the files are read, such as their order and profiles.
    public var settings = ""
    /// Whether a deployer has written any of this.
    public var isUntrusted = false

    public init() {}

    /// The size that counts against ``DeploymentLimits/keptFileBytes``.
    public var byteCount: Int {
        let ofFiles: [Int] = files.map { $0.path.utf8.count + $0.content.count }
        let ofValues: [Int] = values.map { $0.key.utf8.count + $0.value.utf8.count }
        return (ofFiles + ofValues + [folder.utf8.count, settings.utf8.count])
            .reduce(0) { $0 + $1 + DeploymentLimits.lineOverheadBytes }
    }
}

/// The ``WrittenFiles`` of a revision or deployment.
public struct FilesReference: Hashable, Sendable {
    public enum Standing: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case current
        /// They are this revision's, and the stack has since been deployed without files.
        case superseded
        /// They are an earlier revision's, because this one was deployed without files.
        case outdated
    }

    public var id: RevisionID
    /// The name of the user who deployed them.
    public var author = ""
    public var standing = Standing.current
    /// The sorted names of the kept values whose stored variable has been set or removed since.
    public var replacedValues: [String] = []
    /// The exceptions that the stack's policy must have before a deployer gets the files; nil if none would do.
    public var needs: StackPolicy?

    public init(id: RevisionID) { self.id = id }
}

extension WrittenFiles: StructMessage {
    public static let blank = WrittenFiles()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "files", &files)
        try coder.field(2, "folder", &folder)
        try coder.map(3, "values", &values)
        try coder.field(4, "settings", &settings)
        try coder.field(5, "is_untrusted", &isUntrusted)
    }
}

extension WrittenFiles.File: StructMessage {
    public static let blank = WrittenFiles.File(path: "", content: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "path", &path)
        try coder.field(2, "content", &content)
    }
}

extension FilesReference: StructMessage {
    public static let blank = FilesReference(id: RevisionID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "author", &author)
        try coder.field(3, "standing", &standing)
        try coder.list(4, "replaced_values", &replacedValues)
        try coder.field(5, "needs", &needs)
    }
}

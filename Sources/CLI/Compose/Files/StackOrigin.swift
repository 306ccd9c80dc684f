import Primitives

/// The facts about a stack's earlier deployments by which the next one is repeated and reviewed. They are stored with
/// the kept files, and contain names, paths and digests, but no value.
public struct StackOrigin: Codable, Hashable, Sendable {
    /// A setting that an editor has changed. The digests are nil where the files lack the setting.
    public struct Edit: Codable, Hashable, Sendable {
        /// See ``WrittenSetting/path``.
        public var path: String
        /// Whether the digests are of ``WrittenSetting/text``, and not of the written one.
        public var isOfText: Bool
        public var before: String?
        public var after: String?

        public init(path: String, isOfText: Bool) {
            self.path = path
            self.isOfText = isOfText
        }
    }

    /// The last deployment from each folder, the newest first.
    public var folders: [FolderDeployment] = []
    /// The variables and env files that the last deployment had, in the form that a deployed commit has for them.
    public var inputs: [String]?
    /// The edits that no folder has brought since, by a digest of their setting's key.
    public var edits: [String: Edit] = [:]

    public init() {}
}

/// The options with which `stack deploy` has read a folder. All paths are absolute.
public struct FolderDeployment: Codable, Hashable, Sendable {
    /// The first file's folder, without symbolic links.
    public var folder: String
    public var workingFolder: String
    /// The host name of the client's machine.
    public var client: String
    public var files: [String]
    /// Whether the command has named the files, and the stack.
    public var namesFiles: Bool = false
    public var namesStack: Bool = false
    /// The shell's `COMPOSE_FILE`; empty if it was not set, and nil after 0.9.0.
    public var listedFiles: String?
    public var envFiles: [String] = []
    public var profiles: [String] = []
    public var edition: String?
    public var shipsFiles: Bool = false
    /// Whether a deployer may have written this for another user. Its paths must not choose that user's files.
    public var isForeign: Bool = false

    public init(folder: String, workingFolder: String, client: String, files: [String]) {
        self.folder = folder
        self.workingFolder = workingFolder
        self.client = client
        self.files = files
    }
}

extension StackOrigin {
    /// The facts that the kept files of 0.9.0 contain.
    public init(of project: KeptProject) {
        let notes: KeptProject.Notes = project.notes
        guard let folder = notes.namingFolder, !notes.isFromBrowser else { return }
        var last = FolderDeployment(folder: folder, workingFolder: folder, client: "", files: notes.composeFiles)
        last.namesFiles =
            last.files.count > 1 || !ProjectFiles.usualNames.contains(String(last.files.first?.pathNames.last ?? ""))
        last.profiles = notes.profiles
        last.edition = notes.edition
        last.shipsFiles = notes.shipsFiles
        folders = [last]
    }
}

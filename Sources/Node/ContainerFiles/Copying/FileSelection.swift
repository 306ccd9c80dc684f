public import Dockerfile

/// Specifies files to copy from a tree.
public struct FileChoice: Hashable, Sendable {
    /// Relative to the tree's root; may contain wildcards.
    public var path: String
    /// Preserve parent directories, except for those before `/./`.
    public var keepsParents: Bool
    public var excludes: IgnoreRules

    public init(path: String, keepsParents: Bool = false, excludes: IgnoreRules = IgnoreRules()) {
        self.path = path
        self.keepsParents = keepsParents
        self.excludes = excludes
    }

    /// A path without wildcard expansion, such as `/pages/[id]`.
    public init(literal path: String, excludes: IgnoreRules = IgnoreRules()) {
        self.init(path: path.map { "\\*?[".contains($0) ? "\\\($0)" : String($0) }.joined(), excludes: excludes)
    }
}

/// Files selected from a tree, with their destination names. Their content is not read until the copy.
public struct FileSelection: Sendable {
    struct File: Sendable {
        enum Kind: Sendable {
            case file
            case folder
            case link([UInt8])
            case pipe
            case device(isBlock: Bool, major: UInt32, minor: UInt32)
        }

        /// The absolute path in the tree, as raw bytes.
        var path: [UInt8]
        /// The path relative to the destination.
        var name: [UInt8]
        var kind: Kind
        /// Permissions.
        var mode: UInt32
        var user: UInt32
        var group: UInt32
        var sizeBytes: Int64
        var modifiedSeconds: Int
        /// Set if the file has several hard links.
        var inode: Inode?
        /// Whether the file was requested directly, not through a parent directory.
        var isAskedFor = false
    }

    let view: TreeView
    private(set) var files: [File] = []
    /// The directory whose content was selected. A newly created destination takes its owner and mode.
    private(set) var root: File?
    /// Whether the destination must be a directory. Otherwise the selection is a single file, which may be renamed.
    private(set) var needsFolder = false

    init(_ view: TreeView) { self.view = view }

    public var isEmpty: Bool { files.isEmpty && root == nil }

    /// The paths of directly requested regular files; archives among them may be extracted.
    public var askedForFiles: [String] {
        files.compactMap { file in
            if case .file = file.kind, file.isAskedFor { String(decoding: file.path, as: UTF8.self) } else { nil }
        }
    }

    /// The paths of all regular files.
    public var filePaths: [String] {
        files.compactMap { file in
            if case .file = file.kind { String(decoding: file.path, as: UTF8.self) } else { nil }
        }
    }

    mutating func add(_ file: File) { files.append(file) }
    mutating func insert(_ file: File, at place: Int) { files.insert(file, at: place) }

    mutating func take(root: File) {
        self.root = root
        needsFolder = true
    }

    mutating func goIntoFolder() { needsFolder = true }

    /// A copy without these files, for archives that were extracted instead.
    public func without(_ paths: Set<String>) -> FileSelection {
        var rest = self
        rest.files.removeAll { paths.contains(String(decoding: $0.path, as: UTF8.self)) }
        return rest
    }
}

public import Primitives

/// An instruction after variable expansion.
public struct Step: Hashable, Sendable {
    public enum Work: Hashable, Sendable {
        case run(RunStep)
        case copy(CopyStep)
        /// Ensures that a directory exists. `owner` applies if it has to be created.
        case makeFolder(String, owner: String)
    }

    /// Nil if the step changes no files.
    public var work: Work?
    /// Changes to the image configuration.
    public var changes: [ImageChange] = []
    /// The text for the image history.
    public var history: String
    public var instruction: Instruction

    /// `RUN make all`, in one line.
    public var title: String { instruction.text }
}

/// A change to the image configuration.
public enum ImageChange: Hashable, Sendable {
    case environment(name: String, value: String)
    case label(name: String, value: String)
    case user(String)
    case workingDirectory(String)
    /// Nil clears the command.
    case command([String]?)
    case entrypoint([String])
    case shell([String])
    /// `80/tcp`
    case expose([String])
    case volumes([String])
    case stopSignal(String)
    case healthcheck(ImageHealthcheck)
    case onBuild(String)
    case author(String)
}

public struct RunStep: Hashable, Sendable {
    public var arguments: [String]
    /// `NAME=value`
    public var environment: [String]
    /// Variables that the command gets, but that do not affect the cache key.
    public var proxies: [String]
    public var user: String
    public var workingDirectory: String
    public var mounts: [RunMount]
    public var network: RunInstruction.Network
    /// `BUILDKIT_SANDBOX_HOSTNAME`; nil means the container's default hostname.
    public var hostname: String?
    /// A heredoc script with a shebang line, provided at ``scriptPath``.
    public var script: String?
    public var isInsecure = false

    public static let scriptPath = "/dev/pipes/EOF"
}

public struct CopyStep: Hashable, Sendable {
    public enum Source: Hashable, Sendable {
        /// A path in the source, which may contain wildcards.
        case path(String)
        case url(String)
        case git(String)
        /// A file given inline as a heredoc.
        case text(name: String, content: String)
    }

    public var isAdd: Bool
    public var sources: [Source]
    /// A stage, an image or a named context; nil means the main context.
    public var from: String?
    /// An absolute path.
    public var destination: String
    /// The destination is a directory, regardless of what exists at that path.
    public var endsInFolder: Bool
    /// `user:group`. Nil keeps the files' owners, except that files from the context belong to root.
    public var owner: String?
    public var mode: ModeChange?
    public var keepsParents: Bool
    public var excludes: [String]
    public var keepsGitFolder: Bool
    /// The `sha256:…` digest of a URL's content, or the commit of a Git repository.
    public var checksum: String?
    /// Whether archives are unpacked: one flag for URLs, one for files from the context.
    public var unpacksDownloads: Bool
    public var unpacksFiles: Bool
}

public import Primitives

/// A parsed instruction, before variable expansion.
public struct Instruction: Hashable, Sendable {
    public enum Action: Hashable, Sendable {
        case from(FromInstruction)
        case arguments([ArgumentDefinition])
        case environment([NamedValue])
        case labels([NamedValue])
        case run(RunInstruction)
        case copy(CopyInstruction)
        case command(CommandLine)
        case entrypoint(CommandLine)
        case shell([String])
        case expose([Word])
        case volumes([Word])
        case user(Word)
        case workingDirectory(Word)
        case stopSignal(Word)
        case healthcheck(ImageHealthcheck)
        /// The text of the trigger instruction, which runs in builds based on this image.
        case onBuild(String)
        case maintainer(String)
    }

    public var action: Action
    public var place: SourcePlace
    public var lastLine: Int
    /// The whole instruction on one line: `RUN make all`.
    public var text: String
}

/// `NAME=value`
public struct NamedValue: Hashable, Sendable {
    public var name: Word
    public var value: Word
}

/// `ARG NAME` or `ARG NAME=default`
public struct ArgumentDefinition: Hashable, Sendable {
    public var name: String
    public var initial: Word?
    public var place: SourcePlace
}

/// A command in exec form (a program with arguments) or in shell form.
public enum CommandLine: Hashable, Sendable {
    case words([String])
    case shell(String)
}

public struct FromInstruction: Hashable, Sendable {
    /// An image, an earlier stage or `scratch`.
    public var base: Word
    /// In lower case.
    public var stage: String?
    public var platform: Word?
}

public struct RunInstruction: Hashable, Sendable {
    public enum Network: String, Hashable, Sendable, CaseIterable {
        case standard = "default"
        case none
        case host
    }

    public var command: CommandLine
    public var heredocs: [Heredoc] = []
    public var mounts: [MountOption] = []
    /// Nil means the build's network.
    public var network: Network?
    /// `--security=insecure`
    public var isInsecure = false
}

/// COPY or ADD.
public struct CopyInstruction: Hashable, Sendable {
    public var isAdd: Bool
    public var sources: [Word] = []
    public var heredocs: [Heredoc] = []
    public var destination: Word
    /// A stage, an image or a named context; nil means the main context.
    public var from: Word?
    public var owner: Word?
    public var mode: Word?
    /// `--link`: the copied files do not depend on the layers below.
    public var isLinked = false
    public var keepsParents = false
    public var excludes: [Word] = []
    public var keepsGitFolder = false
    public var checksum: Word?
    /// Nil means that archives from the context are unpacked, and archives from URLs are not.
    public var unpacks: Bool?
}

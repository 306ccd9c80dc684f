/// Errors of ``ComposeLoader/readFile``.
public enum UnreadableFile: Error, Hashable, Sendable, CustomStringConvertible {
    case isMissing
    case isFolder
    case other(String)

    public var description: String {
        switch self {
        case .isMissing: "no such file"
        case .isFolder: "it is a folder"
        case .other(let reason): reason
        }
    }
}

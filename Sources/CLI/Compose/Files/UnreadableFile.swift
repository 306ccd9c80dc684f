/// Errors of ``ComposeLoader/readFile``.
public enum UnreadableFile: Error, Hashable, Sendable, CustomStringConvertible {
    case isMissing
    case isFolder
    case isLarger(thanBytes: Int)
    case other(String)

    public var description: String {
        switch self {
        case .isMissing: "no such file"
        case .isFolder: "it is a folder"
        case .isLarger(let limit): "it has more than the limit of \(limit) bytes"
        case .other(let reason): reason
        }
    }
}

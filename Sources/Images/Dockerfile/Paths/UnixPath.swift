import Primitives

/// Lexical path operations, without file system access.
public enum UnixPath {
    /// Resolves a path relative to a directory. `.` and `..` are eliminated, and the root has no parent.
    public static func joined(_ folder: String, _ path: String) -> String {
        "/" + (path.hasPrefix("/") ? path : folder + "/" + path).pathNames.joined(separator: "/")
    }

    /// The last component; empty for the root.
    public static func name(of path: String) -> String { path.split(separator: "/").last.map(String.init) ?? "" }

    public static func parent(of path: String) -> String {
        "/" + path.split(separator: "/").dropLast().joined(separator: "/")
    }
}

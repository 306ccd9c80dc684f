package enum PathText {
    private static func parts(_ path: String) -> [Substring] { path.split(separator: "/").filter { $0 != "." } }

    /// The parent directory: `/a` for `/a/b/`, and `.` for a bare name.
    package static func parent(_ path: String) -> String {
        let parent = parts(path).dropLast().joined(separator: "/")
        return path.hasPrefix("/") ? "/" + parent : parent.isEmpty ? "." : parent
    }

    /// The last path component.
    package static func name(_ path: String) -> String { parts(path).last.map(String.init) ?? "" }
}

import Primitives

/// The directory of the first compose file.
struct ProjectFolder {
    /// Absolute.
    var path: String
    /// The directory part of the path as the user wrote it: `stack/`, or empty.
    var prefix: String

    init(path: String, file: String) {
        self.path = path
        prefix = String(file[..<(file.lastIndex(of: "/").map { file.index(after: $0) } ?? file.startIndex)])
    }

    /// Formats an absolute path for messages. Paths below this directory are shown with ``prefix``.
    func shown(_ path: String) -> String {
        let start = self.path.hasSuffix("/") ? self.path : self.path + "/"
        return path.hasPrefix(start) ? prefix + path.dropFirst(start.count) : path
    }

    static func parent(of path: String) -> String {
        let parent = path[..<(path.lastIndex(of: "/") ?? path.startIndex)]
        return parent.isEmpty ? "/" : String(parent)
    }

    /// Returns the absolute path without `.`, `..` and repeated slashes.
    static func absolute(_ path: String, in folder: String) -> String {
        "/" + (path.hasPrefix("/") ? path : folder + "/" + path).pathNames.joined(separator: "/")
    }
}

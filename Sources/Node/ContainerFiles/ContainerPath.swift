import Glibc
import LinuxSystem
import Primitives

/// A user-supplied path in a container, interpreted as by Docker: it is relative to the root, `..` is resolved
/// lexically, and a trailing `/` or `/.` is significant.
struct ContainerPath: Hashable, Sendable {
    enum Ending: Hashable, Sendable {
        /// Refers to a symlink itself, not its target.
        case name
        /// Refers to a directory, following a symlink.
        case slash
        /// Refers to the directory's content: an archive of it omits the directory's name.
        case dot
    }

    let names: [String]
    let ending: Ending

    init(_ text: String) {
        names = text.pathNames.map(String.init)
        let last = text.split(separator: "/", omittingEmptySubsequences: false).last ?? ""
        ending = last == "." ? .dot : last.isEmpty && !names.isEmpty ? .slash : .name
    }

    /// The absolute path without the trailing `/` or `/.`.
    var text: String { "/" + names.joined(separator: "/") }

    /// The base name as Docker reports it, and the prefix of the names in an archive.
    var base: String { ending == .dot ? "." : names.last ?? "/" }

    /// Whether a final symlink is followed.
    var meansFolder: Bool { ending != .name || names.isEmpty }
}

extension TreeView {
    /// Opens the path with `O_PATH`.
    func find(_ path: ContainerPath) throws(Errno) -> OwnedDescriptor {
        try root.open(path.text, File.pathOnly | (path.meansFolder ? O_DIRECTORY : O_NOFOLLOW))
    }

    /// Resolves all symlinks in a path; components that do not exist are kept.
    func resolve(_ path: ContainerPath) throws(Errno) -> String {
        var pending = path.names[...]
        var names: [String] = []
        var linksLeft = ContainerFileLimits.linksInPath
        while let name = pending.popFirst() {
            if name == "." { continue }
            if name == ".." {
                _ = names.popLast()
                continue
            }
            guard let target = link(name, in: names) else {
                names.append(name)
                continue
            }
            guard linksLeft > 0 else { throw .tooManyLinks }
            linksLeft -= 1
            if target.hasPrefix("/") { names = [] }
            pending = target.split(separator: "/").map(String.init) + pending
        }
        return "/" + names.joined(separator: "/")
    }

    private func link(_ name: String, in folder: [String]) -> String? {
        guard let parent = try? root.open("/" + folder.joined(separator: "/"), File.pathOnly | O_DIRECTORY) else {
            return nil
        }
        return (try? parent.link(nullTerminated(name.utf8))).map { String(decoding: $0, as: UTF8.self) }
    }
}

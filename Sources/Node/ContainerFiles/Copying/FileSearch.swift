import CArchive
import CLinux
import Dockerfile
import Glibc
import LinuxSystem
import Primitives

/// Finds the files to copy. Symlinks in a requested path are followed within the tree; symlinks below it are copied as
/// links.
struct FileSearch {
    private let view: TreeView
    private var found: FileSelection

    static func find(_ choices: [FileChoice], in view: TreeView) throws -> FileSelection {
        var search = FileSearch(view: view, found: FileSelection(view))
        for choice in choices { try search.add(choice) }
        if choices.count > 1 { search.found.goIntoFolder() }
        return search.found
    }

    private mutating func add(_ choice: FileChoice) throws {
        if choice.keepsParents { return try addWithParents(choice) }
        let (paths, isPattern) = try paths(matching: choice.path)
        guard !paths.isEmpty || isPattern else {
            throw Failure(.invalidArgument, "\"\(UnixPath.joined("/", choice.path))\": not found")
        }
        for path in paths {
            let (place, file) = try open(path)
            if case .folder = file.kind {
                found.take(root: file)
                let everything = Walk(pattern: nil, excludes: choice.excludes, start: path)
                try add(place, file, "", everything, depth: 0)
            } else {
                var file = file
                file.name = path.last ?? []
                file.isAskedFor = true
                let name = String(decoding: file.name, as: UTF8.self)
                let whole = path.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "/")
                if !choice.excludes.excludes(name), !choice.excludes.excludes(whole) { try add(file) }
            }
        }
        if paths.count > 1 { found.goIntoFolder() }
    }

    /// Adds files with their parent directories, for paths such as `assets/./**/*.png`.
    private mutating func addWithParents(_ choice: FileChoice) throws {
        found.goIntoFolder()
        let pivot = choice.path.firstRange(of: "/./")
        let base = pivot.map { String(choice.path[..<$0.lowerBound]) } ?? "/"
        let rest = pivot.map { String(choice.path[$0.upperBound...]) } ?? choice.path
        let text = String(UnixPath.joined("/", rest).dropFirst())
        let (starts, _) = try paths(matching: base)
        let before = found.files.count
        for start in starts {
            let (place, file) = try open(start)
            guard case .folder = file.kind else { continue }
            guard let pattern = PathPattern(text.isEmpty ? "**" : text) else {
                throw Failure(
                    .invalidArgument, "\"\(choice.path)\" is not a pattern: it has an unclosed bracket or ends with \\")
            }
            let walk = Walk(pattern: pattern, excludes: choice.excludes, start: start)
            try add(place, file, "", walk, depth: 0)
        }
        guard found.files.count > before || text.contains(where: { "*?[".contains($0) }) else {
            throw Failure(.invalidArgument, "\"\(UnixPath.joined("/", choice.path))\": not found")
        }
    }

    // MARK: Patterns

    /// - Returns: the components of each matching path, and whether the path contains wildcards.
    private func paths(matching text: String) throws -> (paths: [[[UInt8]]], isPattern: Bool) {
        var paths: [[[UInt8]]] = [[]]
        var isPattern = false
        for part in UnixPath.joined("/", text).split(separator: "/") {
            guard let pattern = PathPattern(String(part), crossesFolders: false) else {
                throw Failure(
                    .invalidArgument, "\"\(text)\" is not a pattern: it has an unclosed bracket or ends with \\")
            }
            if pattern.isPlain {
                paths = paths.map { $0 + [Array(pattern.plainText.utf8)] }
                continue
            }
            isPattern = true
            var next: [[[UInt8]]] = []
            for path in paths {
                guard let folder = try? view.root.open(FileSearch.text(path), O_RDONLY | O_DIRECTORY) else { continue }
                next += try folder.names().filter { pattern.matches(String(decoding: $0, as: UTF8.self)) }.map {
                    path + [$0]
                }
            }
            paths = next
        }
        return (paths.filter(exists), isPattern)
    }

    /// A dangling symlink counts as existing: otherwise files would be omitted silently.
    private func exists(_ names: [[UInt8]]) -> Bool {
        do {
            _ = try view.root.open(FileSearch.text(names), File.pathOnly | O_NOFOLLOW)
            return true
        } catch { return false }
    }

    private static func text(_ names: [[UInt8]]) -> [CChar] {
        nullTerminated([UInt8(ascii: "/")] + names.joined(separator: [UInt8(ascii: "/")]))
    }

    /// Opens a directory for reading, and anything else with `O_PATH`.
    private func open(_ names: [[UInt8]]) throws -> (SharedDescriptor, FileSelection.File) {
        let path = FileSearch.text(names)
        let place: SharedDescriptor
        do throws(Errno) {
            place = SharedDescriptor(try view.root.open(path, File.pathOnly))
        } catch {
            guard error == .noSuchFile else { throw error }
            let name = String(decoding: path.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
            throw Failure(.invalidArgument, "\"\(name)\": not found: it is a link to what is not there")
        }
        let status = try place.descriptor.status()
        let file = FileSelection.File(path: path.dropLast().map { UInt8(bitPattern: $0) }, name: [], status, link: [])
        guard case .folder = file.kind else { return (place, file) }
        return (SharedDescriptor(try view.root.open(path, O_RDONLY | O_DIRECTORY)), file)
    }

    // MARK: Directories

    private struct Walk {
        /// Nil matches everything.
        var pattern: PathPattern?
        var excludes: IgnoreRules
        /// The path components of the directory where the walk starts.
        var start: [[UInt8]]

        func leavesOut(_ path: String) -> Bool {
            if excludes.isEmpty { return false }
            let before = start.map { String(decoding: $0, as: UTF8.self) + "/" }.joined()
            return excludes.excludes(path) || !before.isEmpty && excludes.excludes(before + path)
        }
    }

    /// - Parameter path: the directory's path relative to the start of the walk; empty for the start itself.
    private mutating func add(
        _ folder: SharedDescriptor, _ parent: FileSelection.File, _ path: String, _ walk: Walk, depth: Int
    ) throws {
        guard depth < ContainerFileLimits.depthFolders else { throw Errno.nameTooLong }
        for name in try folder.descriptor.names() {
            let terminated = nullTerminated(name)
            guard let status = try folder.descriptor.status(of: terminated) else { continue }
            let text = (path.isEmpty ? "" : path + "/") + String(decoding: name, as: UTF8.self)
            let isFolder = status.st_mode & S_IFMT == S_IFDIR
            let isExcluded = walk.leavesOut(text)
            if isExcluded, !isFolder || !walk.excludes.mayKeep(below: text) { continue }
            let slash = [UInt8(ascii: "/")]
            let isLink = status.st_mode & S_IFMT == S_IFLNK
            let file = FileSelection.File(
                path: (parent.path == slash ? [] : parent.path) + slash + name,
                name: parent.name.isEmpty ? name : parent.name + slash + name, status,
                link: isLink ? try folder.descriptor.link(terminated) : [])
            let isWanted = walk.pattern.map { $0.matchesOrIsAbove(text) } ?? true
            let isTaken = !isExcluded && isWanted && status.st_mode & S_IFMT != S_IFSOCK
            if isTaken { try add(file) }
            guard isFolder else { continue }
            let place = found.files.count
            let inner = SharedDescriptor(try folder.descriptor.open(terminated, O_RDONLY | O_DIRECTORY))
            try add(inner, file, text, walk, depth: depth + 1)
            // Include the parent directories of selected files.
            if !isTaken, found.files.count > place { found.insert(file, at: place) }
        }
    }

    private mutating func add(_ file: FileSelection.File) throws(Failure) {
        found.add(file)
        guard found.files.count <= ContainerFileLimits.copiedFiles else {
            throw Failure(.resourceExhausted, "more than \(ContainerFileLimits.copiedFiles) files would be copied")
        }
    }
}

extension FileSelection.File {
    init(path: [UInt8], name: [UInt8], _ status: stat, link: [UInt8]) {
        self.path = path
        self.name = name
        kind =
            switch status.st_mode & S_IFMT {
            case S_IFDIR: .folder
            case S_IFLNK: .link(link)
            case S_IFIFO: .pipe
            case S_IFCHR, S_IFBLK:
                .device(
                    isBlock: status.st_mode & S_IFMT == S_IFBLK, major: clinux_major(UInt64(status.st_rdev)),
                    minor: clinux_minor(UInt64(status.st_rdev)))
            default: .file
            }
        mode = status.st_mode & 0o7777
        user = status.st_uid
        group = status.st_gid
        sizeBytes = Int64(status.st_size)
        modifiedSeconds = status.st_mtim.tv_sec
        inode = status.st_nlink > 1 ? Inode(status) : nil
    }
}

import SwarmClient

/// The entries of a commit, as `git ls-tree -r -t -l -z` lists them. Pure.
struct CommitTree: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        /// Octal, as git prints it.
        var mode: String
        var object: String
        var sizeBytes: Int
        var path: String

        var isFolder: Bool { mode == "040000" }
        var isSubmodule: Bool { mode == "160000" }
    }

    var entries: [Entry] = []

    static let tooMany = CommandFailure(
        "the commit has more than the limit of \(CommitLimits.entries) files and folders, or their paths are too long: "
            + "remove generated files, such as node_modules, from the repository")

    /// - Throws: ``CommandFailure`` for a commit that is not checked out: past a limit, or with submodules.
    init(listing: [UInt8]) throws {
        var totalBytes = 0
        for line in listing.split(separator: 0) {
            guard entries.count < CommitLimits.entries else { throw CommitTree.tooMany }
            let tab = line.firstIndex(of: UInt8(ascii: "\t")) ?? line.endIndex
            let words = line[..<tab].split(separator: UInt8(ascii: " ")).map { String(decoding: $0, as: UTF8.self) }
            guard tab < line.endIndex, words.count == 4, let size = words[3] == "-" ? 0 : Int(words[3]), size >= 0
            else { throw CommandFailure("the commit is incomplete: git cannot list all of its files") }
            let path = String(decoding: line[(tab + 1)...], as: UTF8.self)
            guard size <= CommitLimits.checkoutBytes - totalBytes else {
                throw CommandFailure(
                    "the commit's files have more than the limit of \(CommitLimits.checkoutBytes >> 20) MiB: "
                        + "keep large files in images or volumes")
            }
            totalBytes += size
            entries.append(Entry(mode: words[0], object: words[2], sizeBytes: size, path: path))
        }
        let submodules = entries.filter(\.isSubmodule).prefix(CommitLimits.shownPaths).map(\.path)
        guard submodules.isEmpty else {
            throw CommandFailure(
                "the commit has submodules, which are not fetched: \(submodules.joined(separator: ", ")). Commit their "
                    + "files to this repository, as `git subtree add` does, or clone them with RUN in a Dockerfile")
        }
    }

    func has(_ path: String) -> Bool { entries.contains { $0.path == path && !$0.isFolder } }

    /// The entries in a folder, with paths relative to it.
    ///
    /// - Parameter folder: relative to the root; empty for the root.
    func entries(below folder: String) -> [Entry] {
        if folder.isEmpty { return entries }
        let prefix = (folder + "/").utf8
        return entries.filter { $0.path.utf8.starts(with: prefix) }.map { entry in
            var entry = entry
            entry.path = String(decoding: entry.path.utf8.dropFirst(prefix.count), as: UTF8.self)
            return entry
        }
    }
}

/// A commit as people know it.
struct CommitFacts: Hashable, Sendable {
    var id: String
    var author: String
    var subject: String

    var shortID: String { CommitFacts.short(id) }

    static func short(_ id: String) -> String { String(id.prefix(7)) }

    /// Whether the text is a full object name, by SHA-1 or SHA-256.
    static func isID(_ text: some StringProtocol) -> Bool {
        [40, 64].contains(text.utf8.count) && text.utf8.allSatisfy { "0123456789abcdef".utf8.contains($0) }
    }
}

package import Compose
import FoundationEssentials
import Glibc
import SwarmClient

/// The files of a commit. Every path that a commit names passes ``resolve(_:)`` before it is read.
///
/// Nothing else writes to a checkout, so a path cannot change between its check and its use.
package struct Checkout: Sendable {
    /// The kernel's limit of links in one path.
    private static let links = 40
    private static let outside = UnreadableFile.other("it leads out of the repository")

    /// Absolute, and without links.
    package let root: String

    package init(_ folder: String) throws {
        guard let real = realpath(folder, nil) else { throw LocalArchive.failure("read", folder) }
        defer { free(real) }
        root = String(cString: real)
    }

    /// Follows the links of a path itself, so that not even an error tells what exists outside.
    ///
    /// - Parameter path: absolute, or relative to the root.
    /// - Returns: the absolute path of an existing file or folder, without links.
    package func resolve(_ path: String) throws(UnreadableFile) -> String {
        var pending = path.pathParts[...]
        if path.utf8.first == UInt8(ascii: "/") {
            let start = root.pathParts
            guard pending.starts(with: start) else { throw Self.outside }
            pending = pending.dropFirst(start.count)
        }
        guard !path.utf8.contains(0) else { throw .isMissing }
        var names: [Substring] = []
        var linksLeft = Self.links
        func joined(_ names: [Substring]) -> String { ([root[...]] + names).joined(separator: "/") }
        while let name = pending.popFirst() {
            if name == "." { continue }
            if name == ".." {
                guard names.popLast() != nil else { throw Self.outside }
                continue
            }
            guard name != ".git" else { throw .other(".git is no part of a commit") }
            let place = joined(names + [name])
            var status = stat()
            guard lstat(place, &status) == 0 else {
                throw errno == ENOENT || errno == ENOTDIR ? .isMissing : .other(String(cString: strerror(errno)))
            }
            guard status.st_mode & S_IFMT == S_IFLNK else {
                names.append(name)
                continue
            }
            linksLeft -= 1
            guard linksLeft >= 0 else { throw .other("it leads through more than \(Self.links) links") }
            guard let target = try? FileManager.default.destinationOfSymbolicLink(atPath: place),
                target.utf8.first != UInt8(ascii: "/")
            else { throw Self.outside }
            pending = (target.pathParts + pending)[...]
        }
        return joined(names)
    }

    package func bytes(_ path: String, limit: Int) throws(UnreadableFile) -> [UInt8] {
        try InputFile.bytes(try resolve(path), limit: limit)
    }

    /// The path relative to the root, for messages.
    package func shown(_ path: String) -> String {
        path == root ? "." : path.hasPrefix(root + "/") ? String(path.dropFirst(root.count + 1)) : path
    }
}

extension Checkout? {
    /// Reads a file of the checkout, or any file if there is no checkout.
    package func bytes(_ path: String, limit: Int) throws(UnreadableFile) -> [UInt8] {
        try InputFile.bytes(try resolve(path), limit: limit)
    }

    package func resolve(_ path: String) throws(UnreadableFile) -> String {
        guard let checkout = self else { return path }
        return try checkout.resolve(path)
    }
}

extension String {
    /// Splits at the bytes that the kernel splits at: as a character, a slash merges with a combining mark after it.
    fileprivate var pathParts: [Substring] { utf8.split(separator: UInt8(ascii: "/")).map { Substring($0) } }
}

import Dockerfile
import SwarmClient

/// The files that a container has written outside of its mounts, which end with it. Pure.
package struct OwnFiles: Hashable, Sendable {
    /// The size above which a take-over stops, and `stack stop` asks.
    package static let lossBytes: Int64 = 10_000_000
    /// The size above which the files are named. Most entrypoints write a few small ones.
    package static let noticeBytes: Int64 = 1_000_000
    /// A folder is named if it has at least one of this many equal parts of the bytes.
    private static let shares: Int64 = 10
    private static let transientFolders: [String] = ["/tmp", "/run", "/var/cache", "/var/log"]

    /// The sizes of the files directly in each folder.
    private var bytesByFolder: [String: Int64] = [:]

    package init() {}

    /// Whether a file at this path counts, in a container with these mount targets.
    package static func counts(_ path: String, besides targets: [String]) -> Bool {
        !(transientFolders + targets).contains { path == $0 || path.hasPrefix($0 + "/") }
    }

    package mutating func add(_ path: String, bytes: Int64) {
        if bytes > 0 { bytesByFolder[UnixPath.parent(of: path), default: 0] += bytes }
    }

    package var bytes: Int64 { bytesByFolder.values.reduce(0, +) }

    /// The deepest folders that each have a share of the bytes, largest first. Smaller ones count for their parent.
    package var folders: [String] {
        let share: Int64 = bytes / Self.shares
        var open: [String: Int64] = bytesByFolder
        var named: [String: Int64] = [:]
        // A path is longer than its parent's, so each folder comes after all that it contains.
        while let length = open.keys.map(\.utf8.count).max() {
            for (folder, size) in open.filter({ $0.key.utf8.count == length }) {
                open[folder] = nil
                if size >= share {
                    named[folder] = size
                } else if folder != "/" {
                    open[UnixPath.parent(of: folder), default: 0] += size
                }
            }
        }
        return named.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.map(\.key)
    }

    /// Such as `20MB in /app/data`.
    package var summary: String { "\(Humanize.size(bytes)) in \(folders.joined(separator: ", "))" }
}

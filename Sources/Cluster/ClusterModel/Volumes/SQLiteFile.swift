import Primitives

/// An SQLite database in WAL mode has its newest commits in a second file next to it. If the database is bound alone,
/// that file is in the container, which neither a new task nor a backup gets.
public enum SQLiteFile {
    public static let headerBytes = 19
    public static let smallestPageBytes: Int = 512
    public static let remedy = "Stop it cleanly, move the file into a folder, and bind that folder instead."

    /// - Parameter header: at least the file's first ``headerBytes``, of which the last is the format's write version.
    public static func usesWriteAheadLog(_ header: [UInt8]) -> Bool {
        header.starts(with: "SQLite format 3\0".utf8) && header.dropFirst(headerBytes - 1).first == 2
    }
}

extension ContainerSpec {
    /// The targets of the writable binds for which a `-wal` file would not outlast the container.
    public var bindsWithoutLastingNeighbors: [String] {
        mounts.filter { !$0.readOnly && $0.dataPath != nil }.map(\.target.plainPath).filter { target in
            let around = mounts.filter { (target + "-wal").pathNames.starts(with: $0.target.pathNames) }
            switch around.max(by: { $0.target.pathNames.count < $1.target.pathNames.count })?.source {
            case .bind, .volume: return false
            default: return true
            }
        }
    }
}

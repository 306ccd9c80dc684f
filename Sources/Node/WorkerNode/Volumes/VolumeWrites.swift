import AgentCore
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Detects whether programs have written to a volume since an image filled it. Unmodified content is dispensable: the
/// next image supplies it again.
final class VolumeWrites: Sendable {
    /// Caches the volumes known to be written, which is permanent.
    private let written = Mutex<Set<String>>([])

    /// - Parameters:
    ///   - folder: the volume's data directory.
    ///   - marker: ``VolumeFolders/fillMarker(_:)``; if it is missing, no image has filled the volume.
    func content(of folder: String, filledAt marker: String) -> SlotVolumes.Content {
        if written.withLock({ $0.contains(folder) }) { return .written }
        guard let names = try? File.names(in: folder) else { return .written }
        if names.isEmpty { return .empty }
        if File.exists(folder + VolumeFolders.copyingSuffix) { return .ofImage }
        if let end = VolumeWrites.endOfFilling(marker), !VolumeWrites.hasChanges(in: folder, after: end) {
            return .ofImage
        }
        written.withLock { _ = $0.insert(folder) }
        return .written
    }

    func forget(_ folder: String) { written.withLock { _ = $0.remove(folder) } }

    /// Whether any file's ctime is after `end`. A directory that is unreadable or has more files than the limit counts
    /// as changed.
    private static func hasChanges(in folder: String, after end: Timestamp) -> Bool {
        var left = VolumeLimits.comparedFiles
        guard let time = changeTime(of: folder), time <= end else { return true }
        return !allEntries(below: folder) { _, time in
            left -= 1
            return left >= 0 && time <= end
        }
    }

    /// Whether all files and directories are readable and pass the test, which gets their inode number and ctime.
    static func allEntries(below folder: String, pass test: (UInt64, Timestamp) -> Bool) -> Bool {
        var folders = [folder]
        while let next = folders.popLast() {
            guard let names = try? File.names(in: next) else { return false }
            for name in names {
                let path = "\(next)/\(name)"
                var status = stat()
                guard lstat(path, &status) == 0, test(UInt64(status.st_ino), Timestamp(status.st_ctim)) else {
                    return false
                }
                if status.st_mode & S_IFMT == S_IFDIR { folders.append(path) }
            }
        }
        return true
    }

    /// Records that an image has just finished filling a volume.
    static func mark(_ marker: String) throws(Errno) {
        try File.replace(marker, with: [], isDurable: false)
        // Store the ctime in the file itself, so that a copied marker can be detected.
        let text = changeTime(of: marker)?.nanoseconds.description ?? ""
        try File.writeValue(marker, text)
    }

    /// Nil if unknown, for example after a copy to another disk, which changes all ctimes.
    private static func endOfFilling(_ marker: String) -> Timestamp? {
        guard let end = changeTime(of: marker), let text = try? File.readText(marker), let noted = Int64(text),
            abs(end.nanoseconds - noted) < VolumeLimits.markNanoseconds
        else { return nil }
        return end
    }

    /// The time when the file's contents, owner or mode last changed: programs cannot set it back.
    static func changeTime(of path: String) -> Timestamp? {
        var status = stat()
        return lstat(path, &status) == 0 ? Timestamp(status.st_ctim) : nil
    }
}

extension Timestamp {
    init(_ time: timespec) {
        self.init(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }
}

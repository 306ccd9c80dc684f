import AgentCore
import Glibc
import LinuxSystem
package import Primitives
import Synchronization
import TreeSync

/// Detects whether programs have written to a volume since an image filled it. Unmodified content is dispensable: the
/// next image supplies it again.
package final class VolumeWrites: Sendable {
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
        return !TreeTimes.allEntries(below: folder) { _, time in
            left -= 1
            return left >= 0 && time <= end
        }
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
    package static func changeTime(of path: String) -> Timestamp? {
        var status = stat()
        return lstat(path, &status) == 0 ? Timestamp(status.st_ctim) : nil
    }
}

extension Timestamp {
    init(_ time: timespec) {
        self.init(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }
}

import CLinux
import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Reads and writes the ``RefreshRecord``s of volumes and copies.
final class RefreshCounts: Sendable {
    /// Containers do not see `trusted` attributes, and transfers leave this one out.
    static let attributeName = "trusted.swarm.refreshes"
    private static let attributeBytes = 128
    private static let attributeVersion: UInt8 = 1

    private let folders: VolumeFolders
    /// The durable counts of the volumes whose next count is being written.
    private let durable = Mutex<[String: UInt64]>([:])

    init(_ folders: VolumeFolders) { self.folders = folders }

    func read(_ name: String, of identity: VolumeIdentity) throws(Failure) -> UInt64 {
        try durable.withLock { durable throws(Failure) in
            if let count = durable[name] { return count }
            let attribute = try attribute(of: name)
            var record: RefreshRecord?
            do throws(Failure) { record = try VolumeMarker.read(file(name)) } catch {
                guard error.code == .dataLoss else { throw error }
                record = attribute
            }
            return RefreshRecord.refreshes(file: record, attribute: attribute, of: identity, at: try place(of: name))
        }
    }

    /// Blocks until the count is durable. The caller must hold the name's lock in `turns`.
    func write(_ count: UInt64, to name: String, _ data: VolumeData) throws(Failure) {
        let former = try read(name, of: data.identity)
        durable.withLock { $0[name] = former }
        defer { durable.withLock { $0[name] = nil } }
        let place = try place(of: name)
        var record = RefreshRecord(refreshes: count, owner: RefreshRecord.owner(data.identity))
        // Setting the attribute changes the ctime, by which an image's files would pass for written ones.
        let hasAttribute = data.isWritten ? try setAttribute(record, of: name) : false
        (record.folder, record.data) = (place.folder, hasAttribute ? "" : place.data)
        if hasAttribute { record.markedData = place.data }
        try VolumeMarker.write(record, to: file(name))
    }

    private func file(_ name: String) -> String { "\(folders.path)/\(name)/refreshes" }

    private func place(of name: String) throws(Failure) -> RefreshRecord.Place {
        guard let folder = IdentityMarker.stamp(of: "\(folders.path)/\(name)"),
            let data = IdentityMarker.stamp(of: folders.data(name))
        else { throw Failure(.internal, "cannot open \(folders.data(name))") }
        // A stamp begins with the id of its file system, which is the device number on XFS.
        func inode(_ stamp: String) -> String { String(stamp.drop { $0 != ":" }.dropFirst()) }
        let isSeparate = folder.split(separator: ":").first != data.split(separator: ":").first
        return RefreshRecord.Place(folder: inode(folder), data: inode(data), isSeparate: isSeparate)
    }

    private func attribute(of name: String) throws(Failure) -> RefreshRecord? {
        var bytes = [UInt8](repeating: 0, count: Self.attributeBytes)
        let path = folders.data(name)
        let size = getxattr(path, Self.attributeName, &bytes, Self.attributeBytes)
        if size < 0 {
            let error = Errno.current
            if error == Errno(ENODATA) || error == .notSupported { return nil }
            throw Failure(.internal, "cannot read the attribute \(Self.attributeName) of \(path): \(error)")
        }
        guard size > 0, bytes[0] == Self.attributeVersion else { return nil }
        return try? RefreshRecord(serialized: Array(bytes[1..<size]))
    }

    /// - Returns: false if the file system takes no such attribute.
    private func setAttribute(_ record: RefreshRecord, of name: String) throws(Failure) -> Bool {
        let bytes = record.serialized(after: [Self.attributeVersion])
        do throws(Errno) {
            let data = try File.open(folders.data(name), O_RDONLY | O_DIRECTORY)
            try checked(fsetxattr(data.number, Self.attributeName, bytes, bytes.count, 0))
            try checked(fsync(data.number))
            return true
        } catch {
            if [.notSupported, .operationNotPermitted, .accessDenied].contains(error) { return false }
            throw Failure(
                .internal, "cannot set the attribute \(Self.attributeName) of \(folders.data(name)): \(error)")
        }
    }
}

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
    /// The durable counts of the volumes whose next count is being written, with the stamp of their `_data`.
    private let durable = Mutex<[String: (stamp: String?, count: UInt64)]>([:])

    init(_ folders: VolumeFolders) { self.folders = folders }

    func read(_ name: String, of identity: VolumeIdentity) throws(Failure) -> UInt64 {
        try read(name, in: try open(name), of: identity)
    }

    /// A disk can be mounted at `_data` at any moment, so facts that belong together come from one open directory.
    func open(_ name: String) throws(Failure) -> OwnedDescriptor {
        do { return try File.open(folders.data(name), O_RDONLY | O_DIRECTORY) } catch {
            throw Failure(.internal, "cannot open \(folders.data(name)): \(error)")
        }
    }

    func read(_ name: String, in directory: borrowing OwnedDescriptor, of identity: VolumeIdentity) throws(Failure)
        -> UInt64
    {
        let directory = directory.number
        return try durable.withLock { durable throws(Failure) in
            if let known = durable[name], known.stamp == IdentityMarker.stamp(ofOpen: directory) { return known.count }
            let attribute = try attribute(of: name, directory)
            var record: RefreshRecord?
            do throws(Failure) { record = try VolumeMarker.read(file(name)) } catch {
                guard error.code == .dataLoss else { throw error }
                record = attribute
            }
            let place = try place(of: name, directory)
            return RefreshRecord.refreshes(file: record, attribute: attribute, of: identity, at: place)
        }
    }

    /// Blocks until the count is durable. The caller must hold the name's lock in `turns`.
    ///
    /// - Parameter known: a count that the data has reached. Older data in its place gets no new one.
    func write(_ count: UInt64, after known: UInt64, to name: String, _ data: VolumeData) throws(Failure) {
        let directory = try open(name)
        let former = try read(name, in: directory, of: data.identity)
        guard former >= known else { throw Failure(.conflict, "the volume was replaced while it was copied") }
        let stamp = IdentityMarker.stamp(ofOpen: directory.number)
        durable.withLock { $0[name] = (stamp, former) }
        defer { durable.withLock { $0[name] = nil } }
        let place = try place(of: name, directory.number)
        var record = RefreshRecord(refreshes: count, owner: RefreshRecord.owner(data.identity))
        // Setting the attribute changes the ctime, by which an image's files would pass for written ones.
        let hasAttribute = data.isWritten ? try setAttribute(record, of: name, directory.number) : false
        // An open directory keeps its disk from being unmounted.
        _ = consume directory
        (record.folder, record.data) = (place.folder, hasAttribute ? "" : place.data)
        if hasAttribute { record.markedData = place.data }
        try VolumeMarker.write(record, to: file(name))
    }

    private func file(_ name: String) -> String { "\(folders.path)/\(name)/refreshes" }

    private func place(of name: String, _ directory: Int32) throws(Failure) -> RefreshRecord.Place {
        guard let folder = IdentityMarker.stamp(of: "\(folders.path)/\(name)"),
            let data = IdentityMarker.stamp(ofOpen: directory)
        else { throw Failure(.internal, "cannot open \(folders.data(name))") }
        // A stamp begins with the id of its file system, which is the device number on XFS.
        func inode(_ stamp: String) -> String { String(stamp.drop { $0 != ":" }.dropFirst()) }
        let isSeparate = folder.split(separator: ":").first != data.split(separator: ":").first
        return RefreshRecord.Place(folder: inode(folder), data: inode(data), isSeparate: isSeparate)
    }

    private func attribute(of name: String, _ directory: Int32) throws(Failure) -> RefreshRecord? {
        var bytes = [UInt8](repeating: 0, count: Self.attributeBytes)
        let path = folders.data(name)
        let size = fgetxattr(directory, Self.attributeName, &bytes, Self.attributeBytes)
        if size < 0 {
            let error = Errno.current
            if error == Errno(ENODATA) || error == .notSupported { return nil }
            throw Failure(.internal, "cannot read the attribute \(Self.attributeName) of \(path): \(error)")
        }
        guard size > 0, bytes[0] == Self.attributeVersion else { return nil }
        return try? RefreshRecord(serialized: Array(bytes[1..<size]))
    }

    /// - Returns: false if the file system takes no such attribute.
    private func setAttribute(_ record: RefreshRecord, of name: String, _ directory: Int32) throws(Failure) -> Bool {
        let bytes = record.serialized(after: [Self.attributeVersion])
        do throws(Errno) {
            try checked(fsetxattr(directory, Self.attributeName, bytes, bytes.count, 0))
            try checked(fsync(directory))
            return true
        } catch {
            if [.notSupported, .operationNotPermitted, .accessDenied].contains(error) { return false }
            throw Failure(
                .internal, "cannot set the attribute \(Self.attributeName) of \(folders.data(name)): \(error)")
        }
    }
}

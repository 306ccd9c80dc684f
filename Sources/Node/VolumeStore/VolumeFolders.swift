import CLinux
package import ClusterModel
import DockerSchema
import Glibc
import LinuxSystem
package import Primitives

/// The volumes on disk: `NAME/_data` holds the data, and `NAME/volume.json` the metadata. Volumes from early releases
/// lack that file.
///
/// Names with a leading dot are not volumes, but directories being created or removed.
package struct VolumeFolders: Sendable {
    package let path: String

    private struct Record: Codable {
        var version = 1
        /// Nanoseconds since 1970.
        var created: Int64?
        var driver: String
        var options: [String: String]
        var labels: [String: String]
    }

    private enum Prefix {
        static let new = ".new-"
        static let gone = ".gone-"
    }

    /// The root directory's path as given, and with symlinks resolved.
    var places: [[Substring]] {
        guard let resolved = realpath(path, nil) else { return [path.pathNames] }
        defer { free(resolved) }
        return [path.pathNames, String(cString: resolved).pathNames]
    }

    /// A local volume's data directory, which is also its mount point.
    package func data(_ name: String) -> String { "\(path)/\(name)/_data" }

    /// Exists while the image's content is copied into the volume, and so marks incomplete content.
    func copyMarker(_ name: String) -> String { data(name) + VolumeFolders.copyingSuffix }
    static let copyingSuffix = ".copying"

    /// A marker file whose ctime records when the image's content was completely copied.
    func fillMarker(_ name: String) -> String { data(name) + ".filled" }

    func record(_ name: String) -> String { "\(path)/\(name)/volume.json" }

    package func names() throws(Failure) -> [String] {
        do {
            return try File.names(in: path).filter { !$0.hasPrefix(".") }
        } catch { throw Failure(.internal, "cannot list \(path): \(error)") }
    }

    /// - Returns: nil if there is no such volume.
    package func find(_ name: String) throws(Failure) -> Volume? {
        guard (try? VolumeName.check(name)) != nil, File.isDirectory("\(path)/\(name)") else { return nil }
        let bytes: [UInt8]
        do {
            bytes = try File.read(record(name), maximumBytes: VolumeLimits.recordBytes)
        } catch {
            guard error == .noSuchFile else { throw Failure(.internal, "cannot read \(record(name)): \(error)") }
            return Volume(name: name, definition: VolumeDefinition(), mountpoint: data(name))
        }
        // Only anonymous volumes are written without fsync; a power failure may leave their file empty (ext4(5)).
        if bytes.isEmpty {
            let definition = VolumeDefinition(labels: [VolumeName.anonymousLabel: ""])
            return Volume(name: name, definition: definition, mountpoint: data(name))
        }
        let found: Record
        do {
            found = try DockerJSON.decode(Record.self, from: bytes)
        } catch {
            throw Failure(
                .dataLoss,
                "\(record(name)) is damaged: \(error.message); delete that file to keep a local volume without its labels and options. "
                    + "\(Remedy.forceRemoveVolume(name)) removes the volume with its data"
            )
        }
        guard found.version == 1 else {
            throw Failure(
                .failedPrecondition,
                "\(record(name)) has version \(found.version), this program reads 1: upgrade swarmd on this node")
        }
        let definition = VolumeDefinition(driver: found.driver, options: found.options, labels: found.labels)
        return Volume(
            name: name, definition: definition, created: found.created.map { Timestamp(nanoseconds: $0) },
            mountpoint: definition.driver.isEmpty ? data(name) : "")
    }

    /// Creates a volume atomically.
    ///
    /// - Parameter isDurable: false if the volume need not survive a power failure.
    /// - Parameter copy: its state, if it is the copy of another node's volume.
    func make(
        _ name: String, _ definition: VolumeDefinition, now: Timestamp?, isDurable: Bool, copy: VolumeCopy? = nil
    ) throws(Failure) -> Volume {
        let new = "\(path)/\(Prefix.new)\(name)"
        do {
            try File.removeTree(new)
            // A plugin keeps its volumes' data itself.
            try File.createFolders(definition.driver.isEmpty ? "\(new)/_data" : new)
            try File.replace("\(new)/volume.json", with: try encoded(definition, now), isDurable: isDurable)
            if let copy { try VolumeMarker.write(copy, to: "\(new)/\(Marker.copy)") }
            guard rename(new, "\(path)/\(name)") == 0 else { throw Errno.current }
            if isDurable { try File.synchronizeFolder(of: new) }
        } catch { throw Failure(.internal, "cannot make the volume \(name) in \(path): \(error)") }
        return Volume(
            name: name, definition: definition, created: now, mountpoint: definition.driver.isEmpty ? data(name) : "")
    }

    /// Replaces the options of a volume whose directory holds no data.
    func redefine(_ volume: Volume, as definition: VolumeDefinition) throws(Failure) -> Volume {
        var volume = volume
        volume.definition.options = definition.options
        try write(volume.definition, created: volume.created, of: volume.name)
        return volume
    }

    package func write(_ definition: VolumeDefinition, created: Timestamp?, of name: String) throws(Failure) {
        do throws(Errno) {
            try File.replace(record(name), with: try encoded(definition, created))
        } catch { throw Failure(.internal, "cannot write \(record(name)): \(error)") }
    }

    private func encoded(_ definition: VolumeDefinition, _ created: Timestamp?) throws(Errno) -> [UInt8] {
        let record = Record(
            created: created?.nanoseconds, driver: definition.driver, options: definition.options,
            labels: definition.labels)
        // Strings and numbers always encode as JSON.
        guard let bytes = try? DockerJSON.encode(record) else { throw Errno.invalidArgument }
        return bytes
    }

    func relabel(_ volume: Volume, _ labels: [String: String]) throws(Failure) -> Volume {
        var volume = volume
        volume.definition.labels.merge(labels) { $1 }
        try write(volume.definition, created: volume.created, of: volume.name)
        return volume
    }

    // MARK: Abandoned slot volumes

    /// A marker file whose mtime is when the volume was abandoned, or last wanted by a service.
    private func abandonment(_ name: String) -> String { "\(path)/\(name)/abandoned" }

    func abandon(_ name: String) throws(Errno) {
        if !File.exists(abandonment(name)) { try renewAbandonment(name) }
    }

    func renewAbandonment(_ name: String) throws(Errno) {
        try File.replace(abandonment(name), with: [], isDurable: false)
    }

    func reclaim(_ name: String) throws(Errno) {
        try File.remove(abandonment(name))
        try File.remove(outlivedMarker(name))
    }

    /// The file that marks an anonymous volume whose slot has gone on with another one.
    private func outlivedMarker(_ name: String) -> String { "\(path)/\(name)/outlived" }
    func markOutlived(_ name: String) throws(Errno) {
        try File.replace(outlivedMarker(name), with: [], isDurable: false)
    }
    func isOutlived(_ name: String) -> Bool { File.exists(outlivedMarker(name)) }

    func abandonedAt(_ name: String) -> Timestamp? { File.changeTime(of: abandonment(name)) }

    /// Removes a volume, which must not be mounted.
    func remove(_ name: String) throws(Failure) {
        let gone = "\(path)/\(Prefix.gone)\(name)"
        do throws(Errno) {
            try File.removeTree(gone)
            if rename("\(path)/\(name)", gone) != 0, Errno.current != .noSuchFile { throw Errno.current }
            try File.synchronizeFolder(of: gone)
        } catch { throw Failure(.internal, "cannot remove the volume \(name): \(error)") }
        do {
            try File.removeTree(gone)
        } catch {
            throw Failure(
                .internal,
                "the volume \(name) is removed, but not all of its data: \(gone): \(error); swarmd tries again when it starts"
            )
        }
    }

    /// Removes directories that were being created or removed when the daemon exited.
    ///
    /// - Returns: the paths that could not be removed, with their errors.
    func removeLeftovers() -> [String] {
        guard let names = try? File.names(in: path) else { return [] }
        return names.filter { $0.hasPrefix(Prefix.new) || $0.hasPrefix(Prefix.gone) }.compactMap { name in
            do throws(Errno) {
                try File.removeTree("\(path)/\(name)")
                return nil
            } catch { return "\(path)/\(name): \(error)" }
        }
    }
}

/// Moves, standby copies and restores.
extension VolumeFolders {
    /// Files beside `_data`.
    private enum Marker {
        /// The volume is a copy of another node's; it holds a ``VolumeCopy``.
        static let copy = "copy"
        /// The volume is being handed over to another node.
        static let locked = "locked"
    }

    /// The label of a volume that is kept aside: its former name.
    package static let asideLabel = OwnLabel.asideOf.name
    /// The label of an old copy: when it expires, in RFC 3339.
    static let expiryLabel: String = OwnLabel.expires.name

    static func asidePrefix(of name: String, isOldCopy: Bool = false) -> String {
        "\(name.prefix(ModelLimits.volumeNameBytes - 40))-\(isOldCopy ? "old" : "aside")-"
    }

    func copy(_ name: String) throws(Failure) -> VolumeCopy? { try VolumeMarker.read("\(path)/\(name)/\(Marker.copy)") }
    func isLocked(_ name: String) -> Bool { File.exists("\(path)/\(name)/\(Marker.locked)") }

    /// - Parameter copy: nil makes it an ordinary volume.
    func mark(_ name: String, as copy: VolumeCopy?) throws(Failure) { try set(Marker.copy, of: name, to: copy) }

    func mark(_ name: String, isLocked: Bool) throws(Failure) {
        do { try set(Marker.locked, of: name, to: isLocked ? EmptyMessage() : nil) } catch {
            // Only the marker's name counts, and a hard link needs neither a block nor an inode of a full disk.
            let marker = "\(path)/\(name)/\(Marker.locked)"
            let files = [record(name), "\(path)/\(name)/\(IdentityMarker.fileName)"]
            guard isLocked, files.contains(where: { link($0, marker) == 0 }),
                (try? File.synchronizeFolder(of: marker)) != nil
            else { throw error }
        }
    }

    private func set(_ marker: String, of name: String, to value: (some MessageValue)?) throws(Failure) {
        let file = "\(path)/\(name)/\(marker)"
        if let value { return try VolumeMarker.write(value, to: file) }
        do throws(Errno) {
            try File.remove(file)
            try File.synchronizeFolder(of: file)
        } catch { throw Failure(.internal, "cannot remove \(file): \(error)") }
    }

    /// Renames a volume to `NAME-aside-20261225T140320`, and forgets everything but its data, its identity and the user's labels.
    ///
    /// - Parameter expiry: makes it an old copy, with the name `NAME-old-20261225T140320`.
    func keepAside(_ volume: Volume, as name: String? = nil, until expiry: Timestamp? = nil, now: Timestamp)
        throws(Failure) -> Volume
    {
        let stamp = now.rfc3339.prefix(19).filter { $0 != "-" && $0 != ":" }
        let base = name ?? "\(VolumeFolders.asidePrefix(of: volume.name, isOldCopy: expiry != nil))\(stamp)"
        var kept = volume
        kept.name = (1...).lazy.map { $0 == 1 ? base : "\(base)-\($0)" }.first { !File.exists("\(path)/\($0)") } ?? base
        kept.mountpoint = data(kept.name)
        kept.definition.labels = volume.userLabels
        kept.definition.labels[VolumeFolders.asideLabel] = volume.name
        kept.definition.labels[VolumeFolders.expiryLabel] = expiry?.rfc3339
        // First, so that no slot inherits it after a crash.
        try write(kept.definition, created: kept.created, of: volume.name)
        let folder = "\(path)/\(kept.name)"
        do throws(Errno) {
            guard rename("\(path)/\(volume.name)", folder) == 0 else { throw Errno.current }
            try File.synchronizeFolder(of: folder)
            for file in try File.names(in: folder)
            where !["_data", "volume.json", IdentityMarker.fileName].contains(file) {
                try File.removeTree("\(folder)/\(file)")
            }
        } catch { throw Failure(.internal, "cannot keep the volume \(volume.name) as \(kept.name): \(error)") }
        return kept
    }

    package func makeStaging() throws(Failure) -> String {
        // No volume's name begins with a dot.
        let folder = "\(path)/\(Prefix.new).\(VolumeName.random())"
        do { try File.createFolders(folder, mode: 0o700) } catch {
            throw Failure(.internal, "cannot create \(folder): \(error)")
        }
        return folder
    }

    /// Gives a staging folder its record, and makes its data durable.
    func complete(_ staging: String, _ definition: VolumeDefinition, now: Timestamp) throws(Failure) {
        do throws(Errno) {
            let data = try File.open("\(staging)/_data", O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
            try File.replace("\(staging)/volume.json", with: try encoded(definition, now))
            try checked(chmod(staging, 0o755))
            try checked(clinux_syncfs(data.number))
        } catch { throw Failure(.internal, "cannot complete the volume in \(staging): \(error)") }
    }

    package func install(_ staging: String, as name: String) throws(Failure) {
        do throws(Errno) {
            guard rename(staging, "\(path)/\(name)") == 0 else { throw Errno.current }
            try File.synchronizeFolder(of: staging)
        } catch { throw Failure(.internal, "cannot make the volume \(name) in \(path): \(error)") }
    }
}

import AgentCore
package import ClusterModel
import Glibc
import LinuxSystem
import Logging
package import NodeExchange
package import Primitives
import Synchronization

/// Keeps the ``IdentityMarker`` of each directory volume, and compares it with the disk at each query: disks are
/// mounted and directories replaced while swarmd runs.
package final class VolumeIdentities: Sendable {
    package enum State {
        case present(VolumeData)
        /// The copy of a volume that has neither an identity nor a creation time.
        case unidentified
        /// `_data` is gone, is another directory than the written one and empty, or has lost the files of its standby
        /// copy or its backup while no container had it.
        case missing(VolumeIdentity?)
        /// The marker cannot be read now, or has a newer version.
        case unreadable(Failure)
    }

    private struct Entry {
        var marker: IdentityMarker
        /// The file's content, which lags while the disk is full.
        var stored: IdentityMarker?
        var target: String
        var asideOf: String
        /// The ``version(of:)`` of the files that this entry reflects.
        var version: [Int] = []
        /// When the volume was last found to have only an image's files.
        var comparedAt: Instant?
    }

    let counts: RefreshCounts
    private let folders: VolumeFolders
    private let writes: VolumeWrites
    private let log: Logger
    private let entries = Mutex<[String: Entry]>([:])
    /// The volumes that each container has mounted.
    private let mounts = Mutex<[String: Set<String>]>([:])
    /// When a container has last unmounted each volume.
    private let unmounts = Mutex<[String: Instant]>([:])
    /// The marks in the managers' orders, by volume.
    private let marks = Mutex<[String: [RefreshMark]]>([:])
    /// ``IdentityMarker/idle`` of each volume. It outlasts a marker that a user replaces together with the data.
    private let idleStates = Mutex<[String: IdleState]>([:])

    init(_ folders: VolumeFolders, _ writes: VolumeWrites, log: Logger) {
        self.folders = folders
        self.writes = writes
        self.log = log
        counts = RefreshCounts(folders)
    }

    /// Gives a volume its identity if it has none.
    ///
    /// - Parameter isExact: false accepts a recent comparison with the image's files.
    package func state(of name: String, isExact: Bool = true) -> State {
        entries.withLock { entries in
            if entries[name]?.version != version(of: name) {
                do throws(Failure) { entries[name] = try load(name) } catch { return .unreadable(error) }
            }
            let data = folders.data(name)
            guard let (stamp, isEmpty) = look(at: name) else { return .missing(entries[name]?.marker.identity) }
            guard var entry = entries[name] else { return .unidentified }
            if entry.marker.directory != stamp {
                if entry.marker.isWritten, !entry.marker.isEmptied, isEmpty { return .missing(entry.marker.identity) }
                if entry.asideOf.isEmpty,
                    let former = returnedDisk(at: name, stamp: stamp, last: entry.marker.directory)
                {
                    return .present(VolumeData(identity: former, isWritten: true, target: entry.target))
                }
                writes.forget(data)
                entry.marker.directory = stamp
            }
            // Backups of an empty start would in time replace those of the data.
            if isEmpty, entry.marker.isWritten, !entry.marker.isEmptied, !hasWriter(name),
                BackupRecord.read(of: name, in: folders).saved != nil
            {
                return .missing(entry.marker.identity)
            }
            if entry.marker.expectsFiles, isEmpty {
                guard hasWriter(name) else { return .missing(entry.marker.identity) }
                entry.marker.expectsFiles = false
            }
            entry.marker.isEmptied = entry.marker.isWritten && isEmpty
            let isRecent = entry.comparedAt.map { Clock.now < $0 + VolumeLimits.comparisonInterval } ?? false
            if !entry.marker.isWritten, isExact || !isRecent, !isEmpty {
                entry.marker.isWritten = writes.content(of: data, filledAt: folders.fillMarker(name)) == .written
                entry.comparedAt = Clock.now
            }
            do throws(Failure) { try compareWithMarks(&entry, name) } catch { return .unreadable(error) }
            store(&entry, name)
            entries[name] = entry
            if entry.marker.outdatedBy != nil {
                return .present(
                    VolumeData(identity: entry.marker.identity.reverted, isWritten: true, target: entry.target))
            }
            return .present(
                VolumeData(
                    identity: entry.marker.identity, origin: entry.marker.origin, isWritten: entry.marker.isWritten,
                    target: entry.target, asideOf: entry.asideOf))
        }
    }

    /// The identity of former data whose disk is at the volume's `_data` again. A mounted disk goes along when its volume
    /// is kept aside, but `fstab` puts it back at the next boot, over the present data.
    private func returnedDisk(at name: String, stamp: String, last: String) -> VolumeIdentity? {
        guard !IdentityMarker.isSameInode(stamp, last), (try? LocalMounts.isMounted(folders.data(name))) == true,
            let names = try? folders.names()
        else { return nil }
        let prefixes = [false, true].map { VolumeFolders.asidePrefix(of: name, isOldCopy: $0) }
        for aside in names.filter({ prefixes.contains(where: $0.hasPrefix) }).sorted(by: >) {
            guard let marker: IdentityMarker = try? VolumeMarker.read(file(aside)), marker.isWritten, !marker.isEmptied,
                isEmpty(aside) == true
            else { continue }
            return marker.identity
        }
        return nil
    }

    /// Takes the marks of all orders.
    package func follow(_ all: [RefreshMark]) { marks.withLock { $0 = Dictionary(grouping: all, by: \.volume) } }

    /// Takes the mark with which a copy's node has refused a session.
    package func note(_ mark: RefreshMark) {
        entries.withLock { $0[mark.volume]?.marker.outdatedBy = mark }
        _ = state(of: mark.volume)
    }

    private func compareWithMarks(_ entry: inout Entry, _ name: String) throws(Failure) {
        let known = marks.withLock { $0[name] ?? [] } + [entry.marker.outdatedBy].compactMap { $0 }
        entry.marker.outdatedBy = nil
        let former = idleStates.withLock { $0[name] } ?? entry.marker.idle
        entry.marker.idle = nil
        defer { idleStates.withLock { [idle = entry.marker.idle] in $0[name] = idle } }
        guard !known.isEmpty || former != nil || entry.marker.expectsFiles, entry.asideOf.isEmpty,
            (try? folders.copy(name)) == nil
        else { return }
        let directory = try counts.open(name)
        let count = try counts.read(name, in: directory, of: entry.marker.identity)
        if containers(with: name).isEmpty, let mount = IdleState.mount(of: directory.number) {
            var idle = IdleState(identity: entry.marker.identity, refreshes: count, mount: mount)
            if let former, idle.isPutBack(over: former, marks: known) {
                log.notice(
                    "the volume \(name) continues with earlier data that was put back; a newer copy is kept aside")
                idle.identity = former.identity.putBack
                idle.refreshes = try counts.read(name, in: directory, of: idle.identity)
            }
            (entry.marker.identity, entry.marker.idle) = (idle.identity, idle)
        }
        let identity = entry.marker.identity
        entry.marker.outdatedBy = known.filter { $0.outdates(identity, refreshes: count) }
            .max { $0.refreshes < $1.refreshes }
    }

    /// Whether the volume was found written at any time, even if its data is missing now.
    func wasWritten(_ name: String) -> Bool { entries.withLock { $0[name]?.marker.isWritten == true } }

    func noteUseByTask(_ name: String) {
        entries.withLock { $0[name]?.marker.origin = .task }
        _ = state(of: name)
    }

    /// From now on only a container may empty the volume: otherwise the next refresh would empty its copy too.
    package func noteStandbyCopy(of name: String) {
        entries.withLock { entries in
            guard let marker = entries[name]?.marker, marker.isWritten, isEmpty(name) == false else { return }
            entries[name]?.marker.expectsFiles = true
        }
        _ = state(of: name, isExact: false)
    }

    /// Whether another node has had a complete copy since the volume's last handover, and so may have continued it.
    func wasSent(_ name: String) -> Bool { entries.withLock { $0[name]?.marker.expectsFiles == true } }

    func noteMount(of name: String, by container: String) {
        mounts.withLock { _ = $0[container, default: []].insert(name) }
        if idleStates.withLock({ $0[name] != nil }) { _ = state(of: name, isExact: false) }
    }

    /// Records whether the container has left its volumes empty, and their ``IdleState``.
    func noteUnmount(by container: String) {
        for name in mounts.withLock({ $0[container] ?? [] }) where wasWritten(name) { _ = state(of: name) }
        for name in mounts.withLock({ $0[container] ?? [] }) { unmounts.withLock { $0[name] = Clock.now } }
        let left = mounts.withLock { $0.removeValue(forKey: container) } ?? []
        for name in left where wasWritten(name) { _ = state(of: name) }
    }

    /// The ids of the containers that have the volume mounted.
    func containers(with name: String) -> [String] { mounts.withLock { $0.filter { $1.contains(name) }.map(\.key) } }

    func lastUnmount(of name: String) -> Instant? { unmounts.withLock { $0[name] } }

    /// Whether a container has had the volume at any moment since then.
    package func wasMounted(_ name: String, since start: Instant) -> Bool {
        !containers(with: name).isEmpty || lastUnmount(of: name).map { $0 >= start } ?? false
    }

    /// A copy is written by its transfer.
    private func hasWriter(_ name: String) -> Bool {
        mounts.withLock { $0.values.contains { $0.contains(name) } } || (try? folders.copy(name)) != nil
    }

    /// Durably declares the present content of `_data` to be that data.
    package func assign(_ identity: VolumeIdentity, _ origin: VolumeData.Origin, isWritten: Bool, to name: String)
        throws
    {
        try entries.withLock { entries in
            try Self.write(identity, origin, isWritten: isWritten, in: "\(folders.path)/\(name)")
            entries[name] = nil
            idleStates.withLock { $0[name] = nil }
            writes.forget(folders.data(name))
        }
        _ = state(of: name)
    }

    /// - Parameter folder: the parent of `_data`.
    package static func write(
        _ identity: VolumeIdentity, _ origin: VolumeData.Origin, isWritten: Bool = false, in folder: String
    ) throws(Failure) {
        let stamp = IdentityMarker.stamp(of: "\(folder)/_data") ?? ""
        let marker = IdentityMarker(identity: identity, origin: origin, isWritten: isWritten, directory: stamp)
        try VolumeMarker.write(marker, to: "\(folder)/\(IdentityMarker.fileName)")
    }

    func forget(_ name: String) {
        entries.withLock { $0[name] = nil }
        unmounts.withLock { $0[name] = nil }
        idleStates.withLock { $0[name] = nil }
    }

    /// Runs `body`, which renames volumes, while no query can store a marker under either name.
    package func renaming<Value: Sendable>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        try entries.withLock { _ throws(Failure) in try body() }
    }

    /// Runs `body` before or after each ``renaming(_:)``. It must not ask for an identity.
    func excludingRenames<Value: Sendable>(_ body: () -> Value) -> Value { entries.withLock { _ in body() } }

    private func file(_ name: String) -> String { "\(folders.path)/\(name)/\(IdentityMarker.fileName)" }

    /// Changes whenever the marker or the volume's record is replaced.
    private func version(of name: String) -> [Int] {
        [file(name), folders.record(name)].flatMap { path -> [Int] in
            var status = stat()
            guard stat(path, &status) == 0 else { return [0] }
            return [
                Int(truncatingIfNeeded: status.st_ino), status.st_size, status.st_ctim.tv_sec, status.st_ctim.tv_nsec,
            ]
        }
    }

    private func isEmpty(_ name: String) -> Bool? { look(at: name)?.isEmpty }

    /// Both facts are of one directory, even if a disk is mounted meanwhile. A new file system has `lost+found`. Every
    /// report asks, so this reads only the first entries.
    ///
    /// - Returns: nil if `_data` cannot be read.
    private func look(at name: String) -> (stamp: String, isEmpty: Bool)? {
        guard let stream = opendir(folders.data(name)) else { return nil }
        defer { closedir(stream) }
        guard let stamp = IdentityMarker.stamp(ofOpen: dirfd(stream)) else { return nil }
        while true {
            errno = 0
            guard let entry = readdir(stream) else { return errno == 0 ? (stamp, true) : nil }
            let file = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if ![".", "..", "lost+found"].contains(file) { return (stamp, false) }
        }
    }

    /// A failure stops no task, and the next query tries again.
    private func store(_ entry: inout Entry, _ name: String) {
        guard entry.stored != entry.marker, (try? VolumeMarker.write(entry.marker, to: file(name))) != nil else {
            return
        }
        (entry.stored, entry.version) = (entry.marker, version(of: name))
    }

    private func load(_ name: String) throws(Failure) -> Entry? {
        let version = version(of: name)
        guard let volume = try folders.find(name) else { return nil }
        let asideOf = volume.definition.labels[VolumeFolders.asideLabel]
        var identity = VolumeIdentity.initial(name: asideOf ?? name, created: volume.created)
        var stored: IdentityMarker?
        do throws(Failure) { stored = try VolumeMarker.read(file(name)) } catch {
            guard error.code == .dataLoss else { throw error }
            log.error("\(error.message): the volume \(name) has lost its history")
            // Nothing tells whether the volume was always empty.
            if isEmpty(name) != false { identity = .random() }
        }
        let isCopy = (try? folders.copy(name)) != nil
        if stored == nil, identity == nil, isCopy { return nil }
        let isOfTask =
            isCopy || asideOf != nil || volume.slot != nil || !VolumeCatalog.user(of: name, in: folders.path).isEmpty
        let marker = stored ?? IdentityMarker(identity: identity ?? .random(), origin: isOfTask ? .task : .user)
        return Entry(
            marker: marker, stored: stored, target: volume.slot?.target ?? "", asideOf: asideOf ?? "", version: version)
    }
}

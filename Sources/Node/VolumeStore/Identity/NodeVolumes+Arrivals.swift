public import ClusterModel
import Glibc
import LinuxSystem
package import Primitives
import Synchronization
import TreeSync

/// The progress of files that a user brings into a volume.
struct DataArrival: Equatable {
    enum Stage { case awaited, watched, atRest }

    var identity: VolumeIdentity
    /// The files are a task's data that was missing. A user's own files stay in the report while a task takes them.
    var wasLost: Bool
    /// A container can write to the volume.
    var isMounted = false
    var stage = Stage.awaited
}

/// Keeps a task that waits for its data from starting while a user is still copying it.
extension NodeVolumes {
    /// ``reported``, with a mark on users' volumes that are being filled. Lost data that returns stays missing meanwhile.
    public var settled: [NodeVolume] {
        let present = swapping.withLock { _ in reported }
        let (names, known) = (Set(present.map(\.name)), Set(catalog.list.map(\.name)))
        arrivals.withLock { all in all = all.filter { known.contains($0.key) } }
        for name in known.subtracting(names) {
            guard case .missing(let identity) = identities.state(of: name, isExact: false), let identity else {
                continue
            }
            arrivals.withLock { $0[name] = DataArrival(identity: identity, wasLost: true) }
        }
        return present.compactMap { volume -> NodeVolume? in
            guard let data = volume.data, data.isWritten, volume.copy == nil, data.asideOf.isEmpty else {
                return volume
            }
            if data.origin == .user {
                var marked = volume
                marked.data?.isBeingFilled = !isAtRest(volume.name, data.identity, wasLost: false)
                return marked
            }
            guard let arrival = arrivals.withLock({ $0[volume.name] }) else { return volume }
            let hasTask = claims.activeUsers(of: volume.name).contains { $0.kind == .task }
            let isReturning = arrival.identity == data.identity || data.identity.discards(arrival.identity)
            if arrival.wasLost, isReturning, !hasTask, !isAtRest(volume.name, data.identity, wasLost: true) {
                return nil
            }
            arrivals.withLock { $0[volume.name] = nil }
            return volume
        }
    }

    /// Begins to watch the files, and does so anew when the first container that can write them starts, or the last ends.
    private func isAtRest(_ name: String, _ identity: VolumeIdentity, wasLost: Bool) -> Bool {
        let isMounted = identities.containers(with: name).contains { container in
            claims[container]?.claims.contains { $0.volume == name && $0.isReadOnly != true } == true
        }
        let watched = DataArrival(identity: identity, wasLost: wasLost, isMounted: isMounted, stage: .watched)
        let stage = arrivals.withLock { all -> DataArrival.Stage in
            let known = all[name].flatMap { $0.identity == identity && $0.isMounted == isMounted ? $0.stage : nil }
            if known ?? .awaited == .awaited { all[name] = watched }
            return known ?? .awaited
        }
        if stage == .awaited { Task { await self.watch(name, while: watched) } }
        return stage == .atRest
    }

    private func watch(_ name: String, while watched: DataArrival) async {
        let folder = folders.data(name)
        // A container may be pausing in its copying, or may only have served as the target of `cp`.
        let rest = watched.isMounted ? VolumeLimits.mountedRestTime : VolumeLimits.restTime
        if watched.isMounted { try? await Clock.sleep(for: rest) }
        var backoff = Backoff(first: rest / 3, ceiling: VolumeLimits.longestRestInterval)
        while arrivals.withLock({ $0[name] == watched }) {
            let (start, time) = (Clock.now, Clock.wallTime)
            // A ctime far in the future stems from a clock that was wrong.
            let isQuiet = try? await OwnThread.run("volume-rest") { () throws -> Bool in
                let open = watched.isMounted ? Self.writableInodes(onDiskOf: folder) : []
                return TreeTimes.allEntries(below: folder) { inode, change in
                    !open.contains(inode) && (change + rest <= time || change > Clock.wallTime + rest)
                }
            }
            if isQuiet == true {
                arrivals.withLock { if $0[name] == watched { $0[name]?.stage = .atRest } }
                return onChange()
            }
            // A plain container that works on its own volume never lets it rest.
            let share = watched.isMounted ? VolumeLimits.mountedRestShare : 1
            let pause = watched.isMounted ? backoff.next() : VolumeLimits.restInterval
            try? await Clock.sleep(for: max(pause, (Clock.now - start) * share))
        }
    }

    /// Whether no container has the volume, and a file has changed after both that time and the last container's end.
    package func isChangedWithoutContainer(_ name: String, since time: Timestamp) -> Bool {
        guard identities.containers(with: name).isEmpty else { return false }
        let end = identities.lastUnmount(of: name).map { Clock.wallTime - (Clock.now - $0) }
        let start = max(time, end ?? time)
        // A time far in the future stems from a clock that was wrong.
        func isRecent(_ change: Timestamp) -> Bool { change > start && change < Clock.wallTime + VolumeLimits.restTime }
        // The count of refreshes changes the ctime of the folder itself.
        var root = stat()
        guard stat(folders.data(name), &root) == 0, !isRecent(Timestamp(root.st_mtim)) else { return true }
        return !TreeTimes.allEntries(below: folders.data(name)) { _, change in !isRecent(change) }
    }

    /// The files of that folder's file system that any process has open for writing. Processes may end meanwhile.
    private static func writableInodes(onDiskOf folder: String) -> Set<UInt64> {
        guard let disk = FileIdentity(path: folder)?.device else { return [] }
        let files = ((try? File.names(in: "/proc")) ?? []).compactMap { Int32($0) }.flatMap { pid in
            FileIdentity.written(
                by: pid, among: ((try? File.names(in: "/proc/\(pid)/fd")) ?? []).compactMap { Int($0) })
        }
        return Set(files.filter { $0.device == disk }.map(\.inode))
    }
}

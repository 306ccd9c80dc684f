public import ClusterModel
import LinuxSystem
import Primitives
import Synchronization

/// The progress of files that a user brings into a volume.
struct DataArrival: Equatable {
    enum Stage { case awaited, watched, atRest }

    var identity: VolumeIdentity
    var stage = Stage.awaited
}

/// Keeps a task that waits for its data from starting while a user is still copying it.
extension NodeVolumes {
    /// ``reported``, with a mark on users' volumes that are being filled. Lost data that returns stays missing meanwhile.
    public var settled: [NodeVolume] {
        let present = reported
        let (names, known) = (Set(present.map(\.name)), Set(catalog.list.map(\.name)))
        arrivals.withLock { all in all = all.filter { known.contains($0.key) } }
        for name in known.subtracting(names) {
            guard case .missing(let identity) = identities.state(of: name, isExact: false), let identity else {
                continue
            }
            arrivals.withLock { $0[name] = DataArrival(identity: identity) }
        }
        return present.compactMap { volume -> NodeVolume? in
            guard let data = volume.data, data.isWritten, volume.copy == nil, data.asideOf.isEmpty else {
                return volume
            }
            if data.origin == .user {
                var marked = volume
                marked.data?.isBeingFilled = !isAtRest(volume.name, data.identity)
                return marked
            }
            guard let arrival = arrivals.withLock({ $0[volume.name] }) else { return volume }
            let hasTask = claims.activeUsers(of: volume.name).contains { $0.kind == .task }
            if arrival.identity == data.identity, !hasTask, !isAtRest(volume.name, data.identity) { return nil }
            arrivals.withLock { $0[volume.name] = nil }
            return volume
        }
    }

    /// Begins to watch the files once no container has them mounted.
    private func isAtRest(_ name: String, _ identity: VolumeIdentity) -> Bool {
        let isMounted = identities.wasMounted(name, since: Clock.now)
        let watched = DataArrival(identity: identity, stage: .watched)
        let stage = arrivals.withLock { all -> DataArrival.Stage? in
            if isMounted || all[name]?.identity != identity { all[name] = DataArrival(identity: identity) }
            let found = isMounted ? nil : all[name]?.stage
            if found == .awaited { all[name] = watched }
            return found
        }
        if stage == .awaited { Task { await self.watch(name, while: watched) } }
        return stage == .atRest
    }

    private func watch(_ name: String, while watched: DataArrival) async {
        let folder = folders.data(name)
        while arrivals.withLock({ $0[name] == watched }) {
            let (start, time) = (Clock.now, Clock.wallTime)
            // A ctime far in the future stems from a clock that was wrong.
            let isQuiet = try? await OwnThread.run("volume-rest") { () throws -> Bool in
                VolumeWrites.allEntries(below: folder) { _, change in
                    change + VolumeLimits.restTime <= time || change > Clock.wallTime + VolumeLimits.restTime
                }
            }
            if isQuiet == true {
                arrivals.withLock { if $0[name] == watched { $0[name]?.stage = .atRest } }
                return onChange()
            }
            try? await Task.sleep(for: max(VolumeLimits.restInterval, Clock.now - start))
        }
    }
}

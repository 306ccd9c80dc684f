public import ClusterModel
import LinuxSystem
import Logging
package import Primitives
import Synchronization

/// The identities of directory volumes, and the reports about them.
extension NodeVolumes {
    /// The volumes to report to the managers: those that later tasks may need, unless their data is missing.
    public var reported: [NodeVolume] {
        discover()
        let ofSlots = Set(catalog.ofSlots)
        return catalog.list.compactMap { volume in
            let isOfSlot = ofSlots.contains(volume.name)
            if isOfSlot, volume.copy == nil, !isWritten(volume.name) { return nil }
            var volume = volume
            // Tasks that overlapped have each written a volume. The slot continues with the later one.
            if volume.copy == nil, let slot = catalog.slot(of: volume.name), current(of: slot) != volume.name {
                volume.usedBy = ""
            }
            return described(volume, isExact: isOfSlot)
        }
    }

    /// The reported volumes that no standby copy or move can have continued on another node.
    public var unsent: [NodeVolume] { reported.filter { !identities.wasSent($0.name) && $0.data?.expiresAt == nil } }

    /// Read it after ``reported``, so that a volume that is being removed is in at least one of them.
    public var removed: [VolumeIdentity] { removals.all }

    /// Adds the identity to an entry of the catalog; nil if the data is missing.
    package func described(_ volume: NodeVolume, isExact: Bool = false) -> NodeVolume? {
        if volume.isMounted { return volume }
        var volume = volume
        switch identities.state(of: volume.name, isExact: isExact) {
        case .present(let data):
            volume.data = data
            volume.data?.expiresAt = catalog.expiry(of: volume.name)
            guard volume.copy?.dataTime != nil else { break }
            let count = try? identities.counts.read(volume.name, of: data.identity)
            volume.copy?.refreshes = count ?? 0
        case .unidentified: break
        case .missing, .unreadable: return nil
        }
        return volume
    }

    /// Nil for a mounted volume, for one that goes with its container, and if the data is missing.
    package func data(of name: String) -> VolumeData? { catalog[name].flatMap { described($0, isExact: true) }?.data }

    /// Throws if a directory volume's data is missing, so that nothing copies the empty or older directory in its place.
    package func checkData(of name: String) throws(Failure) {
        guard catalog[name]?.isMounted == false else { return }
        switch identities.state(of: name, isExact: false) {
        case .present(let data) where data.identity.isReverted:
            throw Failure(.dataLoss, "the volume \(name) has older data than its copy, in \(folders.data(name))")
        case .present, .unidentified: break
        case .unreadable(let failure): throw failure
        case .missing:
            throw Failure(
                .dataLoss, "the data of the volume \(name) is missing from \(folders.data(name)): is its disk mounted?")
        }
    }

    /// Adds directories that a user has created, or whose disk was mounted, since the daemon started.
    func discover() {
        let names = Set((try? folders.names()) ?? [])
        let new = discovered.withLock { known in
            known.formIntersection(names)
            return names.subtracting(known)
        }
        for name in new where File.isDirectory(folders.data(name)) {
            turns.ifFree(name) {
                if catalog[name] != nil || register(name) { discovered.withLock { _ = $0.insert(name) } }
            }
        }
    }

    /// Records that a container without a binding, or with a satisfied one, takes the volume. An empty directory in
    /// place of lost data starts a new lineage. The caller must hold the name's lock in `turns`.
    func noteClaim(of name: String, byTask: Bool) throws {
        if catalog[name] == nil { register(name) }
        guard let volume = catalog[name], !volume.isMounted, volume.copy == nil else { return }
        if case .missing = identities.state(of: name), File.isDirectory(folders.data(name)) {
            log.warning("the data of the volume \(name) is missing, and a container starts on the empty directory")
            try identities.assign(.random(), .user, isWritten: false, to: name)
        }
        guard byTask else { return }
        try endExpiry(of: name)
        identities.noteUseByTask(name)
        arrivals.withLock { $0[name] = nil }
    }

    /// Reports the first write to a task's volume without waiting for a heartbeat: a deployment that renames the
    /// volume depends on it. Polls only while a task has an unwritten volume.
    func watchFirstWrites() {
        let watch = Task { [weak self] in
            while (try? await PollTimer.wait(VolumeLimits.firstWriteInterval)) != nil, self?.pollWrites() == true {}
        }
        writeWatch.withLock { exchange(&$0, with: watch) }?.cancel()
    }

    /// - Returns: whether a volume is still unwritten.
    private func pollWrites() -> Bool {
        let used = claims.all.filter { $0.user.kind == .task && !$0.hasEnded }.flatMap(\.claims).map(\.volume)
        let found = Set(used).filter { !identities.wasWritten($0) }.compactMap { catalog[$0] }
            .compactMap { described($0)?.data?.isWritten }
        if found.contains(true) { onChange() }
        return found.contains(false)
    }

    /// Runs a removal that a user has asked for, and remembers the identity of a volume that a slot may be bound to.
    func givingUp(_ volume: Volume, _ remove: () async throws -> Void) async throws {
        let name = volume.name
        var identity: VolumeIdentity?
        if catalog[name]?.isMounted == false, (try? checkUsable(name)) != nil,
            volume.definition.labels[VolumeFolders.asideLabel] == nil, volume.slot == nil || isWritten(name)
        {
            switch identities.state(of: name, isExact: false) {
            case .present(let data): identity = data.identity
            case .missing(let former): identity = former
            case .unidentified, .unreadable: break
            }
        }
        guard let identity else { return try await remove() }
        removals.begin(identity)
        defer {
            do {
                try removals.end(identity, isRemoved: !File.exists("\(folders.path)/\(name)"))
            } catch { log.error("cannot record that the volume \(name) was removed on purpose: \(error)") }
            onChange()
        }
        try await remove()
    }

    // MARK: Transfers

    /// Gives a copy its source's identity. The caller must hold the name's lock in `turns`.
    func inherit(_ identity: VolumeIdentity?, copy name: String) throws {
        if let identity {
            guard data(of: name)?.identity != identity else { return }
            try identities.assign(identity, .task, isWritten: false, to: name)
        }
    }

    /// Adds a transfer to the history of its copy, before that becomes the volume. A repetition changes nothing. The
    /// caller must hold the name's lock in `turns`.
    func noteHandover(_ transfer: TransferID, of name: String) throws {
        try checkData(of: name)
        guard let data = data(of: name) else {
            // The managers accept it as they do files that a user has brought.
            return try identities.assign(.random(), .user, isWritten: true, to: name)
        }
        try identities.assign(data.identity.after(transfer), .task, isWritten: data.isWritten, to: name)
    }
}

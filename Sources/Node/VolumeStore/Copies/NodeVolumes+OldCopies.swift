import AgentCore
import ClusterModel
import LinuxSystem
import Logging
package import Primitives
import TreeSync

/// Old copies: the aside volumes that expire. See ``OldCopyRule``.
extension NodeVolumes {
    /// Ends a volume or a copy that its transfer no longer needs. The caller must hold the name's lock in `turns`.
    func retire(_ volume: Volume) async throws {
        guard let entry = catalog[volume.name].flatMap({ described($0, isExact: true) }),
            let expiry = OldCopyRule.expiry(of: entry, now: Clock.wallTime)
        else { return try await delete(volume) }
        do throws(Failure) {
            try keepAside(volume, until: expiry)
        } catch {
            // A full disk takes no new record of the volume, and would lose the old copy at once.
            guard isShortOfRoom, catalog[volume.name] != nil else { throw error }
            try await delete(volume)
        }
    }

    /// Ends the expiry of an old copy that a task mounts by its name. The caller must hold the name's lock in `turns`.
    func endExpiry(of name: String) throws {
        guard catalog.expiry(of: name) != nil, var volume = try folders.find(name) else { return }
        volume.definition.labels[VolumeFolders.expiryLabel] = nil
        try folders.write(volume.definition, created: volume.created, of: name)
        catalog.add(volume)
    }

    /// Deletes the old copies whose time has passed. Only the managers know whether one is all that is left of a
    /// task's data.
    ///
    /// - Throws: the error of `wanted`; nothing is deleted then.
    func removeExpired(sparing wanted: @Sendable () async throws -> [String]) async throws {
        let expired = catalog.oldCopies.filter { catalog.expiry(of: $0).map { $0 <= Clock.wallTime } == true }
        if expired.isEmpty { return }
        let spared = Set(try await wanted())
        for name in expired where !spared.contains(name) { await removeOldCopy(name, because: "it has expired") }
    }

    /// Deletes old copies, oldest first, while their disk is short of room.
    public func relieveDisk() async {
        for name in catalog.oldCopies where isShortOfRoom {
            await removeOldCopy(name, because: "the disk is short of room")
        }
    }

    /// Deletes old copies, oldest first, until the disk has room for new data. All stay if that would not be enough.
    package func makeRoom(forBytes bytes: UInt64) async throws {
        func usableBytes() throws -> UInt64 { try DiskRoom(at: folders.path).usableBytes }
        let names = catalog.oldCopies
        guard !names.isEmpty, try usableBytes() < bytes else { return }
        let roots = names.map(folders.data)
        // A copy that vanishes meanwhile fails the measurement, and has made room itself.
        let held = try? await OwnThread.run("volume-size") { try TreeSurvey(of: roots).bytes }
        if let held, try usableBytes() + held < bytes { return }
        for name in names where try usableBytes() < bytes {
            await removeOldCopy(name, because: "other data needs its room")
        }
    }

    private var isShortOfRoom: Bool {
        guard let room = try? DiskRoom(at: folders.path), !room.isReadOnly else { return false }
        return OldCopyRule.isShort(free: room.free, total: room.total)
    }

    private func removeOldCopy(_ name: String, because reason: String) async {
        do {
            try await turns.take(name) { [self] in
                // A disk that went aside with its volume frees no room here. While it is away, the copy's record
                // recognizes it at its former place.
                guard catalog.expiry(of: name) != nil, claims.users(of: name).isEmpty,
                    (try? LocalMounts.isMounted(folders.data(name))) != true, (try? checkData(of: name)) != nil,
                    let volume = try folders.find(name)
                else { return }
                try await delete(volume)
                log.notice("the old copy \(name) was deleted: \(reason)")
                onChange()
            }
        } catch { log.error("cannot delete the old copy \(name): \(error)") }
    }
}

extension Volume {
    /// Nil unless the volume is an old copy. After a crash, one that was about to become such still has its own name.
    package var expiresAt: Timestamp? {
        guard let former = definition.labels[VolumeFolders.asideLabel], former != name else { return nil }
        return definition.labels[VolumeFolders.expiryLabel].flatMap { Timestamp(rfc3339: $0) }
    }
}

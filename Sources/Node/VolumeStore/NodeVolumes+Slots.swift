import AgentCore
public import ClusterModel
import LinuxSystem
import Logging
public import Primitives
import Synchronization

/// Anonymous volumes that a service's task passes on to the next task of its slot.
extension NodeVolumes {
    private func volumes(of slot: VolumeSlot) -> SlotVolumes {
        let all = catalog.volumes(of: slot).map { name in
            SlotVolumes.Entry(
                name: name, content: identities.wasWritten(name) ? .written : content(of: name),
                isOutlived: folders.isOutlived(name))
        }
        return SlotVolumes(newestFirst: all) { claims.use(of: $0, besides: "") }
    }

    /// The slot's volume to inherit; nil if the container gets a new one.
    func inherited(_ inheritance: VolumeInheritance, by user: VolumeUser) -> String? {
        volumes(of: inheritance.slot).inherited(startsAfterFormer: inheritance.startsAfterFormer) {
            claims.use(of: $0, besides: user.id)
        }
    }

    /// See ``SlotVolumes/current``.
    func current(of slot: VolumeSlot) -> String? { volumes(of: slot).current }

    /// Marks the volume of an ended container if its slot goes on with another one.
    func noteEnd(of container: String, on name: String) {
        guard let slot = catalog.slot(of: name),
            volumes(of: slot).isOutlived(name, use: { claims.use(of: $0, besides: container) })
        else { return }
        markOutlived(name)
    }

    /// Marks the volumes that a container's slot leaves for those on which it starts.
    private func noteStart(of container: String) {
        for claim in claims[container]?.claims ?? [] where claim.isAnonymous {
            guard let slot = catalog.slot(of: claim.volume) else { continue }
            let left = volumes(of: slot).outlived(byStartOn: claim.volume) { claims.use(of: $0, besides: container) }
            left.forEach(markOutlived)
        }
    }

    private func markOutlived(_ name: String) {
        do {
            try folders.markOutlived(name)
        } catch { log.error("cannot mark the volume \(name), whose slot goes on with another one: \(error)") }
    }

    /// Whether a prepared container has another anonymous volume than the one with its slot's data.
    ///
    /// - Parameter bindings: its task's present ones.
    package func hasOutdatedVolume(_ container: String, bindings: [VolumeBinding]) -> Bool {
        (claims[container]?.claims ?? []).contains { (claim: VolumeClaim) -> Bool in
            guard claim.isAnonymous, let slot = catalog.slot(of: claim.volume) else { return false }
            return volumes(of: slot).outdates(claim.volume, bound: bindings.at(claim.target)?.volume) {
                claims.use(of: $0, besides: container)
            }
        }
    }

    /// Releases the claims of a task that never ran. Otherwise it would keep its slot's volumes in use.
    public func withdraw(_ container: String) async {
        await unmount(for: container)
        guard let user = claims[container]?.user, user.kind == .task else { return }
        do {
            try await release(container)
        } catch { log.error("volumes of \(user.name), which never ran: \(error)") }
    }

    /// Marks the unused slot volumes of a removed service for delayed removal, including those whose tasks were removed
    /// earlier.
    public func abandon(_ service: ServiceID) {
        for name in catalog.ofSlots
        where catalog.service(of: name) == service && claims.users(of: name).isEmpty && catalog.copy(of: name) == nil {
            do {
                try folders.abandon(name)
            } catch { log.error("cannot mark the volume \(name), which no task wants any more: \(error)") }
        }
        serviceEnds.withLock { _ = $0?.yield() }
    }

    /// Whether an anonymous volume is reserved for a later task, although no container uses it now.
    public func isAwaited(_ volume: Volume) -> Bool {
        volume.slot != nil && folders.abandonedAt(volume.name) == nil && isWritten(volume.name)
    }

    private func content(of volume: String) -> SlotVolumes.Content {
        writes.content(of: folders.data(volume), filledAt: folders.fillMarker(volume))
    }

    /// Whether the volume contains data that did not come from an image.
    package func isWritten(_ volume: String) -> Bool {
        identities.wasWritten(volume) || content(of: volume) == .written
    }

    /// Lets the container's empty anonymous volumes at these paths count as written. One with its image's files does
    /// not, so that the next image still renews it.
    package func countAsWritten(at targets: [String], of container: String) async throws {
        for claim in claims[container]?.claims ?? []
        where claim.isAnonymous && targets.contains(where: { $0.pathNames == claim.target.pathNames }) {
            try await turns.take(claim.volume) { [self] in
                guard let volume = try folders.find(claim.volume), volume.slot != nil, isEmpty(volume),
                    let data = data(of: volume.name), !data.isWritten
                else { return }
                try identities.assign(data.identity, .task, isWritten: true, to: volume.name)
            }
        }
    }

    /// Whether another task may write to one of the container's anonymous volumes.
    package func sharesSlotVolume(_ container: String) -> Bool {
        (claims[container]?.claims ?? []).contains {
            $0.isAnonymous && claims.use(of: $0.volume, besides: container) != .unused
        }
    }

    /// Waits until no other task writes to the container's anonymous volumes, and makes it their writer. Call before
    /// the start: the container may have been created while its predecessor ran.
    ///
    /// - Throws: ``Failure`` naming the other task, if it does not exit in time.
    public func awaitHandover(to container: String) async throws {
        let end = Clock.now + VolumeLimits.handoverTimeout
        while let (other, target) = claims.beginWriting(container) {
            guard Clock.now < end else {
                let remedy =
                    other.serviceName.flatMap { $0 == claims[container]?.user.serviceName ? nil : $0 }
                    .map { "if this service replaces \($0), run \(Remedy.removeService($0))" }
                    ?? "stop it first, or give the service the label \(SlotHomes.label)=false, with which each task "
                    + "gets an empty volume"
                throw Failure(
                    .failedPrecondition,
                    "\(other.name) still writes to the volume for \(target), and two tasks must not: \(remedy)")
            }
            try await Clock.sleep(for: VolumeLimits.handoverInterval)
        }
        noteStart(of: container)
    }

    /// The name of the volume that a container has at a target.
    public func name(at target: String, in container: String) -> String? {
        claims[container]?.claims.first { $0.target == target }?.volume
    }

    /// Records for the managers which named volumes a service mounts at its image's data paths (`VOLUME`). A second
    /// instance would corrupt a database there.
    public func note(ownData: Set<String>, among names: [String], of service: ServiceID) {
        for name in names { catalog.note(ownData.contains(name), in: name, of: service) }
    }

    /// Assigns a volume to a slot unless the slot has one. For tasks of an earlier swarmd that had no slot volumes.
    public func assign(_ name: String, to slot: VolumeSlot) async throws {
        try await turns.take(name) { [self] in
            guard catalog.volumes(of: slot).isEmpty, let volume = try folders.find(name), volume.slot == nil else {
                return
            }
            let labelled = try folders.relabel(volume, slot.labels)
            // The format of a task's name, without its id.
            catalog.use(labelled, by: "\(slot.serviceName).\(slot.number).", now: Clock.wallTime)
        }
    }

    /// Removes expired abandoned volumes and old copies at intervals, until cancelled.
    ///
    /// - Parameter wanted: asks the managers for the node's volumes that services name or wait for.
    public func expireAbandoned(sparing wanted: @Sendable () async throws -> [String]) async {
        while (try? await Clock.sleep(for: VolumeLimits.abandonedInterval)) != nil {
            do {
                try await removeAbandoned(sparing: wanted)
                try await removeExpired(sparing: wanted)
            } catch { log.info("old copies and the volumes of removed services stay for now: \(error)") }
        }
    }

    /// Removes abandoned volumes whose retention period has expired. Only the managers know that a renamed service
    /// waits for one, which then begins its period anew.
    ///
    /// - Throws: the error of `wanted`; nothing is removed then.
    func removeAbandoned(sparing wanted: @Sendable () async throws -> [String]) async throws {
        let abandoned = catalog.ofSlots.filter { folders.abandonedAt($0) != nil }
        if abandoned.isEmpty { return }
        let spared = Set(try await wanted())
        let limit = Clock.wallTime - VolumeLimits.abandonedRetention
        for name in abandoned {
            do {
                try await turns.take(name) { [self] in
                    guard let time = folders.abandonedAt(name) else { return }
                    // The managers cannot name a volume whose disk is away, because the node does not report it.
                    if spared.contains(name) || (try? checkData(of: name)) == nil {
                        try folders.renewAbandonment(name)
                    } else if time < limit, claims.users(of: name).isEmpty, let volume = try folders.find(name),
                        !outlastsRetention(volume)
                    {
                        try await removeHere(volume, force: false)
                    }
                }
            } catch { log.error("the volume \(name), which no task wants any more: \(error)") }
        }
    }

    /// A known database's volume stays until a user removes it, unless its stack has the two dashes of a preview.
    private func outlastsRetention(_ volume: Volume) -> Bool {
        guard let target = volume.slot?.target, ContainerSpec.isDatabaseFolder(target) else { return false }
        return catalog[volume.name]?.stack.contains("--") != true
    }
}

extension VolumeUser {
    /// A task's name is `SERVICE.SLOT.ID`.
    fileprivate var serviceName: Substring? { kind == .task ? name.prefix { $0 != "." } : nil }
}

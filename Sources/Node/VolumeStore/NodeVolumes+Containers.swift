import AgentCore
public import ClusterModel
import LinuxSystem
import Logging
import Primitives
import SettingParsers
import Synchronization

/// A container's request for a volume.
public struct VolumeRequest: Hashable, Sendable {
    /// Empty generates a name.
    public var name: String
    /// The volume is created for this container and removed with it, unless later tasks inherit it.
    public var isAnonymous: Bool
    public var inheritance: VolumeInheritance?
    /// Nil for a plain container.
    package var slot: VolumeTransfer.Slot?
    /// The data that the volume must have. Such a volume is never created.
    package var binding: VolumeBinding?
    /// The anonymous volume counts as written from its creation, so that the managers record it before the task starts.
    package var holdsDatabase = false
    /// The mount point in the container.
    public var target: String
    public var definition: VolumeDefinition
    /// Fill an empty volume with the image's content at the target.
    public var copiesImageContent: Bool
    /// A directory of the volume that is filled in the same way, because only it is mounted.
    package var filledSubpath: String?
    package var isReadOnly = false

    public init(
        name: String, target: String, definition: VolumeDefinition = VolumeDefinition(),
        copiesImageContent: Bool = true, isAnonymous: Bool = false, inheritance: VolumeInheritance? = nil
    ) {
        self.name = name
        self.isAnonymous = isAnonymous || name.isEmpty
        self.target = target
        self.definition = definition
        self.copiesImageContent = copiesImageContent
        self.inheritance = inheritance
    }
}

/// A plain directory volume, bound at a target in a container.
struct BoundFolder: Hashable, Sendable {
    var user: String
    var target: String
}

extension NodeVolumes {
    /// Creates missing volumes, and claims all of them for a container until
    /// ``release(_:removingAnonymous:isSlotGone:)``.
    ///
    /// A repeated call for the same container resumes an interrupted one.
    ///
    /// - Returns: the volumes, in the order of `wishes`.
    @discardableResult
    public func claim(_ wishes: [VolumeRequest], for user: VolumeUser) async throws -> [Volume] {
        var volumes: [Volume] = []
        for wish in wishes {
            let isAnonymous = wish.isAnonymous
            let name = name(of: wish, for: user)
            var definition = wish.definition
            for label in definition.policyLabels.keys { definition.labels[label] = nil }
            if isAnonymous { definition.labels[VolumeName.anonymousLabel] = "" }
            if let slot = wish.inheritance?.slot { definition.labels.merge(slot.labels) { $1 } }
            let wanted = definition
            let isTask = user.kind == .task
            let isOfTaskAlone = isTask && isAnonymous && wish.inheritance == nil
            if let binding = wish.binding {
                discover()
                try await carryOutChoice(of: binding, labels: wanted.labels)
            }
            volumes.append(
                try await whenClaimable(name, by: user, in: wish.slot) { [self] in
                    if let binding = wish.binding { try check(binding, isStarting: false) }
                    // A task's private volumes need not be durable: the task does not survive a power failure.
                    let volume = try await make(name, wanted, isDurable: !isOfTaskAlone, mayRedefine: isTask)
                    // An anonymous mount may be bound to a named volume, which must outlive the container.
                    let isNamed = wish.binding != nil && volume.definition.labels[VolumeName.anonymousLabel] == nil
                    if wish.binding != nil, !isNamed, let slot = wish.inheritance?.slot { try rehome(volume, to: slot) }
                    if !isOfTaskAlone { try noteClaim(of: name, byTask: isTask) }
                    if wish.holdsDatabase, wish.binding == nil, let data = data(of: name), !data.isWritten {
                        try identities.assign(data.identity, .task, isWritten: true, to: name)
                    }
                    try folders.reclaim(name)
                    if let inheritance = wish.inheritance { claims.setPrepared(inheritance.startsAfterFormer, user.id) }
                    try claims.change(user, isDurable: !isTask) { record in
                        record.user = user
                        record.hasEnded = false
                        guard !record.claims.contains(where: { $0.target == wish.target && $0.volume == name }) else {
                            return
                        }
                        // An interrupted attempt may have had no binding yet.
                        if wish.binding != nil { record.claims.removeAll { $0.target == wish.target } }
                        record.claims.append(
                            VolumeClaim(
                                volume: name, target: wish.target, copiesImageContent: wish.copiesImageContent,
                                isAnonymous: isAnonymous && !isNamed, filledSubpath: wish.filledSubpath,
                                isReadOnly: wish.isReadOnly))
                    }
                    return volume
                })
        }
        if user.kind == .task, !wishes.isEmpty { watchFirstWrites() }
        return volumes
    }

    private func name(of wish: VolumeRequest, for user: VolumeUser) -> String {
        guard wish.isAnonymous else { return wish.name }
        if let binding = wish.binding { return binding.volume }
        let known = claims[user.id]?.claims.first { $0.target == wish.target && $0.isAnonymous }
        if let name = known?.volume ?? wish.inheritance.flatMap({ inherited($0, by: user) }) { return name }
        return wish.name.isEmpty ? VolumeName.random() : wish.name
    }

    /// Mounts a container's volumes before it starts, and fills empty ones with the image's content.
    ///
    /// - Parameters:
    ///   - layers: the image's layer directories, topmost first; empty copies nothing.
    ///   - user: the user of the container's process; see ``FolderOwner``.
    ///   - isConfined: refuses a volume that binds a folder through a link; see ``ConfinedBind``.
    /// - Returns: the directories to bind, by target.
    public func mount(
        for container: String, filling layers: [String] = [], runningAs user: String = "", isConfined: Bool = false
    ) async throws -> [String: String] {
        guard let record = claims[container] else { return [:] }
        do {
            var folders: [String: String] = [:]
            var fillings: [VolumeFilling] = []
            for claim in record.claims {
                let folder = try await turns.take(claim.volume) { [self] in
                    try await mount(claim, for: record.user, isConfined: isConfined)
                }
                folders[claim.target] = folder
                // A copy gets all its files from its source.
                if claim.copiesImageContent || claim.filledSubpath != nil, catalog.copy(of: claim.volume) == nil {
                    fillings.append(VolumeFilling(claim, at: folder, self.folders, user: user))
                }
            }
            try await content.fill(fillings.filter { $0.subpath == nil }, from: layers)
            // A subpath of such a volume stands for a bind inside the folder, whose source would be created too.
            for claim in record.claims where claim.volume.contains(VolumeName.folderInfix) {
                guard let path = claim.filledSubpath, let folder = folders[claim.target] else { continue }
                try await OwnThread.run("volumes") { try Self.create(path, in: folder) }
            }
            try await content.fill(fillings.filter { $0.subpath != nil }, from: layers)
            return folders
        } catch {
            await unmount(for: container)
            throw error
        }
    }

    /// Leaves a file at the path as it is.
    private static func create(_ subpath: String, in folder: String) throws(Failure) {
        do throws(Errno) { _ = try AnchoredFolder(path: folder).createFolders(subpath) } catch {
            guard error != .notDirectory else { return }
            throw Failure(.internal, "cannot create \(subpath) in \(folder): \(error)")
        }
    }

    /// The caller must hold the volume's lock in `turns`.
    private func mount(_ claim: VolumeClaim, for user: VolumeUser, isConfined: Bool) async throws -> String {
        guard let volume = try folders.find(claim.volume) else {
            throw Failure(.notFound, "the volume \(claim.volume) for \(claim.target) is gone")
        }
        let attributes = ["container": user.id, "destination": claim.target]
        let driver = volume.definition.driver
        if driver.isEmpty {
            let data = folders.data(volume.name)
            if let mount = try LocalVolumeMount(volume.definition.options) {
                // Record first, so that every mount has a known user even if the daemon exits here.
                try note(claim, of: user, mount: volume.name, isDurable: false)
                try await OwnThread.run("volumes") {
                    if try !LocalMounts.isMounted(data) { try LocalMounts.mount(volume.name, mount, at: data) }
                    if isConfined, MountArguments(mount).flags.contains(.bind) {
                        try ConfinedBind.check(mount.device, isMountedAt: data)
                    }
                }
            } else {
                bound.withLock { _ = $0.insert(BoundFolder(user: user.id, target: claim.target)) }
                identities.noteMount(of: volume.name, by: user.id)
                try await unusedReads.interrupt(volume.name)
            }
            report("mount", volume, attributes, of: user)
            return data
        }
        if let old = claims[user.id]?.claims.first(where: { $0.target == claim.target })?.mount {
            await undo(PendingUnmount(driver: driver, volume: volume.name, mount: old), of: user)
        }
        let id = VolumeName.random()
        // Durable: a plugin may have attached a disk to this machine, and expects the unmount even after a power
        // failure.
        try note(claim, of: user, mount: id, isDurable: true)
        do throws(PluginFault) {
            let folder = try await plugins.mount(volume.name, id: id, in: driver)
            // Record the directory for container inspection.
            try? note(claim, of: user, mount: id, folder: folder, isDurable: false)
            report("mount", volume, attributes, of: user)
            return folder
        } catch {
            // If the outcome is unknown, keep the record so that an unmount follows.
            if error.kind != .unknown { try note(claim, of: user, mount: nil, isDurable: false) }
            throw error.failure
        }
    }

    private func note(
        _ claim: VolumeClaim, of user: VolumeUser, mount: String?, folder: String? = nil, isDurable: Bool
    ) throws(Failure) {
        try claims.change(user, isDurable: isDurable || user.kind == .container) { record in
            guard let position = record.claims.firstIndex(where: { $0.target == claim.target }) else { return }
            record.claims[position].mount = mount
            record.claims[position].folder = folder
        }
    }

    /// Undoes ``mount(for:filling:runningAs:isConfined:)`` after the container has exited. Idempotent.
    public func unmount(for container: String) async {
        identities.noteUnmount(by: container)
        guard let record = claims[container] else { return }
        for claim in record.claims {
            let folder = BoundFolder(user: container, target: claim.target)
            if bound.withLock({ $0.remove(folder) }) != nil, let volume = try? folders.find(claim.volume) {
                report("unmount", volume, ["container": container], of: record.user)
                if claim.isAnonymous { noteEnd(of: container, on: volume.name) }
            }
            guard claim.mount != nil else { continue }
            do {
                try await turns.take(claim.volume) { [self] in try await unmount(claim, for: record.user) }
            } catch { log.error("\(error)") }
        }
        guard record.user.kind == .task else { return }
        do {
            try claims.noteEnd(of: record.user)
        } catch { log.error("\(error)") }
    }

    /// The caller must hold the volume's lock in `turns`.
    private func unmount(_ claim: VolumeClaim, for user: VolumeUser) async throws {
        // Another call may have done it while this one waited.
        guard let mount = claims[user.id]?.claims.first(where: { $0.target == claim.target })?.mount else { return }
        let volume = try folders.find(claim.volume)
        if let volume, !volume.definition.driver.isEmpty {
            await undo(PendingUnmount(driver: volume.definition.driver, volume: claim.volume, mount: mount), of: user)
        } else if !claims.isMounted(claim.volume, besides: user.id, claim.target) {
            let data = folders.data(claim.volume)
            try await OwnThread.run("volumes") { try LocalMounts.unmount(claim.volume, at: data) }
        }
        try note(claim, of: user, mount: nil, isDurable: false)
        if let volume { report("unmount", volume, ["container": user.id], of: user) }
    }

    /// Asks a plugin to unmount. If the request does not get through, it is persisted and retried.
    private func undo(_ unmount: PendingUnmount, of user: VolumeUser) async {
        do throws(PluginFault) {
            try await plugins.unmount(unmount.volume, id: unmount.mount, in: unmount.driver)
        } catch {
            log.warning("\(error.failure)")
            // No retry after a refusal: the plugin has received the request.
            guard error.kind != .refused else { return }
            do {
                try claims.change(user, isDurable: true) { record in
                    if !record.owed.contains(unmount) { record.owed.append(unmount) }
                }
            } catch { log.error("\(error)") }
            retryPendingUnmounts()
        }
    }

    /// Releases a removed container's volumes, and removes those that were created only for it.
    ///
    /// - Parameter isSlotGone: whether the service will not replace the container.
    public func release(
        _ container: String, removingAnonymous: Bool = true, isSlotGone: Bool = false
    ) async throws {
        await unmount(for: container)
        guard let record = claims[container] else { return }
        for claim in record.claims {
            try await turns.take(claim.volume) { [self] in
                try claims.change(record.user, isDurable: record.user.kind == .container) { record in
                    record.claims.removeAll { $0.target == claim.target }
                }
                guard claim.isAnonymous, removingAnonymous, (try? checkUsable(claim.volume)) != nil,
                    let volume = try folders.find(claim.volume)
                else { return }
                if let slot = volume.slot, isWritten(volume.name) {
                    // Removing a replacement task that was never needed leaves the slot's volume in use.
                    let isWanted = !isSlotGone || claims.use(of: volume.name, besides: container) != .unused
                    if !isWanted || current(of: slot) != volume.name { try folders.abandon(volume.name) }
                } else if claims.users(of: volume.name).isEmpty {
                    try await removeHere(volume, force: false)
                }
            }
        }
    }

    /// Mounts volumes temporarily, without a container. Plain directory volumes need no mount.
    ///
    /// - Parameters:
    ///   - user: the user's name in messages.
    ///   - isConfined: whether the volumes are a confined task's; see ``ConfinedBind``.
    ///   - body: receives the directories of the mounted volumes, by name.
    public func withMounts<Result: Sendable>(
        of names: [String], for user: String, isConfined: Bool = false,
        _ body: @Sendable ([String: String]) async throws -> Result
    ) async throws -> Result {
        let mounted = try names.filter { try folders.find($0)?.definition.isFolder == false }
        if mounted.isEmpty { return try await body([:]) }
        // Claim as a task, so that the next daemon releases the claim if this one exits first.
        var user = VolumeUser(.task, id: VolumeName.random(), name: user)
        user.isGuest = true
        let wishes = mounted.map { VolumeRequest(name: $0, target: $0, copiesImageContent: false) }
        do {
            try await claim(wishes, for: user)
            let result = try await body(try await mount(for: user.id, isConfined: isConfined))
            try await release(user.id)
            return result
        } catch {
            try? await release(user.id)
            throw error
        }
    }

    /// Claims volumes for a running container that has no claims, because it was started by an earlier swarmd that
    /// recorded none.
    ///
    /// - Parameter anonymousPrefix: the name prefix of the volumes that are removed with the container.
    public func adopt(_ names: [String], anonymousPrefix: String, for user: VolumeUser) throws {
        guard claims[user.id] == nil else { return }
        let own = try folders.names().filter { $0.hasPrefix(anonymousPrefix) }
        let found = Set(names).subtracting(own).sorted().filter { (try? folders.find($0)) != nil }
        try claims.change(user, isDurable: false) { record in
            record.claims = (found + own).map { name in
                // The real target no longer matters.
                VolumeClaim(
                    volume: name, target: name, copiesImageContent: false, isAnonymous: name.hasPrefix(anonymousPrefix))
            }
        }
    }

    /// Reconciles mounts and claims with the existing containers after a daemon start.
    ///
    /// - Parameter containers: all containers of this kind, and whether each is running.
    public func settle(_ kind: VolumeUser.Kind, _ containers: [String: Bool]) async {
        for record in claims.all where record.user.kind == kind {
            switch containers[record.user.id] {
            case true:
                let folders = record.claims.filter { $0.mount == nil }
                bound.withLock { $0.formUnion(folders.map { BoundFolder(user: record.user.id, target: $0.target) }) }
                for claim in record.claims {
                    identities.noteMount(of: claim.volume, by: record.user.id)
                    if let volume = try? self.folders.find(claim.volume) { noteUse(of: volume, by: record.user) }
                }
            case false: await unmount(for: record.user.id)
            case nil:
                do {
                    try await release(record.user.id)
                } catch { log.error("volumes of \(record.user.name), which is gone: \(error)") }
            }
        }
    }
}

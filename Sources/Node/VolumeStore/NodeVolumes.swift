public import ClusterModel
import LinuxSystem
public import Logging
import Primitives
import SettingParsers
package import Synchronization

/// This node's volumes: plain directories, mounts of the `local` driver, and plugin volumes.
///
/// A container claims its volumes when it is created and releases them when it is removed; in between they are mounted
/// and unmounted for it. Claims and mounts are persisted, so that a restarted daemon can resume.
public final class NodeVolumes: Sendable {
    package let folders: VolumeFolders
    let plugins: VolumePlugins
    package let claims: VolumeClaims
    package let turns = Turns()
    package let content: VolumeContent
    package let catalog: VolumeCatalog
    let writes = VolumeWrites()
    package let identities: VolumeIdentities
    package let unusedReads = UnusedReads()
    let removals: RemovedVolumes
    /// The directories that ``discover()`` has examined.
    let discovered = Mutex<Set<String>>([])
    let arrivals = Mutex<[String: DataArrival]>([:])
    /// Held while a restore swaps a volume. A report from between the two renames would lack the volume, and the
    /// managers would let its standby copy take over with the replaced data.
    package let swapping = Mutex(())
    let writeWatch = Mutex<Task<Void, Never>?>(nil)
    package let log: Logger
    let onEvent: @Sendable (VolumeEvent) -> Void
    let debts = UnmountRetryState()
    /// Directory volumes of running containers. They need no unmount, but an `unmount` event is still emitted.
    let bound = Mutex<Set<BoundFolder>>([])
    /// The transfers of the node's current orders.
    package let transfers = Mutex<[(transfer: VolumeTransfer, isSource: Bool)]>([])
    /// Told about changes that the managers wait for.
    package let observer = Mutex<(@Sendable () -> Void)?>(nil)
    /// Told when a task of a removed service has released its volumes.
    let serviceEnds = Mutex<AsyncStream<Void>.Continuation?>(nil)

    /// - Parameter folder: the volumes' root directory; created if missing.
    public convenience init(
        folder: String, plugins: PluginFolders = .docker, log: Logger,
        onEvent: @escaping @Sendable (VolumeEvent) -> Void = { _ in }
    ) {
        self.init(
            folder: folder, plugins: plugins, longestCall: VolumeLimits.pluginLongCall, log: log, onEvent: onEvent)
    }

    init(
        folder: String, plugins: PluginFolders, longestCall: Duration, log: Logger,
        onEvent: @escaping @Sendable (VolumeEvent) -> Void
    ) {
        folders = VolumeFolders(path: folder)
        self.plugins = VolumePlugins(plugins, longestCall: longestCall)
        claims = VolumeClaims(folder: "\(folder)/.claims")
        content = VolumeContent(mountPoint: "\(folder)/.image")
        catalog = VolumeCatalog(folder: folder)
        identities = VolumeIdentities(folders, writes, log: log)
        removals = RemovedVolumes(file: "\(folder)/.removed")
        self.log = log
        self.onEvent = onEvent
    }

    /// Loads the state of an earlier run of the daemon. Call once, before any other method.
    public func open() throws {
        for fault in try claims.load() {
            log.warning("what a container's volumes were is not known any more: \(fault) was damaged")
        }
        for fault in folders.removeLeftovers() { log.error("cannot remove what is left of a volume: \(fault)") }
        do { try removals.load() } catch { log.error("removed volumes count as lost: \(error)") }
        for name in try folders.names() where register(name) {
            do { try checkData(of: name) } catch { log.error("\(error)") }
        }
        retryPendingUnmounts()
        watchFirstWrites()
    }

    /// Adds a volume to the catalog as it is on the disk.
    ///
    /// - Returns: false if it is missing, or its record is unreadable.
    @discardableResult
    package func register(_ name: String) -> Bool {
        // A volume that is being kept aside has its new name before it loses the markers of a copy or a lock.
        identities.excludingRenames {
            guard let volume = try? folders.find(name) else { return false }
            catalog.add(volume, copy: copy(name))
            if folders.isLocked(name) { catalog.setLocked(true, name) }
            return true
        }
    }

    private func copy(_ name: String) -> VolumeCopy? {
        do { return try folders.copy(name) } catch {
            log.error("the copy of the volume \(name) is not used: \(error)")
            // No order names this transfer, so the data is kept aside.
            return VolumeCopy(transfer: TransferID(value: 0), stage: .consistent)
        }
    }

    package func onChange() { observer.withLock { $0 }?() }

    // MARK: Queries

    /// - Returns: the volumes, and a warning for each unresponsive plugin or damaged record. A volume with a damaged
    ///   record is listed as a plain directory.
    public func list() async throws -> (volumes: [Volume], warnings: [String]) {
        var found: [String: Volume] = [:]
        var warnings: [String] = []
        for name in try folders.names() {
            do throws(Failure) {
                found[name] = try folders.find(name)
            } catch {
                warnings.append(error.message)
                found[name] = Volume(name: name, definition: VolumeDefinition(), mountpoint: folders.data(name))
            }
        }
        let drivers = plugins.names
        let answers = await drivers.concurrentMap { [plugins] driver -> Result<[PluginAnswer.Volume], PluginFault> in
            do throws(PluginFault) { return .success(try await plugins.list(driver)) } catch { return .failure(error) }
        }
        for (driver, answer) in zip(drivers, answers) {
            switch answer {
            case .success(let volumes):
                for entry in volumes {
                    guard let name = entry.Name, !name.isEmpty else { continue }
                    var volume = found[name] ?? Volume(name: name, definition: VolumeDefinition(driver: driver))
                    guard volume.definition.driver == driver else { continue }
                    volume.tell(entry, scope: plugins.scope(of: driver))
                    found[name] = volume
                }
            case .failure(let fault) where fault.kind != .refused: warnings.append(fault.failure.message)
            case .failure: break
            }
        }
        return (found.sorted { $0.key < $1.key }.map(\.value), warnings)
    }

    public func find(_ name: String) async throws -> Volume {
        guard var volume = try await existing(name) else { throw Failure(.notFound, "get \(name): no such volume") }
        let driver = volume.definition.driver
        if !driver.isEmpty,
            let answer = try? await plugins.find(name, in: driver, timeLimit: VolumeLimits.pluginQueryTimeout)
        {
            volume.tell(answer, scope: plugins.scope(of: driver))
        }
        return volume
    }

    /// The containers that prevent the volume's removal.
    public func users(of name: String) -> [VolumeUser] { claims.users(of: name) }

    /// The number of containers that have the volume. Exited tasks count, so that prune keeps their volumes, as in
    /// Docker.
    public func holders(of name: String) -> Int { claims.holders(of: name) }

    /// The host path of a volume's data; empty if only its plugin could tell.
    public func folder(of name: String) -> String {
        let mounted = claims.all.lazy.flatMap(\.claims).first { $0.volume == name && $0.folder != nil }
        if let folder = mounted?.folder { return folder }
        return (try? folders.find(name))?.mountpoint ?? ""
    }

    /// Whether a host path contains the volumes' directory or is inside it. Symlinks are not followed, because the file
    /// system may hang.
    public func mayHaveMounts(below path: String) -> Bool {
        let names = path.pathNames
        return folders.places.contains { $0.starts(with: names) || names.starts(with: $0) }
    }

    /// The volume's driver, if it is known without asking a plugin.
    public func driver(of name: String) -> String? { (try? folders.find(name))?.definition.driverName }

    /// `local`, and the plugins on this node.
    public var drivers: [String] { [VolumeDefinition.localDriver] + plugins.names }

    /// Finds a volume that is recorded here, or that a plugin has from elsewhere.
    private func existing(_ name: String) async throws -> Volume? {
        if let volume = try folders.find(name) { return volume }
        let drivers = plugins.names
        guard !drivers.isEmpty else { return nil }
        let holders = await drivers.concurrentMap { [plugins] driver -> String? in
            let answer = try? await plugins.find(name, in: driver, timeLimit: VolumeLimits.pluginQueryTimeout)
            return answer?.Name == name ? driver : nil
        }
        return holders.compactMap { $0 }.min().map { Volume(name: name, definition: VolumeDefinition(driver: $0)) }
    }

    // MARK: Creating and removing

    /// Creates a volume; an existing one is kept with its data.
    ///
    /// - Parameter name: empty generates a name.
    /// - Throws: ``Failure`` `conflict` if it exists with a different definition.
    public func create(_ name: String, _ definition: VolumeDefinition) async throws -> Volume {
        var definition = definition
        if name.isEmpty { definition.labels[VolumeName.anonymousLabel] = "" }
        let wanted = definition
        let name = name.isEmpty ? VolumeName.random() : name
        defer { onChange() }
        return try await turns.take(name) { [self] in
            try checkUsable(name)
            let volume = try await make(name, wanted, isDurable: true, mayRedefine: false)
            // A user who brings lost data back needs the directory. If that fails, the next mount reports it.
            if volume.definition.isFolder { try? File.createFolders(volume.mountpoint) }
            return volume
        }
    }

    /// The caller must hold the name's lock in `turns`.
    func make(
        _ name: String, _ definition: VolumeDefinition, isDurable: Bool, mayRedefine: Bool
    ) async throws -> Volume {
        try VolumeName.check(name)
        try definition.check()
        let driver = definition.driver
        if let volume = try await driver.isEmpty ? existing(name) : folders.find(name) {
            let isFree = mayRedefine && !claims.isMounted(name)
            switch try VolumeConflict.judge(volume, definition, isFree: isFree, isEmpty: isEmpty(volume)) {
            case .redefine: return try folders.redefine(volume, as: definition)
            case .keep where volume.definition.driver.isEmpty: return volume
            case .keep:
                // Another node may have removed it from the plugin.
                if try await findOrFail(name, in: volume.definition.driver) { return try remember(volume, isDurable) }
                try folders.remove(name)
                return try await make(name, volume.definition, isDurable: isDurable, mayRedefine: false)
            }
        }
        if !driver.isEmpty, try await !findOrFail(name, in: driver) {
            do throws(PluginFault) {
                try await plugins.create(name, definition.options, in: driver)
            } catch { throw error.failure }
        }
        // The directory of a former volume may have vanished.
        catalog.remove(name)
        let volume = try folders.make(name, definition, now: Clock.wallTime, isDurable: isDurable)
        report("create", volume)
        return volume
    }

    func noteUse(of volume: Volume, by user: VolumeUser?) {
        catalog.use(volume, by: user?.kind == .task && user?.isGuest != true ? user?.name : nil, now: Clock.wallTime)
    }

    private func findOrFail(_ name: String, in driver: String) async throws -> Bool {
        do throws(PluginFault) {
            return try await plugins.find(name, in: driver) != nil
        } catch { throw error.failure }
    }

    /// Records a volume that was created elsewhere, so that its driver need not be searched again.
    private func remember(_ volume: Volume, _ isDurable: Bool) throws -> Volume {
        if try folders.find(volume.name) != nil { return volume }
        return try folders.make(volume.name, volume.definition, now: Clock.wallTime, isDurable: isDurable)
    }

    func isEmpty(_ volume: Volume) -> Bool {
        volume.definition.isFolder && (try? File.names(in: folders.data(volume.name)).isEmpty) ?? false
    }

    /// - Parameter force: succeed even if the volume does not exist, or its plugin fails to remove it.
    /// - Throws: ``Failure`` `conflict` naming the containers that use it.
    public func remove(_ name: String, force: Bool = false) async throws {
        try await turns.take(name) { [self] in
            guard let volume = try await (force ? readable(name) : existing(name)) else {
                if force { return }
                throw Failure(.notFound, "get \(name): no such volume")
            }
            try await removeHere(volume, force: force)
        }
    }

    /// Like `existing`, but treats a volume with a damaged record as a plain directory.
    private func readable(_ name: String) async throws -> Volume? {
        do {
            return try await existing(name)
        } catch let failure as Failure where failure.code == .dataLoss {
            log.warning("removing the volume \(name): \(failure.message)")
            return Volume(name: name, definition: VolumeDefinition(), mountpoint: folders.data(name))
        }
    }

    /// The caller must hold the name's lock in `turns`.
    func removeHere(_ volume: Volume, force: Bool) async throws {
        let name = volume.name
        let users = claims.users(of: name)
        guard users.isEmpty else {
            let names = users.map(\.name).joined(separator: ", ")
            throw Failure(
                .conflict,
                "remove \(name): volume is in use by \(names); stop that first, and remove it if it is a container")
        }
        if !force || isInTransfer(name) { try checkUsable(name) }
        if volume.definition.driver.isEmpty {
            let data = folders.data(name)
            // Unmount first: the data of a mounted file system must not be deleted.
            try await givingUp(volume) {
                try await OwnThread.run("volumes") { [folders] in
                    try LocalMounts.unmount(name, at: data)
                    try folders.remove(name)
                }
            }
        } else {
            do throws(PluginFault) {
                try await plugins.remove(name, in: volume.definition.driver)
            } catch {
                guard force else { throw error.failure }
                log.warning("the volume \(name) is forgotten here, but not removed: \(error.failure)")
            }
            try folders.remove(name)
        }
        report("destroy", volume)
    }

    /// - Parameter user: the container that starts or stops using the volume.
    package func report(
        _ action: String, _ volume: Volume, _ attributes: [String: String] = [:], of user: VolumeUser? = nil
    ) {
        if action == "destroy" {
            catalog.remove(volume.name)
            identities.forget(volume.name)
            writes.forget(folders.data(volume.name))
        } else {
            noteUse(of: volume, by: user)
        }
        let driver = ["driver": volume.definition.driverName]
        onEvent(VolumeEvent(action: action, volume: volume.name, attributes: attributes.merging(driver) { $1 }))
    }
}

extension Volume {
    /// Applies the details that its plugin reports.
    fileprivate mutating func tell(_ answer: PluginAnswer.Volume, scope: Scope) {
        mountpoint = answer.Mountpoint ?? ""
        status = answer.Status
        self.scope = scope
    }
}

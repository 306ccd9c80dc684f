import ClusterModel
import ClusterState
import Placing
import Primitives

/// The operators' backups and unfinished commands.
struct BadDay {
    /// Whether anything has happened after which a task may have to wait for `volume use`.
    var hasBegun = false
    var volumeBackups: [(folder: SimulatedVolumes.Folder, time: Timestamp)] = []
    var clusterBackups: [(tables: ClusterTables, data: DataChecker)] = []
    /// The node whose `node rm` waits for its volumes to move.
    var vacating: (node: NodeID, until: Microseconds)?
    var waitingSince: [TaskID: Microseconds] = [:]
}

/// The commands that put data at risk, and `volume use`.
extension Simulation {
    private static let interval: Microseconds = 500_000
    private static let backupsPerMinute = 4
    private static let namelessStepsPerMinute = 20
    private static let vacatingTimeout: Microseconds = 90_000_000
    /// In the calm phase, a wait that ends by itself has ended after this time.
    private static let answerDelay: Microseconds = 15_000_000

    func operateOnBadDay(through process: ManagerProcess) throws {
        func isDue(_ rate: Int) -> Bool { !isCalm && chance.perMinute(rate, every: Self.interval) }
        let tables = process.tables
        if badDay.hasBegun { answerWaitingTasks(through: process) }
        guard options.isBadDay, tables.cluster != nil else { return }
        finishRemovals(through: process)
        removeTwins(through: process)
        if isDue(Self.backupsPerMinute) { backUp(tables) }
        if isDue(options.clusterRestores) { return try restoreCluster() }
        if isDue(options.departures), let agent = chance.pick(agents) { dismiss(agent, through: process) }
        guard let service = chance.pick(tables.services.sorted.filter(\.spec.task.isServer)) else { return }
        if hasTraps, options.seed % 24 == 16, isDue(Self.namelessStepsPerMinute) {
            dropOrRestoreName(of: service, through: process)
        } else if isDue(options.renames) {
            rename(service, through: process)
        } else if isDue(options.volumeRestores) {
            restoreVolume(of: service, through: process)
        } else if isDue(options.volumeRemovals) {
            removeVolume(of: service, tables)
        }
    }

    private func begin(_ command: String) {
        trace("operator: \(command)")
        badDay.hasBegun = true
    }

    // MARK: volume use

    private func answerWaitingTasks(through process: ManagerProcess) {
        let tables = process.tables
        for task in tables.tasks.sorted where task.nodeID == nil && task.desiredState <= .running {
            guard task.spec.database != nil, let service = tables.services[task.serviceID] else { continue }
            let isAsked = [.volumeMissing, .volumeRenamed].contains(task.status.cause)
            guard isAsked || !isCalm && task.status.cause == .volumeNodeUnavailable else { continue }
            let since = badDay.waitingSince[task.id] ?? now
            badDay.waitingSince[task.id] = since
            guard isCalm ? since + Self.answerDelay < now : options.isBadDay && chance.percent(isAsked ? 5 : 1),
                let mount = awaitedMount(of: task, service, tables)
            else { continue }
            badDay.waitingSince[task.id] = nil
            return use(chance.percent(15) ? nil : candidate(for: mount, tables), at: mount, through: process)
        }
    }

    /// Follows the advice of a `volume use` that a drain's move has refused. Other moves end by themselves.
    private func cancelMove(of mount: SlotMount, through process: ManagerProcess) {
        let tables = process.tables
        guard let name = mount.binding?.volume,
            let move = tables.transfers.first(where: { $0.phase.isMoving && $0.volumes.contains(name) }),
            move.isOfDrain,
            let cluster = try? VolumeMoves.cancel(name, on: move.source, in: tables, now: wallClock(of: process.id))
        else { return }
        trace("operator: volume move --cancel \(name)")
        propose([.update(.cluster(cluster), bySpec: false)], through: process)
    }

    /// - Parameter source: nil for `--empty`.
    func use(_ source: VolumeCandidate?, at mount: SlotMount, insists: Bool = false, through process: ManagerProcess) {
        let (tables, isForced) = (process.tables, insists || !isCalm && chance.percent(30))
        guard let database = mount.database else { return }
        let command =
            "volume use \(mount.slotName) of \(database): \(source.map { "\($0.node.id)/\($0.volume.name)" } ?? "--empty")"
        let use = VolumeUse(mount, isForced: isForced, in: tables, now: wallClock(of: process.id))
        let outcome: VolumeUse.Outcome
        do throws(Failure) { outcome = try use.choose(source, id: HandoverID(using: &chance.random)) } catch {
            trace("operator: \(command) is refused: \(error)")
            if isCalm { cancelMove(of: mount, through: process) }
            return
        }
        begin(command + (isForced ? " --force" : ""))
        if let source {
            let name = source.volume.name
            for folder in folders(on: source.node.id)
                + [agent(source.node.id)?.volumes.oldCopies[name]].compactMap(\.self)
            where folder.identity == source.volume.data?.identity
                && [folder.volume.name, folder.volume.data?.asideOf].contains(name)
            {
                dataChecker.note(.copy(folder.content), to: database, at: now, for: mount.service.id)
            }
            if source.kind == .aside || dataChecker.revived.contains(name), outcome.volume != mount.binding?.volume {
                dataChecker.revived.insert(outcome.volume)
            }
            if let copy = source.volume.copy { facts.requested.insert(copy.transfer) }
        } else {
            dataChecker.note(.empty, to: database, at: now, for: mount.service.id)
        }
        for node in workers(tables) where isForced && node.status.state != .ready {
            noteOverruling(of: node.id, for: database, unlessLeasedIn: nil)
        }
        propose(outcome.changes, through: process, as: .waitingTaskAnswered)
    }

    // MARK: Renames

    /// Renames the service or its volume. Both at once would be a new database.
    func rename(_ service: Service, onlyVolume: Bool = false, through process: ManagerProcess) {
        let (tables, number, own) = (process.tables, nextValue(), service.spec.task)
        guard let present = SlotMount.all(of: service, in: tables).first?.present(in: tables)?.volume,
            present.data?.isWritten == true, own.volumeName ?? present.name == present.name, let database = own.database
        else { return }
        if !onlyVolume, chance.percent(50) {
            // The product knows the service of an anonymous volume again by its running task.
            let runs = tables.tasks(of: service.id).contains { $0.status.state == .running && $0.spec == own }
            let isNamed = own.container.mounts.allSatisfy { $0.folderName != nil }
            guard isNamed || runs else { return }
            var spec = service.spec
            spec.name = "store-\(number)"
            begin("rename \(service.spec.name) of \(database) to \(spec.name)")
            let renamed = Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
            let removal = Change.delete(.service(service.id), version: service.meta.version)
            // `docker stack deploy` leaves the former service, and `removeTwins` follows later.
            let isPruned = !isNamed || chance.percent(50)
            propose((isPruned ? [removal] : []) + [.create(.service(renamed))], through: process, as: .serviceRenamed)
        } else if case .volume(_, _, let definition) = own.container.mounts[0].source,
            tables.services.sorted.count(where: { $0.spec.task.database == database }) == 1
        {
            let name = "\(database)-as-\(number)"
            begin("rename the volume of \(database) to \(name)")
            let changes = update(service) {
                $0.task.container.mounts[0].source = .volume(
                    name: name, copiesImageContent: true, definition: definition)
            }
            propose(changes, through: process, as: .volumeRenamed)
        }
    }

    /// Takes the name from a service's mount, which stays bound to its volume. The next call replaces that service by
    /// one that names the volume again.
    private func dropOrRestoreName(of service: Service, through process: ManagerProcess) {
        let tables = process.tables
        var spec = service.spec
        guard spec.standbyInterval == nil, spec.task.container.mounts.count == 1, let database = spec.task.database,
            case .volume(let name, _, let definition) = spec.task.container.mounts[0].source,
            tables.services.sorted.count(where: { $0.spec.task.database == database }) == 1,
            tables.tasks(of: service.id).contains(where: { $0.status.isServing && $0.spec == spec.task }),
            service.volumeBindings.map(\.volume) == [database]
        else { return }
        spec.task.container.mounts[0].source = .volume(
            name: name.isEmpty ? database : "", copiesImageContent: true, definition: definition)
        begin("\(name.isEmpty ? "name" : "unname") the volume of \(database)")
        guard name.isEmpty else { return propose(update(service) { $0 = spec }, through: process) }
        let number = nextValue()
        spec.name = "store-\(number)"
        let renamed = Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
        propose([.delete(.service(service.id), version: nil), .create(.service(renamed))], through: process)
    }

    private func removeTwins(through process: ManagerProcess) {
        let servers = process.tables.services.sorted.filter(\.spec.task.isServer)
        for old in servers
        where servers.contains(where: { $0.id > old.id && $0.spec.task.database == old.spec.task.database }) {
            if isCalm || chance.percent(10) { propose([.delete(.service(old.id), version: nil)], through: process) }
        }
    }

    // MARK: Backups

    func backUp(_ tables: ClusterTables) {
        trace("operator: backup at \(tables.index)")
        badDay.clusterBackups.append((tables, dataChecker))
        for agent in agents {
            let used = agent.volumes.sorted.filter { $0.volume.copy == nil && agent.isUsed($0.volume.name) }
            badDay.volumeBackups += used.map { ($0, agent.wallClock) }
        }
    }

    /// Restores any backup. Its workers find the new manager one by one. Workers that joined later are turned away, and
    /// run their tasks until their machines are emptied.
    func restoreCluster() throws {
        guard let (backup, data) = chance.pick(badDay.clusterBackups) else { return }
        let strangers = agents.filter { backup.nodes[$0.id] == nil && !backup.roster.isRevoked($0.id) }
        if Set(workers(backup).map(\.id)) != Set(agents.map(\.id)) { coverage.note(.restoredWithOtherWorkers) }
        begin("restore the cluster at \(backup.index)")
        badDay.clusterBackups.removeAll { $0.tables.index > backup.index }
        dataChecker.noteRestore(to: data, at: now)
        facts.confirmed = []
        dataChecker.limit.unseen.formUnion(strangers.map(\.id))
        try replaceManagers(by: backup)
        for agent in agents { agent.cutOff(until: now + chance.pick(0...30_000_000)) }
        for agent in strangers where !agent.isLeaving { replaceLater(agent) }
        coverage.note(.clusterRestored)
    }

    /// Restores a backup in place, or on another node if the volume's is lost.
    private func restoreVolume(of service: Service, through process: ManagerProcess) {
        let tables = process.tables
        guard let (name, database) = namedVolume(of: service),
            let backup = chance.pick(badDay.volumeBackups.filter { $0.folder.volume.name == name }),
            let identity = backup.folder.identity, tables.holders(ofVolume: name).count <= 1
        else { return }
        let holder = tables.holders(ofVolume: name).first
        let lost = holder?.status.state == .down ? holder : nil
        guard let node = (lost == nil ? holder : nil) ?? chance.pick(workers(tables)),
            let agent = idleAgent(of: node, volume: name, tables)
        else { return }
        begin("volume restore \(node.id)/\(name): \(backup.folder.content)")
        let data = VolumeData(
            identity: identity.after(HandoverID(using: &chance.random)), origin: .restore,
            isWritten: !backup.folder.content.writes.isEmpty)
        let user = agent.volumes.folders[name]?.volume.usedBy ?? ""
        agent.volumes.keepAside(name)
        agent.volumes.folders[name] = .init(
            volume: NodeVolume(name: name, usedAt: agent.wallClock, usedBy: user, data: data),
            content: backup.folder.content, creation: nextWrite().number)
        agent.describeVolumes()
        agent.reportVolumes()
        dataChecker.note(.restored(backup.folder.content), to: database, at: now)
        for node in workers(tables) where node.status.state != .ready {
            noteOverruling(of: node.id, for: database, unlessLeasedIn: tables)
        }
        guard let lost,
            let cluster = try? VolumeMoves.replace(
                name, of: lost.id, by: node.id, dataTime: backup.time, id: TransferID(using: &chance.random),
                in: tables,
                now: wallClock(of: process.id))
        else { return }

        propose([.update(.cluster(cluster), bySpec: false)], through: process, as: .restoredForLostNode)
    }

    private func removeVolume(of service: Service, _ tables: ClusterTables) {
        guard let (name, database) = namedVolume(of: service),
            let node = tables.holders(ofVolume: name).first, let agent = idleAgent(of: node, volume: name, tables),
            let folder = agent.volumes.folders.removeValue(forKey: name), let identity = folder.identity
        else { return }
        begin("volume rm \(node.id)/\(name)")
        agent.volumes.removed.append(identity)
        agent.describeVolumes()
        agent.reportVolumes()
        facts.lost[node.id, default: []].append(folder)
        dataChecker.note(.empty, to: database, at: now)
        // The removal of a namesake, or of an outdated state, leaves the recorded data protected.
        let records = tables.volumes.sorted.filter { $0.name == name && $0.isProtected }
        if records.allSatisfy({ identity.continues($0.binding.identity) }) { facts.protected.remove(database) }
        coverage.note(.volumeRemoved)
    }

    /// The node's agent, if it is within reach, and neither a task nor a move has the volume.
    private func idleAgent(of node: Node, volume name: String, _ tables: ClusterTables) -> SimulatedAgent? {
        guard node.status.state == .ready, let agent = agent(node.id), agent.session != nil, !agent.isUsed(name),
            agent.volumes.folders[name].map({ $0.volume.copy == nil && !$0.isLocked }) ?? true,
            !tables.tasks(on: node.id).contains(where: {
                $0.desiredState <= .running && $0.dataMounts.contains { $0.name == name }
            }),
            !tables.transfers.contains(where: { $0.phase.isMoving && $0.volumes.contains(name) })
        else { return nil }
        return agent
    }

    // MARK: Nodes

    /// Runs `leave` on the node, or `node rm --force` on a manager.
    private func dismiss(_ agent: SimulatedAgent, through process: ManagerProcess) {
        if chance.percent(50) { return agent.leave() }
        guard badDay.vacating == nil else { return }
        begin("node rm \(agent.id)")
        badDay.vacating = (agent.id, now + Self.vacatingTimeout)
        guard let cluster = VolumeMoves.vacate(agent.id, in: process.tables, now: wallClock(of: process.id)) else {
            return
        }
        propose([.update(.cluster(cluster), bySpec: false)], through: process, as: .nodeVacated)
    }

    private func finishRemovals(through process: ManagerProcess) {
        if let (node, until) = badDay.vacating, until < now || !process.tables.isVacating(node) {
            badDay.vacating = nil
            if agent(node) != nil { remove(node, through: process) }
        }
        for agent in agents where agent.isRetired && !agent.isLeaving && (isCalm || chance.percent(2)) {
            remove(agent.id, through: process)
        }
        // A restore brings back nodes whose machines are gone.
        for node in workers(process.tables) where agent(node.id) == nil && (isCalm || chance.percent(2)) {
            remove(node.id, through: process)
        }
    }
}

import ClusterModel
import ClusterState
import Placing
import Primitives

/// Faults and operators that hit moments which are too short for chance.
extension Simulation {
    /// Only these seeds have traps, so that the recorded ones keep their runs.
    var hasTraps: Bool { (5_100..<5_900).contains(options.seed) && !agents.isEmpty }
    /// Only the later half, because overlaps replace the moves that the other traps need.
    var hasOverlapTraps: Bool { hasTraps && options.hasSavers && options.seed >= 5_500 }
    private static let interval: Microseconds = 20_000
    /// Outlasts a lease.
    private static let outage: Microseconds = 60_000_000
    /// Enough for a task to start and write.
    private static let firstWrites: Microseconds = 5_000_000
    private static let retryInterval: Microseconds = 2_000_000

    /// - Parameter sprung: the transfers that have had their trap.
    func planTraps(sprung: Set<TransferID> = []) {
        scheduler.after(Self.interval) { [self] in
            if isCalm { return }
            guard let leader else { return planTraps(sprung: sprung) }
            let hit = leader.tables.transfers.first { !sprung.contains($0.id) && springTrap(for: $0, through: leader) }
            planTraps(sprung: sprung.union([hit?.id].compactMap { $0 }))
        }
    }

    private func springTrap(for transfer: VolumeTransfer, through process: ManagerProcess) -> Bool {
        let tables = process.tables
        guard let source = agent(transfer.source),
            let service = transfer.slots.first.flatMap({ tables.services[$0.service] })
        else { return false }
        switch (transfer.phase, options.kind) {
        case (.switching, .quorums):
            trace("another member fails during a switch")
            for agent in agents where agent !== source { _ = agent.endContainer() }
        case (.switching, .mounts), (.switching, .replicas):
            trace("operator: add a mount to \(service.spec.name) during its switch, and cancel that")
            badDay.hasBegun = true
            propose(update(service, addMount), through: process)
            source.leases.partedFromWorkersUntil = now + 3_000_000
            scheduler.after(2_000_000) { [self] in
                guard let leader,
                    let cluster = try? VolumeMoves.cancel(
                        transfer.volumes[0], on: source.id, in: leader.tables, now: time)
                else { return }
                propose([.update(.cluster(cluster), bySpec: false)], through: leader)
            }
        case (.copying, .badDay):
            guard service.spec.task.isServer else { return false }
            rename(service, onlyVolume: true, through: process)
        case (.standby, .takeovers):
            guard tables.nodes[transfer.target]?.copy(for: transfer)?.dataTime != nil, service.spec.task.isServer,
                source.writers.contains(where: { $0.service == service.id && source.isUnderLease($0.task) })
            else { return false }
            var spec = service.spec
            let number = nextValue()
            spec.name = "store-\(number)"
            trace("operator: rename \(service.spec.name) to \(spec.name)")
            let renamed = Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
            propose([.delete(.service(service.id), version: nil), .create(.service(renamed))], through: process)
            scheduler.after(5_000_000) { [self] in
                trace("agent \(source.description.hostname) is cut off while a removed service's task stops")
                if !isCalm { source.cutOff(until: now + Self.outage) }
            }
        default: return false
        }
        return true
    }

    /// Lets two overlapping tasks of a replica save and fail, so that the older volume has the last write.
    func planOverlapTraps() {
        scheduler.after(Self.interval) { [self] in
            if isCalm { return }
            planOverlapTraps()
            for agent in agents {
                let writers = agent.writers.filter { $0.volume == nil }
                    .sorted { $0.content.origin.number < $1.content.origin.number }
                guard let new = writers.last(where: { one in writers.count { $0.database == one.database } > 1 }),
                    let old = writers.first(where: { $0.database == new.database })
                else { continue }
                trace("both tasks of \(new.database) save and fail, the newer one first")
                for writer in [new, old] {
                    agent.write(as: writer.task)
                    _ = agent.endContainer(of: writer.task)
                }
            }
        }
    }

    /// Restores a backup from before the first start of a database with several mounts, while its node is away.
    func planRestoreTraps(after pause: Microseconds? = nil) {
        scheduler.after(pause ?? Self.interval) { [self] in
            if isCalm { return }
            guard let tables = leader?.tables,
                let service = tables.services.sorted.first(where: { service in
                    service.spec.task.isServer && service.spec.task.container.mounts.count > 1
                        && service.volumeBindings.isEmpty
                        && tables.tasks(of: service.id).allSatisfy { $0.nodeID == nil }
                })
            else { return planRestoreTraps() }
            backUp(tables)
            scheduler.after(Self.firstWrites) { [self] in
                guard !isCalm, leader?.duties != nil,
                    let backup = badDay.clusterBackups.last(where: { $0.tables.index == tables.index }),
                    let home = agents.first(where: { $0.writers.contains { $0.service == service.id } })
                else { return planRestoreTraps() }
                badDay.clusterBackups = [backup]
                try restoreCluster()
                home.cutOff(until: now + Self.outage)
                giveUpFirstVolume(of: service.id, until: now + Self.outage)
                planRestoreTraps(after: Self.outage)
            }
        }
    }

    /// Repeats `volume use --empty --force` for the service's first mount until the managers accept it.
    private func giveUpFirstVolume(of id: ServiceID, until end: Microseconds) {
        scheduler.after(Self.retryInterval) { [self] in
            guard !isCalm, now < end else { return }
            if let leader, leader.duties != nil, let service = leader.tables.services[id] {
                guard service.volumeBindings.isEmpty, let mount = SlotMount.all(of: service, in: leader.tables).first
                else { return }
                use(nil, at: mount, insists: true, through: leader)
            }
            giveUpFirstVolume(of: id, until: end)
        }
    }
}

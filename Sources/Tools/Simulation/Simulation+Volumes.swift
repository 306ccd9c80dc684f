import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Volumes with content: operators who move them, and the checks of what they hold.
extension Simulation {
    private static let stepInterval: Microseconds = 300_000
    private static let volumeServices = 3

    func planVolumeSteps() {
        scheduler.after(Self.stepInterval) { [self] in
            // Writes come first, so that a copy of this moment includes them.
            for agent in agents { agent.writeToVolumes() }
            for agent in agents { agent.followVolumeOrders() }
            planVolumeSteps()
        }
    }

    // MARK: Operators

    func volumeOperation(_ tables: ClusterTables) -> [Change] {
        let services = tables.services.sorted.filter { $0.spec.name.hasPrefix("store-") }
        if services.count < Self.volumeServices, services.isEmpty || chance.percent(40) {
            return [.create(.service(newStore(besides: services, tables)))]
        }
        guard let service = chance.pick(services), let name = service.spec.task.container.mounts.first?.folderName,
            let source = chance.pick(tables.holders(ofVolume: name)),
            let target = chance.pick(workers(tables).filter { $0.id != source.id })
        else { return [] }
        let cluster: Cluster?
        switch chance.pick(0...9) {
        case 0:
            let replicas: UInt64 = service.spec.mode == .replicated(1) && chance.percent(50) ? 0 : 1
            return update(service) { $0.mode = .replicated(replicas) }
        case 1...3: cluster = try? VolumeMoves.cancel(name, on: source.id, in: tables, now: time)
        default:
            let move = try? VolumeMoves.start(
                name, from: source.id, to: target.id, bytesPerSecond: 0, isForced: chance.percent(15),
                id: TransferID(value: UInt128(1_000 + nextValue())), in: tables, now: time)
            if let transfer = move?.transfer, transfer.phase == .takenOver { dataChecker.forced.insert(transfer.id) }
            cluster = move?.cluster
        }
        return cluster.map { [.update(.cluster($0), bySpec: false)] } ?? []
    }

    /// A service with one task and a new volume, or one that it shares with another service.
    private func newStore(besides others: [Service], _ tables: ClusterTables) -> Service {
        let number = nextValue()
        var spec = ServiceSpec(
            name: "store-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
        spec.task.restart.delay = .milliseconds(chance.pick([0, 200, 2_000]) ?? 0)
        if chance.percent(30) { spec.labels[SlotHomes.label] = "true" }
        let known = others.compactMap { $0.spec.task.container.mounts.first?.folderName }
            .filter { !tables.holders(ofVolume: $0).isEmpty }
        let name = (chance.percent(30) ? chance.pick(known) : nil) ?? "data-\(number)"
        let definition = VolumeDefinition(labels: chance.percent(60) ? [Standby.label: "\(chance.pick(1...8))s"] : [:])
        spec.task.container.mounts = [
            Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: "/data")
        ]
        return Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
    }

    // MARK: Checks

    func checkData(_ body: (inout DataChecker) throws(Violation) -> Void) {
        do throws(Violation) { try body(&dataChecker) } catch { fail(error) }
    }

    func checkData(_ changes: [StateChange], _ tables: ClusterTables) throws(Violation) {
        for change in changes {
            dataChecker.note(change, tables)
            guard case .cluster(let before) = change.before, case .cluster(let after) = change.after else { continue }
            for transfer in after.transfers {
                let former = before.transfers.first { $0.id == transfer.id }?.phase
                if former == transfer.phase { continue }
                trace(
                    "\(transfer.volumes) from \(transfer.source) to \(transfer.target): \(transfer.phase) \(transfer.fault)"
                )
                if former == .switching, transfer.phase == .cancelled { coverage.note(.moveCancelled) }
                if transfer.phase.isHandedOver, former?.isHandedOver != true { try checkHandover(transfer, tables) }
            }
        }
    }

    private func checkHandover(_ transfer: VolumeTransfer, _ tables: ClusterTables) throws(Violation) {
        for name in transfer.volumes {
            func writes(on node: NodeID) -> [VolumeWrite]? {
                agents.first { $0.id == node }?.volumes.folders[name]?.writes
            }
            // The wait for the source's tasks is measured with the leaders' wall clocks.
            try dataChecker.checkHandover(
                of: name, by: transfer, original: writes(on: transfer.source), copy: writes(on: transfer.target) ?? [],
                isFenced: options.clockJumps == 0, at: tables.index, coverage)
            try dataChecker.checkFencing(of: name, by: transfer, writers: unfencedNodes(name))
        }
    }

    /// The nodes on which a task runs with the volume, and whose daemons have had the time to stop it.
    private func unfencedNodes(_ name: String) -> [NodeID] {
        // Containers outlive their daemon, and a new daemon counts the time without managers from its start.
        let fencingTime = Int(Standby.replaceAfter.wholeMilliseconds) * 1000
        return agents.filter { $0.daemon != nil && $0.startedAt + fencingTime < now && !$0.writers(of: name).isEmpty }
            .map(\.id)
    }

    func checkWrite(to name: String, on agent: SimulatedAgent) {
        let rivals = unfencedNodes(name).filter { $0 != agent.id }
        let writes = agent.volumes.folders[name]?.writes ?? []
        checkData { checker throws(Violation) in
            try checker.checkWrite(to: name, writes, on: agent.id, rivals: rivals, coverage)
        }
    }

    /// Describes a transfer or a volume that has not come to rest; nil if all have.
    func volumesProblem(_ tables: ClusterTables) -> String? {
        for transfer in tables.transfers {
            let stage = tables.nodes[transfer.target]?.copy(for: transfer)?.stage
            // Records that only inform users stay for minutes.
            let isHistory =
                transfer.phase == .cancelled || transfer.phase.isHandedOver && tables.nodes[transfer.source] == nil
            if isHistory ? stage == nil : transfer.phase == .standby && stage == .consistent { continue }
            return
                "the transfer of \(transfer.volumes) is \(transfer.phase), its copy \(stage.map { "\($0)" } ?? "missing"): \(transfer.fault)"
        }
        for agent in agents {
            for (name, folder) in agent.volumes.folders.sorted(by: { $0.key < $1.key }) {
                let place = "\(name) on \(agent.description.hostname)"
                if folder.isLocked { return "\(place) is locked" }
                if let copy = folder.volume.copy, !tables.transfers.contains(where: { $0.id == copy.transfer }) {
                    return "\(place) is a copy without a transfer"
                }
                if !agent.writers(of: name).isEmpty, let owner = dataChecker.owner(of: name), owner != agent.id {
                    return "\(place) is in use, and belongs to node \(owner)"
                }
            }
        }
        return nil
    }
}

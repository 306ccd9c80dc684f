import ClusterModel
import ClusterState
import Placing
import Primitives

/// Volumes with content, and the operators who deploy and move them.
extension Simulation {
    private static let stepInterval: Microseconds = 300_000
    private static let volumeServices = 3
    private static let replicatedServices = 2

    func planVolumeSteps() {
        scheduler.after(Self.stepInterval) { [self] in
            // Writes come first, so that a copy of this moment includes them.
            for agent in agents { agent.writeToVolumes() }
            for agent in agents { agent.followVolumeOrders() }
            try checkWaits(after: Self.stepInterval)
            planVolumeSteps()
        }
    }

    // MARK: Operators

    func volumeOperation(_ tables: ClusterTables) -> [Change] {
        let services = tables.services.sorted.filter { $0.spec.name.hasPrefix("store-") }
        if services.count < (options.hasReplicas ? Self.replicatedServices : Self.volumeServices),
            services.isEmpty || chance.percent(40)
        {
            return [.create(.service(newStore(besides: services, tables)))]
        }
        guard !options.isOfTakeovers, let service = chance.pick(services) else { return [] }
        if let changes = reshape(service) { return changes }
        guard let name = usedVolume(of: service), let source = chance.pick(tables.holders(ofVolume: name)),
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
            if let transfer = move?.transfer { note(transfer, requestedFor: service) }
            cluster = move?.cluster
        }
        return cluster.map { [.update(.cluster($0), bySpec: false)] } ?? []
    }

    private func note(_ move: VolumeTransfer, requestedFor service: Service) {
        trace("operator: volume move \(move.phase == .takenOver ? "--force " : "")\(move.volumes) \(move.target)")
        if move.phase == .takenOver { facts.requested.insert(move.id) }
        for name in move.volumes {
            let moved = agent(move.source)?.volumes.folders[name]?.content
            let known = moved ?? agent(move.target)?.volumes.folders[name]?.content
            guard let database = known.flatMap({ facts.databases[$0.origin] }) ?? service.spec.task.database else {
                continue
            }
            if move.phase == .takenOver { noteOverruling(of: move.source, for: database, unlessLeasedIn: nil) }
            // To move a former volume of the database is to ask for it.
            if let moved, let due = dataChecker.content(of: database), !moved.contains(due) {
                dataChecker.note(.copy(moved), to: database, at: now)
            }
        }
    }

    /// A database's server with a new volume, or a second program on the volume of one.
    private func newStore(besides others: [Service], _ tables: ClusterTables) -> Service {
        let number = nextValue()
        var spec = ServiceSpec(
            name: "store-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
        spec.task.restart.delay = .milliseconds(chance.pick([0, 200, 2_000]) ?? 0)
        if chance.percent(30) { spec.labels[SlotHomes.label] = "true" }
        let known = others.filter { other in
            !other.spec.task.isCache
                && other.spec.task.volumeName.map { !tables.holders(ofVolume: $0).isEmpty } ?? false
        }
        let shared = chance.percent(30) ? chance.pick(known)?.spec.task : nil
        let database = shared?.database ?? "data-\(number)"
        var container = spec.task.container
        container.labels = [ClusterTask.stackLabel: database, TaskSpec.databaseLabel: database]
        container.command = [shared == nil ? "postgres" : spec.name]
        if shared == nil {
            container.labels[TaskSpec.serverLabel] = ""
            if chance.percent(30) { spec.update.order = .startFirst }
        }
        if chance.percent(options.stubbornPercent) || hasTraps && options.kind == .takeovers {
            container.labels[TaskSpec.stubbornLabel] = ""
            container.stopGracePeriod = .seconds(chance.pick([5, 20, 90]) ?? 0)
        }
        let name = shared?.volumeName ?? (options.isBadDay && chance.percent(25) ? "" : database)
        let isProtected = !name.isEmpty && (options.isOfTakeovers || chance.percent(70))
        let definition = VolumeDefinition(labels: isProtected ? [Standby.label: "\(chance.pick(1...8))s"] : [:])
        container.mounts = [
            Mount(
                source: .volume(name: name, copiesImageContent: true, definition: definition),
                target: "/var/lib/postgresql/data")
        ]
        spec.task.container = container
        if options.hasSavers, shared == nil {
            makeCache(of: &spec)
            spec.mode = .replicated(UInt64(chance.pick(1...Int(Self.mostReplicas))))
            spec.task.container.labels[TaskSpec.saverLabel] = ["filled", "", nil][chance.pick(0...2)]
            if !spec.task.savesAtStop || hasOverlapTraps { spec.update.order = .startFirst }
            spec.task.container.mounts[0] = Mount(source: .volume(name: "", copiesImageContent: true), target: "/data")
        } else if options.kind == .mounts, !options.isOfTakeovers, shared == nil, chance.percent(20) {
            makeCache(of: &spec)
        } else {
            if options.hasReplicas, shared == nil { replicate(&spec) }
            if options.mountPercent > 0, chance.percent(options.mountPercent) {
                for _ in 1...chance.pick(1...2) { addMount(to: &spec) }
            }
        }
        return Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
    }
}

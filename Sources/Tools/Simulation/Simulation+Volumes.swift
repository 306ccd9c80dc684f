import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Volumes with content, and the operators who deploy and move them.
extension Simulation {
    private static let stepInterval: Microseconds = 300_000
    private static let volumeServices = 3
    static let mostReplicas: UInt64 = 3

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
        guard !options.isOfTakeovers, let service = chance.pick(services), let database = service.spec.task.database,
            let name = service.volumeBindings.first?.volume ?? service.spec.task.volumeName,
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
            if let transfer = move?.transfer, transfer.phase == .takenOver {
                trace("operator: volume move --force \(name) \(target.id)")
                facts.requested.insert(transfer.id)
                noteOverruling(of: source.id, for: database, unlessLeasedIn: nil)
            }
            // To move a former volume of the database is to ask for it.
            if move != nil, let moved = agent(source.id)?.volumes.folders[name]?.content,
                let due = dataChecker.content(of: database), !moved.contains(due)
            {
                dataChecker.note(.copy(moved), to: database, at: now)
            }
            cluster = move?.cluster
        }
        return cluster.map { [.update(.cluster($0), bySpec: false)] } ?? []
    }

    /// The slots that the service has, or gets again when it is scaled up.
    func slots(of service: Service) -> [UInt64] {
        service.spec.task.hasDataPerSlot ? Array(1...Self.mostReplicas) : [1]
    }

    /// Draws nothing for a single element, so that runs without replicas and further mounts do not depend on those.
    private func pickAny<Element>(_ elements: [Element]) -> Element? {
        elements.count > 1 ? chance.pick(elements) : elements.first
    }

    /// One of the volumes that the service's slots mount by name.
    func namedVolume(of service: Service) -> (name: String, database: String)? {
        let mounts = slots(of: service).flatMap(service.spec.task.dataMounts)
        return pickAny(mounts.compactMap { mount in mount.name.map { ($0, mount.database) } })
    }

    /// The mount for which an operator answers a waiting task: one whose data is not in place, if there is one.
    func awaitedMount(of task: ClusterTask, _ service: Service, _ tables: ClusterTables) -> SlotMount? {
        let all = SlotMount.all(of: service, in: tables).filter {
            $0.slot == task.slot || !service.spec.task.hasDataPerSlot
        }
        if service.spec.task.container.mounts.count == 1 { return all.first }
        let missing = all.filter { $0.binding != nil && $0.place(in: tables) == nil }
        return pickAny(missing.isEmpty ? all : missing)
    }

    /// The data that an operator chooses, on the node of the slot's other volumes if there is some; nil for `--empty`.
    func candidate(for mount: SlotMount, _ tables: ClusterTables) -> VolumeCandidate? {
        let all = mount.candidates(in: tables)
        let places = SlotMount.all(of: mount.service, in: tables)
            .filter { $0.slot == mount.slot && $0.target != mount.target }.compactMap { $0.place(in: tables)?.id }
        return chance.pick(places.isEmpty ? all : all.filter { places.contains($0.node.id) })
    }

    /// A database's server with a new volume, or a second program on the volume of one.
    private func newStore(besides others: [Service], _ tables: ClusterTables) -> Service {
        let number = nextValue()
        var spec = ServiceSpec(
            name: "store-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
        spec.task.restart.delay = .milliseconds(chance.pick([0, 200, 2_000]) ?? 0)
        if chance.percent(30) { spec.labels[SlotHomes.label] = "true" }
        let known = others.filter { other in
            other.spec.task.volumeName.map { !tables.holders(ofVolume: $0).isEmpty } ?? false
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
        if chance.percent(options.stubbornPercent) {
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
        return Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
    }
}

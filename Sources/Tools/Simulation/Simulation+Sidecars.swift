import AgentCore
import ClusterModel
import ClusterState
import Placing
import Primitives

/// Services in the network namespaces of others, their operators, and the checks of their containers.
extension Simulation {
    /// Gives a service a sidecar, restarts one, or makes a container exit.
    func sidecarOperation(_ tables: ClusterTables) -> [Change] {
        guard let service = chance.pick(tables.services.sorted.filter { !$0.spec.mode.isJob }) else { return [] }
        if chance.percent(30), chance.pick(agents)?.endContainer() == true { return [] }
        guard service.spec.task.networkOwner == nil, tables.sidecars(of: service.spec).count < 2 else {
            return update(service) { $0.task.forceUpdate += 1 } + sidecarRestorations(tables, except: service.id)
        }
        let number = nextValue()
        var spec = ServiceSpec(
            name: "sidecar-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: service.spec.mode)
        spec.task.networks = [NetworkAttachmentSpec(network: PredefinedNetwork.loopback.id)]
        spec.task.container.labels[Sidecar.ownerLabel] = service.spec.name
        (spec.update, spec.task.restart) = (service.spec.update, service.spec.task.restart)
        if spec.mode == .replicated(1), service.spec.task.container.mounts.isEmpty {
            let volume = Mount.Source.volume(name: "volume-of-\(number)", copiesImageContent: true)
            spec.task.container.mounts = [Mount(source: volume, target: "/data")]
        }
        trace("operator: \(spec.name) joins \(service.spec.name)")
        return [.create(.service(Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)))]
    }

    /// Removes the sidecars that have lost their owner, and gives the others a replica of it for each of theirs.
    func sidecarRestorations(_ tables: ClusterTables, except changed: ServiceID? = nil) -> [Change] {
        tables.services.sorted.flatMap { service -> [Change] in
            guard service.id != changed, let name = service.spec.task.networkOwner else { return [] }
            guard let mode = tables.service(named: name)?.spec.mode,
                service.spec.task.container.mounts.isEmpty || mode == .replicated(1)
            else { return [.delete(.service(service.id), version: nil)] }
            return mode == service.spec.mode ? gathering(service, tables) : update(service) { $0.mode = mode }
        }
    }

    /// Follows the advice of a sidecar that waits apart from another one: moves its volume to that one's node.
    private func gathering(_ sidecar: Service, _ tables: ClusterTables) -> [Change] {
        let places = tables.tasks.sorted.filter {
            $0.spec.networkOwner == sidecar.spec.task.networkOwner && $0.serviceID != sidecar.id && $0.status.isServing
        }.flatMap(\.volumeBindings).map(\.node)
        guard isCalm, let own = sidecar.volumeBindings.first, let place = places.first, place != own.node,
            tables.tasks(of: sidecar.id).contains(where: { $0.status.cause == .volumeNodeUnavailable }),
            !tables.transfers.contains(where: \.phase.isMoving),
            let move = try? VolumeMoves.start(
                own.volume, from: own.node, to: place, bytesPerSecond: 0, isForced: false,
                id: TransferID(value: UInt128(1_000 + nextValue())), in: tables, now: time)
        else { return [] }
        trace("operator: volume move \(own.volume) \(place)")
        return [.update(.cluster(move.cluster), bySpec: false)]
    }

    /// Describes a sidecar at rest that is not alone in a running task of its owner; nil if there is none.
    func sidecarsProblem(_ tables: ClusterTables) -> String? {
        var seen: Set<[String]> = []
        for task in tables.tasks.sorted where task.spec.networkOwner != nil && task.status.state == .running {
            guard let owner = task.ownerTask.flatMap({ tables.tasks[$0] }), owner.status.state == .running,
                owner.nodeID == task.nodeID, owner.serviceName == task.spec.networkOwner
            else { return "the sidecar \(task.name) runs without its owner" }
            if !seen.insert([task.serviceName, owner.name]).inserted { return "\(owner.name) has a sidecar twice" }
        }
        return nil
    }
}

extension SimulatedAgent {
    /// Checks that the daemon starts a sidecar only beside its owner's started container, and stops it no later.
    func checkSidecars(before directive: Agent.Directive) {
        guard world.options.sidecarOperations > 0, let daemon else { return }
        switch directive {
        case .start(let id) where daemon[id]?.task.spec.networkOwner != nil:
            world.coverage.note(.sidecarStarted)
            if let owner = daemon[id]?.task.ownerTask.flatMap({ containers[$0] }), owner.state != .created { return }
            world.fail(.safety("the sidecar \(id) runs without its owner on \(description.hostname)"))
        case .stop(let id, _, _):
            for record in daemon.tasks where record.task.ownerTask == id && record.phase == .running {
                world.fail(.safety("the sidecar \(record.task.name) runs without its owner, which is stopped"))
            }
        default: break
        }
    }
}

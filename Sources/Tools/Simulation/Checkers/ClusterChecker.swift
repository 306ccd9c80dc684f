import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Checks the replicated state change by change, without knowledge of the control loops.
struct ClusterChecker {
    /// A resource that has one owner at a time.
    private enum Good: Hashable, CustomStringConvertible {
        case vni(UInt32)
        case address(IPv4Address)
        case port(UInt16, PortProtocol)

        var description: String {
            switch self {
            case .vni(let number): "VNI \(number)"
            case .address(let address): "address \(address)"
            case .port(let number, let kind): "port \(number)/\(kind)"
            }
        }

        var reuse: Interest {
            switch self {
            case .vni: .vniReused
            case .address: .addressReused
            case .port: .portReused
            }
        }
    }

    private enum Owner: Hashable, CustomStringConvertible {
        case network(NetworkID)
        case node(NodeID)
        case task(TaskID)
        case service(ServiceID)

        var description: String {
            switch self {
            case .network(let id): "network \(id)"
            case .node(let id): "node \(id)"
            case .task(let id): "task \(id)"
            case .service(let id): "service \(id)"
            }
        }
    }

    /// The last owner of each resource.
    private var owners: [Good: Owner] = [:]
    private var nodes = NodeHistory()
    private var handovers = HandoverChecker()
    private var jobs = JobChecker()
    private var volumes = VolumeChecker()
    private var listeners = ListenerChecker()

    mutating func check(
        _ changes: [StateChange], _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        var concerned: Set<ServiceID> = []
        var touchesAddresses = false
        for change in changes {
            handovers.note(change, tables)
            try jobs.check(change, nodes, tables, coverage)
            try volumes.check(change, tables, coverage)
            try listeners.check(change, tables, coverage)
            switch (change.before, change.after) {
            case (.task(let old), .task(let new)):
                try check(old, new, coverage)
                try handovers.checkDrain(old, new, nodes, tables, coverage)
                try handovers.checkShutdown(old, new, nodes, tables, coverage)
                try handovers.checkUpdate(old, new, nodes, tables, coverage)
                if old.desiredState < .running, new.desiredState == .running {
                    try checkPredecessors(of: new, tables, coverage)
                }
                concerned.insert(new.serviceID)
                touchesAddresses =
                    touchesAddresses || old.networks != new.networks
                    || old.desiredState != new.desiredState && new.networks.contains(where: \.isInherited)
            case (nil, .task(let new)):
                if new.desiredState == .running { try checkPredecessors(of: new, tables, coverage) }
                concerned.insert(new.serviceID)
            case (.node(let old), .node(let new)):
                nodes.note(before: old, at: tables.index)
                if old.status.state != .down, new.status.state == .down { coverage.note(.nodeLost) }
            case (.node, nil): coverage.note(.nodeRemoved)
            case (.service(let old), .service(let new)):
                touchesAddresses = touchesAddresses || old.ports != new.ports || old.virtualIPs != new.virtualIPs
                if old.virtualIPs.isEmpty, !new.virtualIPs.isEmpty { coverage.note(.virtualIPGiven) }
                if old.virtualIPs != new.virtualIPs { try checkNames(old, new, tables, coverage) }
                note(old, new, tables, coverage)
                try handovers.checkPorts(old, new, nodes, tables)
            case (_, .network), (.network, _): touchesAddresses = true
            default: break
            }
        }
        if touchesAddresses { try checkAddresses(tables, coverage) }
        for id in concerned.sorted() {
            if let service = tables.services[id] { try checkSlots(service, tables, coverage) }
        }
    }

    private func note(_ old: Service, _ new: Service, _ tables: ClusterTables, _ coverage: CoverageCounter) {
        guard old.update?.state != new.update?.state else { return }
        switch new.update?.state {
        case .completed?:
            coverage.note(.updateCompleted)
            let active = tables.tasks(of: new.id).filter { $0.desiredState <= .running }
            if new.spec.task.placement.maxReplicasPerNode > 0, active.contains(where: \.status.isServing),
                active.contains(where: { $0.status.state == .pending })
            {
                coverage.note(.updatedBesideWaitingReplica)
            }
        case .rollbackCompleted?: coverage.note(.rollbackCompleted)
        default: break
        }
    }

    private func check(_ old: ClusterTask, _ new: ClusterTask, _ coverage: CoverageCounter) throws(Violation) {
        if new.status.state < old.status.state {
            throw .safety("task \(new.id) went back from \(old.status.state) to \(new.status.state)")
        }
        // Managers may still mark an ended task as orphaned.
        if old.status.state.isTerminal, new.status.state != old.status.state, new.status.state != .orphaned {
            throw .safety("task \(new.id) had ended as \(old.status.state), and is \(new.status.state) now")
        }
        if new.desiredState < old.desiredState {
            throw .safety("task \(new.id) is wanted again: from \(old.desiredState) to \(new.desiredState)")
        }
        if let node = old.nodeID, node != new.nodeID { throw .safety("task \(new.id) was moved to another node") }
        coverage.note(.taskWentOn)
    }

    /// Checks that addresses, VXLAN network identifiers and published ports have one owner, and that subnets do not
    /// overlap.
    private mutating func checkAddresses(_ tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        coverage.note(.addressesChecked)
        var taken: Set<Good> = []
        var subnets: [IPv4Network] = []
        for network in tables.networks.sorted {
            guard let allocation = network.allocation else { continue }
            if let other = subnets.first(where: { $0.overlaps(allocation.subnet) }) {
                throw .safety("subnet \(allocation.subnet) of network \(network.id) overlaps \(other) of another")
            }
            subnets.append(allocation.subnet)
            try give(.vni(allocation.vni), to: .network(network.id), &taken, coverage)
            try give(.address(allocation.gateway), to: .network(network.id), &taken, coverage)
            for (node, address) in allocation.nodeAddresses.sorted(by: { $0.key < $1.key }) {
                try give(.address(address), to: .node(node), &taken, coverage)
            }
        }
        var slots: [IPv4Address: TaskSlot] = [:]
        for task in tables.tasks.sorted where !task.status.state.isTerminal {
            for attachment in task.networks {
                guard let network = tables.networks[attachment.network] else {
                    throw .safety("network \(attachment.network) is gone, and task \(task.id) is in it")
                }
                if network.isRemoved { coverage.note(.removedNetworkHeld) }
                // A sticky slot's tasks have one address, which each uses only once it is told to run.
                let isWaiting = attachment.isInherited && task.desiredState != .running && task.status.state < .starting
                if !isWaiting { try give(.address(attachment.address), to: .task(task.id), &taken, coverage) }
                guard
                    slots.updateValue(TaskSlot(of: task), forKey: attachment.address) ?? TaskSlot(of: task)
                        == TaskSlot(of: task)
                else { throw .safety("address \(attachment.address) was given to task \(task.id) and to another slot") }
            }
        }
        for service in tables.services.sorted {
            for virtual in service.virtualIPs {
                try give(.address(virtual.address), to: .service(service.id), &taken, coverage)
            }
            for port in service.ports where port.mode == .ingress {
                try give(.port(port.publishedPort, port.protocol), to: .service(service.id), &taken, coverage)
            }
        }
    }

    /// Checks that a stable name keeps its addresses, since clients may cache them forever.
    private func checkNames(
        _ old: Service, _ new: Service, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard new.spec.hasStableNames, old.spec == new.spec else { return }
        if Set(new.virtualIPs.map(\.network)).count < new.virtualIPs.count { coverage.note(.stableNameGiven) }
        let networks = new.spec.task.networks.map(\.network).filter { tables.networks[$0]?.isRemoved == false }
        for virtual in old.virtualIPs where networks.contains(virtual.network) && !new.virtualIPs.contains(virtual) {
            throw .safety("service \(new.id) keeps its name, and lost its address \(virtual.address)")
        }
    }

    private mutating func give(
        _ good: Good, to owner: Owner, _ taken: inout Set<Good>, _ coverage: CoverageCounter
    ) throws(Violation) {
        let former = owners.updateValue(owner, forKey: good)
        guard taken.insert(good).inserted else {
            throw .safety("\(good) was given to \(former.map { "\($0)" } ?? "no owner") and to \(owner)")
        }
        if let former, former != owner { coverage.note(good.reuse) }
    }

    /// Checks that a task starts only after its predecessor has ended, unless the service uses start-first.
    /// Predecessors on a down node are exempt, since their state is unknown.
    private func checkPredecessors(
        of task: ClusterTask, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let service = tables.services[task.serviceID], service.spec.update.order == .stopFirst,
            service.spec.rollback.order == .stopFirst, NodeHistory.isLongAgo(service.meta.version, tables)
        else { return }
        let others = tables.tasks(in: TaskSlot(of: task)).filter { $0.id != task.id && !$0.awaitsPredecessor }
        if !others.isEmpty { coverage.note(.slotHandedOver) }
        // The successor for a shutdown runs beside the serving task, and so also beside an abandoned successor.
        let isRelief = others.contains {
            $0.desiredState == .running && handovers.handedOver.contains($0.id)
                && $0.nodeID.flatMap { tables.nodes[$0] }?.isHandingOver == true
        }
        for other in others where other.status.state >= .assigned && !other.status.state.isTerminal {
            guard nodes.isSteady(other.nodeID, tables), !handovers.handedOver.contains(other.id) else { continue }
            if isRelief, other.desiredState > .running { continue }
            // Runs that may overlap have slots of their own.
            if service.spec.schedule?.concurrency == .allow, other.serviceVersion != task.serviceVersion { continue }
            throw .safety(
                "task \(task.id) is to run, and \(other.id) of the same slot has not ended: it is \(other.status.state.name)"
            )
        }
    }

    /// Checks that a slot has at most one active, non-terminal task, or two with start-first, plus one being prepared.
    private func checkSlots(
        _ service: Service, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        coverage.note(.slotsChecked)
        let startsFirst = service.spec.update.order == .startFirst || service.spec.rollback.order == .startFirst
        var counts: [String: Int] = [:]
        var prepared: Set<TaskSlot> = []
        for task in tables.tasks(of: service.id) where task.desiredState <= .running && !task.status.state.isTerminal {
            if task.awaitsPredecessor {
                guard prepared.insert(TaskSlot(of: task)).inserted else {
                    throw .safety("two tasks are prepared for one slot of service \(service.spec.name)")
                }
                continue
            }
            if handovers.handedOver.contains(task.id) { continue }
            let slot = task.slot == 0 ? task.nodeID.map { "node \($0)" } ?? "no node" : "\(task.slot)"
            // Each run of a schedule has slots of its own, unless it replaces the one before.
            let hasOwnSlots = service.spec.schedule.map { $0.concurrency != .replace } ?? false
            counts[hasOwnSlots ? "\(slot) of run \(task.serviceVersion)" : slot, default: 0] += 1
        }
        for (slot, count) in counts.sorted(by: { $0.key < $1.key }) where count > (startsFirst ? 2 : 1) {
            throw .safety("slot \(slot) of service \(service.spec.name) was given to \(count) tasks")
        }
    }
}

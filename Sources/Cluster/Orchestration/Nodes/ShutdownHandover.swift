public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives

/// Replaces the serving tasks of a machine that shuts down, each before it stops.
///
/// Services with data are left out, and so are single instances unless they are start-first. The node limits the time.
public struct ShutdownHandover {
    enum Step {
        case createSuccessor(Service)
        case wait
        case stop
    }

    private let node: Node
    private let tables: ClusterTables
    private let now: Timestamp
    /// These answers scan all nodes.
    private var hasRoom: [ServiceID: Bool] = [:]
    private var hasNoVolumes: [ServiceID: Bool] = [:]

    public init(of node: Node, _ tables: ClusterTables, now: Timestamp) {
        (self.node, self.tables, self.now) = (node, tables, now)
    }

    /// The sorted names of the services for which the node should stay. After its farewell, these are the services whose
    /// new tasks still need a leader.
    public mutating func awaitedServices() -> [String] {
        let awaited = tables.tasks(on: node.id).filter { task in
            if node.status.state == .down {
                return task.slot > 0 && !task.isOfJob && task.status.state == .running
                    && successors(of: task).contains { isComing($0) && !$0.status.isServing }
            }
            // A replaced task is withdrawn once all nodes send its clients to the successor.
            guard task.isActive else {
                return task.status.isServing && successors(of: task).contains(where: \.status.isServing)
            }
            return step(for: task) != nil
        }
        return Set(awaited.map(\.serviceName)).sorted()
    }

    /// Whether a successor on another node can serve before the task stops.
    public mutating func canReplace(_ task: ClusterTask) -> Bool { mayOverlap(task) && fitsElsewhere(task) }

    /// Whether the task has binds or devices, about which other nodes are asked only once its successor exists.
    public func needsPaths(_ task: ClusterTask, of service: Service) -> Bool {
        !PathNeed.all(of: task.spec.container, in: service.spec).isEmpty
    }

    public mutating func fitsElsewhere(_ task: ClusterTask) -> Bool {
        let id = node.id
        let known = hasRoom[task.serviceID] ?? tables.hasRoom(for: task, now: now) { $0.id != id }
        hasRoom[task.serviceID] = known
        return known && task.slot > 0
    }

    /// Nil if the task runs until the node stops it.
    mutating func step(for task: ClusterTask) -> Step? {
        guard task.isActive, task.status.isServing, let service = tables.services[task.serviceID], mayOverlap(task)
        else { return nil }
        let coming = successors(of: task).filter(isComing)
        if coming.contains(where: { $0.status.isServing && !tables.isUnreached($0) }) { return .stop }
        if coming.contains(where: { !$0.status.isServing }) { return isMutant("SHUTDOWN_WITHOUT_WAIT") ? .stop : .wait }
        let isAlone = !tables.tasks(in: TaskSlot(of: task)).contains { $0.id != task.id && ($0.isActive || isNew($0)) }
        return isAlone && fitsElsewhere(task) ? .createSuccessor(service) : nil
    }

    private mutating func mayOverlap(_ task: ClusterTask) -> Bool {
        guard task.slot > 0, let service = tables.services[task.serviceID],
            case .replicated(let replicas) = service.spec.mode,
            // Several replicas write to their shared folders at the same time anyway.
            replicas > 1 || task.spec.writtenStores.isEmpty, !service.spec.statesDisconnect,
            service.spec.memberGroup == nil, task.spec.networks.allSatisfy({ $0.address == nil }),
            !tables.sharesNetwork(service)
        else { return false }
        // A single instance may have to be alone, and a stored spec does not show whether stop-first was stated.
        let hasEquals = replicas > 1 && !task.spec.container.namesSlot
        guard hasEquals || service.spec.update.order == .startFirst,
            !PathNeed.all(of: task.spec.container, in: service.spec).contains(where: { $0.isRecorded && $0.isOfSlot }),
            !task.spec.writtenStores.contains(where: { $0.source.contains(".Task.Slot") })
        else { return false }
        let known = hasNoVolumes[service.id] ?? (tables.volumeTie(of: service) == .none)
        hasNoVolumes[service.id] = known
        return known
    }

    /// Empty once one has failed: it may need a lock that the old task holds.
    private func successors(of task: ClusterTask) -> [ClusterTask] {
        let others = tables.tasks(in: TaskSlot(of: task)).filter { $0.mayTakeOver(from: task) }
        return others.contains { $0.hasFailed && isNew($0) } ? [] : others.filter(\.isActive)
    }

    private func isNew(_ task: ClusterTask) -> Bool {
        (node.isHandingOver || node.status.state == .down) && task.meta.createdAt >= node.status.since
    }

    private func isComing(_ task: ClusterTask) -> Bool {
        guard !task.status.state.isTerminal, !task.awaitsPredecessor else { return false }
        if task.isUnassigned { return task.status.error.isEmpty }
        guard let other = task.nodeID.flatMap({ tables.nodes[$0] }) else { return false }
        return other.id != node.id && other.isInService && !other.isHandingOver
    }
}

extension ClusterTables {
    /// The services whose new tasks would get no clients if this manager left now, because no leader would remain.
    public func servicesNeedingLeader(after manager: NodeID, now: Timestamp) -> [String] {
        let all = roster.managers
        guard let node = nodes[manager], node.status.state == .down,
            all.count(where: { $0.status.state != .down }) <= all.count / 2
        else { return [] }
        var handover = ShutdownHandover(of: node, self, now: now)
        return handover.awaitedServices()
    }
}

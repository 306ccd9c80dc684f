public import ClusterModel
import LoopCore

/// Why a node cannot take a task, in the order in which the checks run.
public enum Filter: Int, CaseIterable, Comparable, Sendable {
    case ready, resources, constraints, platforms, hostPorts, maxReplicas, affinity, overlay, paths, devices

    public static func < (a: Filter, b: Filter) -> Bool { a.rawValue < b.rawValue }

    /// Whether the filter depends on other tasks, so that its answer may change within a round.
    var concernsLoad: Bool {
        switch self {
        case .ready, .constraints, .platforms, .devices: false
        case .resources, .hostPorts, .maxReplicas, .affinity, .overlay, .paths: true
        }
    }

    /// Docker's wording, which users search for.
    func explanation(nodes: Int) -> String {
        let plural = nodes == 1 ? "1 node" : "\(nodes) nodes"
        return switch self {
        case .ready: "\(plural) not available for new tasks"
        case .resources: "insufficient resources on \(plural)"
        case .constraints: "scheduling constraints not satisfied on \(plural)"
        case .platforms: "unsupported platform on \(plural)"
        case .hostPorts: "host-mode port already in use on \(plural)"
        case .maxReplicas: "max replicas per node limit exceed"
        case .paths: "its files or devices are missing on \(plural)"
        case .devices: "a requested device is missing on \(plural)"
        case .affinity: "affinity to other services not satisfied on \(plural)"
        case .overlay: "\(plural) not reachable through the overlay network"
        }
    }
}

/// A task's requirements for its node; the same for all tasks of one service version.
public struct Demand: Sendable {
    let reservations: Resources
    public let placement: Placement
    public let hostPorts: [OccupiedPort]
    let devices: [DeviceRequest]

    public init(_ task: ClusterTask) {
        self.init(task.spec, ports: task.ports)
    }

    public init(_ spec: TaskSpec, ports: [PortConfig]) {
        reservations = spec.reservations
        placement = spec.placement
        hostPorts = OccupiedPort.all(of: ports)
        devices = spec.container.neededDevices
    }

    /// The first filter that rejects the node; nil if it fits.
    ///
    /// - Parameter replicas: the service's tasks that the node has already.
    func obstacle(on load: NodeLoad, replicas: Int) -> Filter? { reason(on: load, replicas: replicas)?.filter }

    /// Like `obstacle(on:replicas:)`, with details.
    func reason(on load: NodeLoad, replicas: Int) -> PlacementObstacle? {
        if !load.node.isAvailable { return .unavailable(load.node.status.state, load.node.spec.availability) }
        if load.node.isHandingOver { return .unavailable(.down, .active) }
        if let shortage = load.shortage(of: reservations) { return shortage }
        if isSelective, let mismatch = mismatch(with: load.node) { return mismatch }
        if let port = hostPorts.first(where: { !load.isFree($0) }) { return .hostPort(port.port, port.protocol) }
        let limit = placement.maxReplicasPerNode
        if limit > 0, UInt64(replicas) >= limit { return .replicaLimit(limit) }
        return nil
    }

    private var isSelective: Bool {
        !placement.constraints.isEmpty || placement.avoidsManagers || !placement.platforms.isEmpty || !devices.isEmpty
    }

    /// Why the node can never take the task, whatever its load; nil if it can.
    public func mismatch(with node: Node) -> PlacementObstacle? {
        if let constraint = placement.unmetConstraint(on: node) {
            return .constraint(constraint)
        }
        if !node.runsImage(of: placement) { return .platform(of: placement.platforms) }
        return node.missingDevice(of: devices).map { .lacksDevice($0) }
    }
}

public import ClusterModel

/// Why a task cannot be placed on one node.
public enum PlacementObstacle: Hashable, Sendable {
    /// The node is down, paused or drained.
    case unavailable(NodeState, NodeAvailability)
    /// Billionths of a processor.
    case processors(reserved: Int64, free: Int64)
    /// Bytes.
    case memory(reserved: Int64, free: Int64)
    case genericResource(kind: String, reserved: Int64, free: Int64)
    case constraint(Constraint)
    case platform(of: [Platform])
    case hostPort(UInt16, PortProtocol)
    case replicaLimit(UInt64)
    /// Another node has the source of a bind, or a device, and this one does not.
    case lacksPath
    /// The node's CDI files have no device of this qualified name.
    case lacksDevice(String)
    /// The node has no task of a service that an affinity requires.
    case lacksCompany(String)
    case unwantedCompany(String)
    /// The overlay does not reach the node, and the task would replace one that serves.
    case cutOff

    public var filter: Filter {
        switch self {
        case .unavailable: .ready
        case .processors, .memory, .genericResource: .resources
        case .constraint: .constraints
        case .platform: .platforms
        case .hostPort: .hostPorts
        case .replicaLimit: .maxReplicas
        case .lacksPath: .paths
        case .lacksDevice: .devices
        case .lacksCompany, .unwantedCompany: .affinity
        case .cutOff: .overlay
        }
    }
}

extension PlacementObstacle: CustomStringConvertible {
    /// A message for users that follows the node's name.
    public var description: String {
        switch self {
        case .unavailable(.ready, .pause): "is paused"
        case .unavailable(.ready, _): "is drained"
        case .unavailable(let state, _): "is \(state)"
        case .processors(let reserved, let free):
            "has too few processors: \(Self.processors(free)) free, \(Self.processors(reserved)) reserved"
        case .memory(let reserved, let free):
            "has too little memory: \(free >> 20) MiB free, \(reserved >> 20) MiB reserved"
        case .genericResource(let kind, let reserved, let free):
            "has too few of \(kind): \(free) free, \(reserved) reserved"
        case .constraint(let constraint): "does not satisfy \(constraint)"
        case .platform(let platforms):
            "does not run images for " + platforms.map { "\($0.os)/\($0.architecture)" }.joined(separator: ", ")
        case .hostPort(let port, let kind): "has port \(port)/\(kind) in use"
        case .replicaLimit(let limit): "has \(limit) tasks of the service, the maximum per node"
        case .lacksPath: "lacks its files or devices"
        case .lacksDevice(let name): "has no device \(name)"
        case .lacksCompany(let service): "has no task of \(service)"
        case .unwantedCompany(let service): "has a task of \(service)"
        case .cutOff: "is not reachable through the overlay network"
        }
    }

    /// `2`, `0.5`.
    fileprivate static func processors(_ billionths: Int64) -> String {
        billionths.isMultiple(of: 1_000_000_000) ? "\(billionths / 1_000_000_000)" : "\(Double(billionths) / 1e9)"
    }

    /// Formats as `64 GiB` and `7.8 GiB`, or in MiB if both would look the same.
    fileprivate static func memory(_ asked: Int64, _ free: Int64) -> (asked: String, free: String) {
        func text(_ bytes: Int64) -> String {
            let tenths = bytes / (1 << 30) * 10 + bytes % (1 << 30) * 10 / (1 << 30)
            if tenths < 10 { return "\(bytes >> 20) MiB" }
            return tenths.isMultiple(of: 10) ? "\(tenths / 10) GiB" : "\(tenths / 10).\(tenths % 10) GiB"
        }
        let texts = (text(asked), text(free))
        return texts.0 == texts.1 ? ("\(asked >> 20) MiB", "\(free >> 20) MiB") : texts
    }
}

/// Why a task cannot be placed: the obstacle on each node.
public struct PlacementExplanation: Hashable, Sendable, CustomStringConvertible {
    public struct Refusal: Hashable, Sendable {
        public let node: NodeID
        public let hostname: String
        public let obstacle: PlacementObstacle

        init(_ node: Node, _ obstacle: PlacementObstacle) {
            (self.node, hostname, self.obstacle) = (node.id, node.hostname, obstacle)
        }
    }

    /// In the order of the nodes' ids.
    public let refusals: [Refusal]

    /// The number of nodes that each filter rejects.
    public var counts: [Filter: Int] { refusals.reduce(into: [:]) { $0[$1.obstacle.filter, default: 0] += 1 } }

    /// The filters that reject nodes, with count and message, sorted by descending count.
    var reasons: [(filter: Filter, nodes: Int, text: String)] {
        counts.sorted { a, b in a.value != b.value ? a.value > b.value : a.key < b.key }.map { filter, nodes in
            (filter, nodes, filter.explanation(nodes: nodes) + (filter == .resources ? ": " + shortages : ""))
        }
    }

    /// The text that `service ps` shows.
    public var description: String {
        refusals.isEmpty ? "no suitable node" : "no suitable node (\(reasons.map(\.text).joined(separator: "; ")))"
    }

    /// Whether two explanations differ only in the free amounts, if at all.
    public static func isSame(_ one: String, _ other: String) -> Bool {
        func pieces(_ text: String) -> [Substring] {
            let parts = text.split(separator: "at most ", omittingEmptySubsequences: false)
            return parts.prefix(1) + parts.dropFirst().map { $0.drop { $0 != "f" } }
        }
        return pieces(one) == pieces(other)
    }

    /// The requested amount of each resource, and the most that any node has free.
    private var shortages: String {
        var processors: (asked: Int64, free: Int64)?
        var memory: (asked: Int64, free: Int64)?
        var others: [String: (asked: Int64, free: Int64)] = [:]
        for refusal in refusals {
            switch refusal.obstacle {
            case .processors(let asked, let free): processors = (asked, max(free, processors?.free ?? 0))
            case .memory(let asked, let free): memory = (asked, max(free, memory?.free ?? 0))
            case .genericResource(let kind, let asked, let free):
                others[kind] = (asked, max(free, others[kind]?.free ?? 0))
            default: break
            }
        }
        var parts: [String] = []
        if let (asked, free) = processors {
            let (asked, free) = (PlacementObstacle.processors(asked), PlacementObstacle.processors(free))
            parts.append("\(asked) processors asked, at most \(free) free")
        }
        if let (asked, free) = memory {
            let texts = PlacementObstacle.memory(asked, free)
            parts.append("\(texts.asked) of memory asked, at most \(texts.free) free")
        }
        for (kind, (asked, free)) in others.sorted(by: { $0.key < $1.key }) {
            let example = kind == "gpu" ? "/dev/dri/renderD128" : "\(asked)"
            let remedy =
                ": if a node has more, declare it like SWARMD_OPTIONS=--generic-resource \(kind)=\(example) in its "
                + "/etc/swarm/swarmd.conf, then run systemctl restart swarmd"
            parts.append("\(asked) of \(kind) asked, at most \(free) free" + (free == 0 ? remedy : ""))
        }
        return parts.joined(separator: ", and ")
    }
}

public import ClusterModel
import ClusterState
import EngineAPI
public import EnginePorts
public import NodeExchange
import Primitives

/// Nodes with fixed answers about their volumes.
public struct FakeClusterVolumes: ClusterVolumePort {
    private let readings: [String: [VolumeReading]]
    private let named: NamedVolumes?

    /// - Parameters:
    ///   - readings: by host name. Other nodes do not answer.
    ///   - named: nil for managers that are silent until the question is cancelled.
    public init(readings: [String: [VolumeReading]] = [:], named: NamedVolumes? = .named([])) {
        self.readings = readings
        self.named = named
    }

    public func survey(_ node: Node, measures: Bool, timeout: Duration) throws -> [VolumeReading] {
        guard var found = readings[node.hostname] else { throw Failure(.deadlineExceeded, "no answer") }
        for index in found.indices where !measures { found[index].bytes = nil }
        return found
    }

    /// A node has the paths that are the names of its readings.
    public func states(of paths: [String], on node: Node, timeout: Duration) throws -> [PathState] {
        let names = try survey(node, measures: false, timeout: timeout).map(\.name)
        return paths.map { PathState(path: $0, names.contains($0) ? .filled : .missing) }
    }

    public func estimates(of names: [String], on node: Node, timeout: Duration) async throws -> [BackupEstimate] { [] }

    public func stoppedUsers(ofVolume name: String) -> [String] { [] }

    public func namedVolumes() async -> NamedVolumes {
        if let named { return named }
        while !Task.isCancelled { try? await Task.sleep(for: .seconds(1)) }
        return .unknown(reason: "no manager has answered")
    }
}

extension FakeCluster {
    /// Adds a worker `nNUMBER`, whose id is that number.
    public func addWorker(_ number: UInt128, volumes: [NodeVolume] = []) throws {
        let description = NodeDescription(
            hostname: "n\(number)", resources: Resources(nanoCPUs: 2_000_000_000, memoryBytes: 4 << 30),
            engineVersion: EngineVersion.current.description, volumes: volumes)
        let node = Node(
            id: NodeID(value: number), spec: NodeSpec(role: .worker), description: description,
            status: NodeStatus(state: .ready, address: "10.1.0.\(number)"))
        try apply([.create(.node(node))])
    }

    public func changeCluster(_ change: @Sendable (inout Cluster) -> Void) throws {
        guard var cluster = try tables().cluster else { throw Failure(.internal, "the fake has no cluster") }
        change(&cluster)
        try apply([.update(.cluster(cluster), bySpec: false)])
    }
}

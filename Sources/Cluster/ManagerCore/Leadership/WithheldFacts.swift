import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Keeps fields of nodes' reports out of the state until every node's version can read them, and stores them then.
struct WithheldFacts {
    private static let features: [StoredFeature] = [.genericResource, .agentPort]

    /// Sessions whose agents must register again.
    private var sessions: Set<SessionID> = []
    /// Sessions whose agents must report their tasks again, with the listening ports.
    private var portSessions: Set<SessionID> = []
    /// The volumes that each node last reported.
    private var volumes: [NodeID: [NodeVolume]] = [:]

    /// The part of a registering node's description that may be stored.
    mutating func readable(
        _ description: NodeDescription, of node: NodeID, in session: SessionID, _ tables: ClusterTables
    ) -> NodeDescription {
        var description = description
        // The digest is stored with the first session after all nodes can read it.
        if StoredFeature.refusal(of: [.nodeKey], in: tables) != nil { description.certificate?.keyDigest = [] }
        description.volumes = description.volumes.flatMap { readable($0, of: node, tables) }
        description.frontDoor = readable(description.frontDoor, tables)
        guard !description.resources.generic.isEmpty || description.agentPort != nil,
            StoredFeature.refusal(of: WithheldFacts.features, in: tables) != nil
        else { return description }
        sessions.insert(session)
        description.resources.generic = []
        description.agentPort = nil
        return description
    }

    /// - Returns: nil if the volumes are withheld for now.
    mutating func readable(_ volumes: [NodeVolume], of node: NodeID, _ tables: ClusterTables) -> [NodeVolume]? {
        guard StoredFeature.refusal(of: [.nodeVolume], in: tables) != nil else { return volumes.bounded }
        self.volumes[node] = volumes.bounded
        return nil
    }

    /// No front door runs before every node can read its status, so nothing has to be kept for later.
    func readable(_ status: DoorStatus, _ tables: ClusterTables) -> DoorStatus {
        guard status != .off, StoredFeature.refusal(of: [.frontDoor], in: tables) == nil else { return .off }
        return DoorStatus(isServing: status.isServing, fault: status.fault.cut(to: AssignmentLimits.statusTextBytes))
    }

    mutating func readable(
        _ reports: [(task: TaskID, status: TaskStatus)], in session: SessionID, _ tables: ClusterTables
    ) -> [(task: TaskID, status: TaskStatus)] {
        guard reports.contains(where: { $0.status.container?.listeningPorts.isEmpty == false }),
            StoredFeature.refusal(of: [.listeningPort], in: tables) != nil
        else { return reports }
        portSessions.insert(session)
        var reports = reports
        for index in reports.indices { reports[index].status.container?.listeningPorts = [] }
        return reports
    }

    mutating func onDisconnect(_ session: SessionID) { portSessions.remove(session) }

    /// The sessions to restart now. Each is returned only once.
    mutating func takeDue(_ tables: ClusterTables) -> [SessionID] {
        var due: Set<SessionID> = []
        if !sessions.isEmpty, StoredFeature.refusal(of: WithheldFacts.features, in: tables) == nil {
            due = exchange(&sessions, with: [])
        }
        if !portSessions.isEmpty, StoredFeature.refusal(of: [.listeningPort], in: tables) == nil {
            due.formUnion(exchange(&portSessions, with: []))
        }
        return due.sorted()
    }

    /// The withheld volumes that can be stored now.
    mutating func takeVolumes(_ tables: ClusterTables) -> [(node: NodeID, volumes: [NodeVolume])] {
        guard !volumes.isEmpty, StoredFeature.refusal(of: [.nodeVolume], in: tables) == nil else { return [] }
        defer { volumes = [:] }
        return volumes.sorted { $0.key < $1.key }.map { (node: $0.key, volumes: $0.value) }
    }
}

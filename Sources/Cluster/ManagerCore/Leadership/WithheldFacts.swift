import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Keeps fields of nodes' reports out of the state until every node's version can read them, and stores them then.
struct WithheldFacts {
    private static let features: [StoredFeature] = [.genericResource, .agentPort]
    /// One feature for each version that added to the reports about volumes, oldest first.
    private static let volumeFeatures: [StoredFeature] = [.nodeVolume, .volumeIdentity, .refreshCount, .oldCopy]

    /// Sessions whose agents must register again.
    private var sessions: Set<SessionID> = []
    /// Sessions whose agents must report their tasks again, with the listening ports.
    private var portSessions: Set<SessionID> = []
    /// The same for the binds to which tasks have written.
    private var writeSessions: Set<SessionID> = []
    /// The last report of each node that is not stored in full, by the feature that it waits for.
    private var volumes: [StoredFeature: [NodeID: Volumes]] = [:]
    private var conditions: [NodeID: [NodeCondition]] = [:]

    struct Volumes: Equatable {
        var present: [NodeVolume]
        var removed: [VolumeIdentity]
    }

    /// The part of a registering node's description that may be stored.
    mutating func readable(
        _ description: NodeDescription, of node: NodeID, in session: SessionID, _ tables: ClusterTables
    ) -> NodeDescription {
        var description = description
        // The digest and the address are stored with the first session after all nodes can read them.
        if description.certificate != nil, StoredFeature.refusal(of: [.nodeKey], in: tables) != nil {
            description.certificate?.keyDigest = []
        }
        if !description.otherAddresses.isEmpty, StoredFeature.refusal(of: [.otherAddress], in: tables) != nil {
            description.otherAddresses = []
        }
        let report = description.volumes.map { Volumes(present: $0, removed: description.removedVolumes) }
        let stored = report.flatMap { readable($0, of: node, tables) }
        description.setVolumes(stored?.present)
        description.removedVolumes = stored?.removed ?? []
        description.frontDoor = readable(description.frontDoor, tables)
        // A daemon that has just started has not measured yet, so only heartbeats change the conditions.
        description.conditions = tables.nodes[node]?.description?.conditions ?? []
        description.backups = tables.nodes[node]?.description?.backups
        conditions[node] = nil
        guard !description.resources.generic.isEmpty || description.agentPort != nil,
            StoredFeature.refusal(of: WithheldFacts.features, in: tables) != nil
        else { return description }
        sessions.insert(session)
        description.resources.generic = []
        description.agentPort = nil
        return description
    }

    /// - Returns: nil if the volumes are withheld for now.
    mutating func readable(_ report: Volumes, of node: NodeID, _ tables: ClusterTables) -> Volumes? {
        let former = tables.nodes[node]?.description?.volumes ?? []
        let full = Volumes(
            present: report.present.bounded.map { $0.copy == nil ? $0 : $0.succeeding(former.named($0.name)) },
            removed: Array(report.removed.suffix(ModelLimits.removedVolumesPerNode)))
        for feature in Self.volumeFeatures { volumes[feature]?[node] = nil }
        let isCounted = full.present.contains(where: \.isCounted)
        let lasting = full.present.filter { $0.data?.expiresAt == nil }
        let hasOldCopies = lasting.count < full.present.count
        let used = Self.volumeFeatures.filter { ($0 != .refreshCount || isCounted) && ($0 != .oldCopy || hasOldCopies) }
        guard let awaited = used.first(where: { StoredFeature.refusal(of: [$0], in: tables) != nil })
        else { return full }
        volumes[awaited, default: [:]][node] = full
        if awaited == .oldCopy { return Volumes(present: lasting, removed: full.removed) }
        if awaited == .refreshCount { return Volumes(present: lasting.map(\.uncounted), removed: full.removed) }
        return awaited == .nodeVolume ? nil : Volumes(present: lasting.map(\.forOlderNodes), removed: [])
    }

    /// No front door runs before every node can read its status, so nothing has to be kept for later.
    /// Failing routes are stored with the node's first report after all nodes can read them.
    func readable(_ status: DoorStatus, _ tables: ClusterTables) -> DoorStatus {
        guard status != .off, StoredFeature.refusal(of: [.frontDoor], in: tables) == nil else { return .off }
        var stored = DoorStatus(
            isServing: status.isServing, fault: status.fault.cut(to: AssignmentLimits.statusTextBytes))
        if !status.failingRoutes.isEmpty, StoredFeature.refusal(of: [.routeFault], in: tables) == nil {
            stored.failingRoutes = status.failingRoutes.prefix(RouteFault.limit).filter {
                tables.service(named: $0.service) != nil
            }
        }
        if !status.refusingRoutes.isEmpty, StoredFeature.refusal(of: [.finding], in: tables) == nil {
            stored.refusingRoutes = status.refusingRoutes.prefix(RouteFault.limit).filter {
                tables.service(named: $0.service) != nil
            }
        }
        return stored
    }

    mutating func readable(
        _ reports: [(task: TaskID, status: TaskStatus)], in session: SessionID, _ tables: ClusterTables
    ) -> [(task: TaskID, status: TaskStatus)] {
        var reports = reports
        // Findings are stored with a task's first report after all nodes can read them.
        if reports.contains(where: { $0.status.container?.hasFindings == true }),
            StoredFeature.refusal(of: [.finding], in: tables) != nil
        {
            for index in reports.indices { reports[index].status.container?.removeFindings() }
        }
        if reports.contains(where: { !$0.status.writtenBinds.isEmpty }),
            StoredFeature.refusal(of: [.folderWrite], in: tables) != nil
        {
            writeSessions.insert(session)
            for index in reports.indices { reports[index].status.container?.writtenBinds = [] }
        }
        guard reports.contains(where: { $0.status.container?.listeningPorts.isEmpty == false }),
            StoredFeature.refusal(of: [.listeningPort], in: tables) != nil
        else { return reports }
        portSessions.insert(session)
        for index in reports.indices { reports[index].status.container?.listeningPorts = [] }
        return reports
    }

    mutating func readable(
        conditions reported: [NodeCondition], of node: NodeID, _ tables: ClusterTables
    ) -> [NodeCondition] {
        var reported = reported
        // A disk's users are stored with the node's first report after all nodes can read them.
        if reported.contains(where: { !$0.diskUsers.isEmpty }),
            StoredFeature.refusal(of: [.diskUser], in: tables) != nil
        {
            for index in reported.indices { reported[index].diskUsers = [] }
        }
        let isWithheld = !reported.isEmpty && StoredFeature.refusal(of: [.nodeCondition], in: tables) != nil
        conditions[node] = isWithheld ? reported : nil
        return isWithheld ? [] : reported
    }

    /// The withheld conditions, once they can be stored.
    mutating func takeConditions(_ tables: ClusterTables) -> [(key: NodeID, value: [NodeCondition])] {
        guard !conditions.isEmpty, StoredFeature.refusal(of: [.nodeCondition], in: tables) == nil else { return [] }
        return exchange(&conditions, with: [:]).sorted { $0.key < $1.key }
    }

    mutating func onDisconnect(_ session: SessionID) {
        portSessions.remove(session)
        writeSessions.remove(session)
    }

    /// The sessions to restart now. Each is returned only once.
    mutating func takeDue(_ tables: ClusterTables) -> [SessionID] {
        var due: Set<SessionID> = []
        if !sessions.isEmpty, StoredFeature.refusal(of: WithheldFacts.features, in: tables) == nil {
            due = exchange(&sessions, with: [])
        }
        if !portSessions.isEmpty, StoredFeature.refusal(of: [.listeningPort], in: tables) == nil {
            due.formUnion(exchange(&portSessions, with: []))
        }
        if !writeSessions.isEmpty, StoredFeature.refusal(of: [.folderWrite], in: tables) == nil {
            due.formUnion(exchange(&writeSessions, with: []))
        }
        return due.sorted()
    }

    /// The withheld volumes that can be stored now.
    mutating func takeVolumes(_ tables: ClusterTables) -> [(node: NodeID, volumes: Volumes)] {
        var due: [(node: NodeID, volumes: Volumes)] = []
        for feature in Self.volumeFeatures {
            guard let reports = volumes[feature], StoredFeature.refusal(of: [feature], in: tables) == nil else {
                continue
            }
            volumes[feature] = nil
            for (node, report) in reports.sorted(by: { $0.key < $1.key }) {
                if let stored = readable(report, of: node, tables) { due.append((node, stored)) }
            }
        }
        return due
    }
}

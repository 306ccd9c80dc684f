import ClusterModel
import ClusterState
import NodeExchange
import Primitives

extension TaskStatus {
    private static let writtenBindsMax: Int = 16

    /// The status with its strings truncated, since an agent could send more than fits in the log.
    var bounded: TaskStatus {
        var status = self
        status.message = message.cut(to: AssignmentLimits.statusTextBytes)
        status.error = error.cut(to: AssignmentLimits.statusTextBytes)
        if quotedBytes != 0 {
            let unquoted = unquotedError.utf8.count
            status.quotedBytes = UInt16(clamping: status.error.utf8.count - unquoted)
        }
        status.statedCause = statedCause.map {
            Cause(
                name: $0.name.cut(to: AssignmentLimits.causeBytes),
                subject: $0.subject.cut(to: AssignmentLimits.causeBytes))
        }
        status.container?.containerID = container?.containerID.cut(to: AssignmentLimits.containerIDBytes) ?? ""
        if let ports = container?.listeningPorts, ports.count > ModelLimits.listeningPorts {
            status.container?.listeningPorts = Array(ports.prefix(ModelLimits.listeningPorts))
        }
        if !writtenBinds.isEmpty {
            status.container?.writtenBinds = writtenBinds.prefix(Self.writtenBindsMax).filter {
                $0.utf8.count <= AssignmentLimits.statusTextBytes
            }
        }
        if let addresses = container?.admittedAddresses, !addresses.isEmpty {
            status.container?.admittedAddresses = addresses.prefix(VersionPorts.addressCount).filter(
                FirstAnswer.isAddress)
        }
        return status
    }

    /// The status, timestamped with the leader's clock if the node's clock is clearly off: backoffs and updates compare
    /// this timestamp with the managers' times. A repeated status keeps its first timestamp.
    func timed(behind stored: TaskStatus, now: Timestamp) -> TaskStatus {
        var status = self
        // If only a running task's readiness changes, users still want to see since when it has been running.
        let runsOn = state == .running && stored.state == .running && container?.isReady != nil
        status.container?.runningSince = runsOn ? stored.container?.runningSince : nil
        status.timestamp = stored.timestamp
        if status == stored { return stored }
        let isByOtherClock = timestamp < stored.timestamp || timestamp > now
        // With a wrong clock, a change of only the health or a message keeps the stored timestamp.
        let isNews = state != stored.state || isServing != stored.isServing
        status.timestamp = !isByOtherClock ? timestamp : isNews ? now : stored.timestamp
        if runsOn, status.timestamp != stored.timestamp { status.container?.runningSince = stored.stateSince }
        return status
    }
}

extension [NodeCondition] {
    /// The conditions sorted, unique by kind, and cut to what fits in the log.
    var bounded: [NodeCondition] {
        var kinds: Set<NodeCondition.Kind> = []
        return prefix(AssignmentLimits.conditionsPerNode).map {
            var condition = NodeCondition(
                kind: NodeCondition.Kind(name: $0.kind.name.cut(to: AssignmentLimits.causeBytes)),
                measured: $0.measured.cut(to: AssignmentLimits.statusTextBytes),
                silentPeers: $0.silentPeers.prefix(AssignmentLimits.silentPeersPerCondition).sorted())
            condition.isRecovering = $0.isRecovering
            // A path that is cut would name other files.
            condition.diskUsers = $0.diskUsers.prefix(DiskUser.limit).filter {
                $0.name.utf8.count <= AssignmentLimits.statusTextBytes
            }
            return condition
        }
        .filter { kinds.insert($0.kind).inserted }.sorted { $0.kind < $1.kind }
    }
}

extension DoorStatus {
    /// The status cut to what fits in the log, and without the routes of unknown services.
    func bounded(in tables: ClusterTables) -> DoorStatus {
        var status = DoorStatus(isServing: isServing, fault: fault.cut(to: AssignmentLimits.statusTextBytes))
        status.failingRoutes = failingRoutes.prefix(RouteFault.limit).filter {
            tables.service(named: $0.service) != nil
        }
        status.refusingRoutes = refusingRoutes.prefix(RouteFault.limit).filter {
            tables.service(named: $0.service) != nil
        }
        return status
    }
}

extension NodeDescription {
    /// Sets the reported volumes, cut to what fits in the log. A copy inherits from its stored report.
    mutating func setVolumes(_ reported: [NodeVolume]?, removed: [VolumeIdentity], after stored: Node?) {
        let former = stored?.description?.volumes ?? []
        setVolumes(reported?.bounded.map { $0.copy == nil ? $0 : $0.succeeding(former.named($0.name)) })
        removedVolumes = reported == nil ? [] : removed.suffix(ModelLimits.removedVolumesPerNode)
    }

    /// A registering node's description, as it is stored.
    func bounded(for node: NodeID, in tables: ClusterTables) -> NodeDescription {
        let stored = tables.nodes[node]
        var description = self
        description.setVolumes(volumes, removed: removedVolumes, after: stored)
        description.frontDoor = frontDoor.bounded(in: tables)
        description.routes = routes?.bounded
        let names: [String] = deviceNames.filter { $0.count <= DeviceRequest.textCharacters }
        description.deviceNames = Array(names.prefix(DeviceRequest.maximumCount))
        description.deviceFaults = deviceFaults.prefix(DeviceRequest.maximumFaults).map {
            String($0.prefix(DeviceRequest.textCharacters))
        }
        // A daemon that has just started has not measured yet, so only heartbeats change the conditions.
        description.conditions = stored?.description?.conditions ?? []
        description.backups = stored?.description?.backups
        return description
    }
}

extension Change {
    /// The report without the fields that the last release cannot read.
    var forLastRelease: Change {
        switch self {
        case .observeTask(let id, var status):
            // For 0.9.0: it knows no writes to binds.
            status.container?.writtenBinds = []
            return .observeTask(id, status)
        case .observeNode(let id, let status, var description):
            // For 0.9.0: it knows no old copies.
            description?.oldCopies = []
            // For 0.9.0: it knows no CDI files.
            description?.deviceNames = []
            description?.deviceFaults = []
            return .observeNode(id, status, description)
        case .create, .update, .delete: return self
        }
    }
}

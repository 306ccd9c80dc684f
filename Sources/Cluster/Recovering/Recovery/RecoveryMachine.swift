public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// Decides how the leader brings lost data to the nodes that join or begin to fit.
///
/// Each leader begins with a new machine. It learns from the nodes' reports which volumes its predecessor has restored.
public struct RecoveryMachine: Sendable {
    public enum Step: Sendable {
        case download(VolumeRestore)
        case store(Record)
        /// Nothing is to do until the state changes or time passes.
        case wait
    }

    /// A change of the state. A conflict with another write needs no new step, only the changes for the newer state.
    public enum Record: Sendable {
        case settled([LostData], on: NodeID)
        case failed([LostData], fault: String)
        case retried

        public func changes(in tables: ClusterTables) -> [Change] {
            switch self {
            case .settled(let group, let node): tables.changes(settling: group, on: node)
            case .failed(let group, let fault):
                tables.changingLostData { if group.contains(where: $0.isSame) { $0.fault = fault } }
            case .retried: tables.changingLostData { $0.fault = "" }
            }
        }
    }

    /// Data on its way to one node. Its tasks start once all of it is there.
    private struct Attempt: Sendable {
        let group: [LostData]
        let node: NodeID
        var open: [LostData]
        /// Set once the first open item is downloaded. The scheduler must know where it is before its task goes on.
        var reportDeadline: Instant?

        mutating func advance() { (open, reportDeadline) = (Array(open.dropFirst()), nil) }
    }

    private enum Phase: Sendable {
        case idle
        case restoring(Attempt)
        /// Lasts until the fault is stored.
        case failed([LostData], fault: String)
    }

    private var phase = Phase.idle
    private var backoff = RecoveryLimits.retry
    private var retryAt: Instant? { backoff.retryAt }

    public init() {}

    /// The caller answers each step but `wait` with ``onSuccess(now:)`` or ``onFailure(_:now:)``.
    ///
    /// - Parameter tables: must have all that is committed, or a backup could replace data that is in use again.
    public mutating func step(_ tables: ClusterTables, now: Instant) -> Step {
        switch phase {
        case .failed(let group, let fault): return .store(.failed(group, fault: fault))
        case .restoring(let attempt):
            // A user may have given up the data, or removed the node.
            let isWanted = attempt.group.allSatisfy { tables.lostData.contains(where: $0.isSame) }
            if isWanted, let node = tables.nodes[attempt.node] { return proceed(attempt, on: node, tables, now) }
            phase = .idle
        case .idle: break
        }
        if retryAt ?? now <= now, tables.lostData.contains(where: { !$0.fault.isEmpty }) { return .store(.retried) }
        guard let (group, node) = tables.nextRecovery(on: tables.availableNodes) else { return .wait }
        // A retry skips the volumes that are there, but would repeat the folders.
        var open = group.filter { !$0.isFolder } + group.filter(\.isFolder)
        if isMutant("HALF_RECOVERY_SETTLED"), retryAt == nil, tables.isRestored(open[0], on: node) { open = [] }
        return proceed(Attempt(group: group, node: node.id, open: open), on: node, tables, now)
    }

    public mutating func onSuccess(now: Instant) {
        guard case .restoring(var attempt) = phase, let item = attempt.open.first else {
            phase = .idle
            return
        }
        // A node reports neither a folder nor an empty anonymous volume.
        attempt.reportDeadline = item.isFolder || item.services.isEmpty ? now : now + RecoveryLimits.reportTimeout
        phase = .restoring(attempt)
    }

    public mutating func onFailure(_ fault: String, now: Instant) {
        guard case .restoring(let attempt) = phase else { return }
        backoff.onFailure(now: now)
        phase = .failed(attempt.group, fault: fault.cut(to: RecoveryLimits.findingBytes))
    }

    private mutating func proceed(_ attempt: Attempt, on node: Node, _ tables: ClusterTables, _ now: Instant) -> Step {
        var attempt = attempt
        if let deadline = attempt.reportDeadline, deadline <= now { attempt.advance() }
        while let item = attempt.open.first, tables.isRestored(item, on: node) { attempt.advance() }
        phase = .restoring(attempt)
        guard let item = attempt.open.first else { return .store(.settled(attempt.group, on: node.id)) }
        guard attempt.reportDeadline == nil else { return .wait }
        guard let repository = tables.cluster?.repository(at: item.repository) else {
            onFailure("its repository was removed: run \(Remedy.addRepository(item.repository))", now: now)
            return step(tables, now: now)
        }
        let backup = StoredBackup(
            id: item.snapshot, repository: item.repository, volume: item.name, host: item.hostname, time: item.savedAt)
        return .download(
            VolumeRestore(
                backup: backup, repository: repository, bytes: item.bytes, node: node,
                name: tables.restoredName(of: item, on: node.id), labels: item.labels, replacesCopy: true,
                usedBy: item.isFolder && !item.isNamesakeBack && tables.cluster?.isDrill != true ? "" : item.usedBy))
    }
}

extension LostData {
    fileprivate func isSame(as other: LostData) -> Bool { name == other.name && node == other.node }
}

extension ClusterTables {
    /// Retries all failed downloads, and reserves the data of these hosts alone for their namesakes.
    public func changes(resumingRecoveryKeepingFor hosts: [String]) -> [Change] {
        changingLostData { ($0.isReserved, $0.fault) = (hosts.contains($0.hostname), "") }
    }

    fileprivate func isRestored(_ item: LostData, on node: Node) -> Bool {
        guard let volume = node.volumes.named(restoredName(of: item, on: node.id)) else { return false }
        return volume.data?.origin == .restore && volume.usedBy == item.usedBy
    }

    fileprivate func changingLostData(_ change: (inout LostData) -> Void) -> [Change] {
        var data = lostData
        for index in data.indices { change(&data[index]) }
        guard data != lostData, var stored = cluster else { return [] }
        stored.recovery?.data = data
        return [.update(.cluster(stored), bySpec: false)]
    }
}

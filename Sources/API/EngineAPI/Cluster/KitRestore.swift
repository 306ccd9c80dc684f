import ClusterModel
import ClusterState
public import DockerSchema
import HTTPTypes
import HummingbirdCore
import NIOCore
import Orchestration
import Primitives
import Recovering

/// Begins a cluster on this node from a recovery kit.
public protocol KitRestorePort: Sendable {
    func restore(_ request: Docker.KitRestore, report: @escaping @Sendable (Docker.KitRestoreLine) -> Void) async throws
}

private enum KitRestoreLimits {
    /// Lines that wait for a slow client; older ones are dropped.
    static let lines = 4096
    /// An empty line at this interval shows whether the client is still there.
    static let heartbeatInterval = Duration.seconds(1)
    static let pollInterval = Duration.milliseconds(500)
    /// How many polls a node may take to report a restored volume.
    static let reportPolls = 120
    /// The pause after a failed download doubles within this range.
    static let backoff = Duration.seconds(15)...Duration.seconds(3600)
}

extension EngineAPI {
    /// Streams one JSON line per event. An error is the last line, because the HTTP status is already sent.
    func restoreFromKit(_ exchange: Exchange) async throws -> Response {
        let request = try await exchange.body(Docker.KitRestore.self).value
        guard let port = kitRestore else { throw Failure(.unimplemented, "this engine does not support backups") }
        let body = ResponseBody { writer in
            let (lines, source) = AsyncStream.makeStream(
                of: Docker.KitRestoreLine.self, bufferingPolicy: .bufferingNewest(KitRestoreLimits.lines))
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    var last = Docker.KitRestoreLine()
                    do {
                        do { try await port.restore(request) { source.yield($0) } } catch is AlreadyMember {
                            source.yield(try await resume(request))
                        }
                        last.Done = true
                    } catch { last.Error = "\(error)" }
                    source.yield(last)
                    source.finish()
                }
                group.addTask {
                    repeat {
                        try await Task.sleep(for: KitRestoreLimits.heartbeatInterval); source.yield(.init())
                    } while true
                }
                defer { group.cancelAll() }
                for await line in lines { try await writer.write(ByteBuffer(bytes: try Reply.line(line))) }
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "application/json"], body: body)
    }

    /// Applies a repeated request to the data that has not come back yet.
    private func resume(_ request: Docker.KitRestore) async throws -> Docker.KitRestoreLine {
        let anew = "use a machine that is in no cluster"
        guard let stored = try await managerTables().cluster, let recovery = stored.recovery,
            stored.id.description == request.Kit.Cluster
        else { throw Failure(.failedPrecondition, "this node is already part of a swarm: \(anew)") }
        guard recovery.isDrill == (request.Drill == true) else {
            let kind = recovery.isDrill ? "a drill, which --drill continues" : "a real recovery"
            throw Failure(.failedPrecondition, "this node is already part of \(kind). Otherwise \(anew)")
        }
        try await write { $0.changes(settling: $0.lostData.filter(request.omits), on: nil) }
        try await changeLostData { ($0.isReserved, $0.fault) = (request.KeepFor?.contains($0.hostname) == true, "") }
        let isOther = request.Until != nil || request.Backups?.isEmpty == false
        return .init(
            "This cluster was already recovered at \(recovery.startedAt.rfc3339), from the state of \(recovery.savedAt.rfc3339). "
                + (isOther ? "--at and --backup change nothing now: to begin again, \(anew)." : "Continuing."))
    }

    private func changeLostData(_ change: (inout LostData) -> Void) async throws {
        try await write { tables in
            var data = tables.lostData
            for index in data.indices { change(&data[index]) }
            guard data != tables.lostData, var stored = tables.cluster else { return [] }
            stored.recovery?.data = data
            return [.update(.cluster(stored), bySpec: false)]
        }
    }

    /// Downloads lost data to the nodes that join or begin to fit. Runs until all is back, or until cancelled.
    public func finishRecovery(isLeader: () -> Bool) async {
        var (pause, retryAt) = (KitRestoreLimits.backoff.lowerBound, ContinuousClock.now)
        repeat {
            guard let tables = await cluster.appliedTables(), tables.cluster != nil else { continue }
            if tables.lostData.isEmpty { return }
            guard isLeader() else { continue }
            // A write that fails for lack of a majority is repeated by the next leader.
            if retryAt <= .now, tables.lostData.contains(where: { !$0.fault.isEmpty }) {
                try? await changeLostData { $0.fault = "" }
            }
            guard let (group, node) = tables.nextRecovery(on: tables.availableNodes) else { continue }
            do {
                // A retry skips the volumes that are there, but would repeat the folders.
                for item in group.sorted(by: { !$0.isFolder && $1.isFolder }) {
                    try await download(item, to: node, tables)
                }
                try await write { $0.changes(settling: group, on: node.id) }
            } catch {
                let fault = "\(error)".cut(to: BackupRequestLimits.findingBytes)
                try? await changeLostData { if group.map(\.title).contains($0.title) { $0.fault = fault } }
                (retryAt, pause) = (.now + pause, min(pause * 2, KitRestoreLimits.backoff.upperBound))
            }
        } while (try? await Task.sleep(for: KitRestoreLimits.pollInterval)) != nil
    }

    /// Returns once the scheduler knows where the data is.
    private func download(_ item: LostData, to node: Node, _ tables: ClusterTables) async throws {
        let name = tables.restoredName(of: item, on: node.id)
        func isReported(_ node: Node?) -> Bool {
            node?.description?.volumes?.named(name).map { $0.data?.origin == .restore && $0.usedBy == item.usedBy }
                == true
        }
        if isReported(node) { return }
        guard let backups, let repository = tables.cluster?.repository(at: item.repository) else {
            throw Failure(
                .notFound, "its repository was removed: run `swarmctl volume repository add \(item.repository)`")
        }
        let backup = StoredBackup(
            id: item.snapshot, repository: item.repository, volume: item.name, host: item.hostname, time: item.savedAt)
        let order = VolumeRestore(
            backup: backup, repository: repository, bytes: item.bytes, node: node, name: name, labels: item.labels,
            replacesCopy: true,
            usedBy: item.isFolder && !item.isNamesakeBack && tables.cluster?.isDrill != true ? "" : item.usedBy)
        _ = try await backups.restore(order) { _ in }
        // A node does not report an empty anonymous volume.
        for _ in 0..<KitRestoreLimits.reportPolls where !item.isFolder && !item.services.isEmpty {
            if isReported(try await managerTables().nodes[node.id]) { return }
            try await Task.sleep(for: KitRestoreLimits.pollInterval)
        }
    }
}

/// Thrown by ``KitRestorePort`` on a manager, whose cluster may come from an earlier run of the same request.
public struct AlreadyMember: Error {
    public init() {}
}

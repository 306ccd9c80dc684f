import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import NIOCore
import Placing
import Primitives
import Recovering

private enum KitRestoreLimits {
    /// Lines that wait for a slow client; older ones are dropped.
    static let lines = 4096
    /// An empty line at this interval shows whether the client is still there.
    static let heartbeatInterval = Duration.seconds(1)
}

extension ClusterAPI {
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
                        try await Clock.sleep(for: KitRestoreLimits.heartbeatInterval); source.yield(.init())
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
        try await write { $0.changes(resumingRecoveryKeepingFor: request.KeepFor ?? []) }
        let isOther = request.Until != nil || request.Backups?.isEmpty == false
        return .init(
            "This cluster was already recovered at \(recovery.startedAt.rfc3339), from the state of \(recovery.savedAt.rfc3339). "
                + (isOther ? "--at and --backup change nothing now: to begin again, \(anew)." : "Continuing."))
    }
}

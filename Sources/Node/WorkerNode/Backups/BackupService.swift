import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import NodeExchange
import Primitives

/// Serves the backups and restores that users request through a manager.
struct BackupService: RegistrableRPCService {
    let backups: VolumeBackups

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.stream(NodeCalls.backUpVolume) { order, response, _ in
            try await relay(to: response) { report in
                try await delayingCancellation(by: BackupLimits.abandonedTimeout) {
                    do { return try await backups.backUp(order, report: report) } catch let fault as QuotingText {
                        throw Failure(.failedPrecondition, fault.description)
                    }
                }
            }
        }
        router.answer(NodeCalls.estimateBackups) { asked, _ in
            if asked.elements.isEmpty { return ListMessage(await backups.reportWritten()) }
            return ListMessage(await backups.tasks.estimates(of: asked.elements.map(\.name)))
        }
        router.answer(NodeCalls.surveyBinds) { question, _ in try await backups.binds.answer(question) }
        router.stream(NodeCalls.readBind) { source, response, _ in
            let tree: BoundTree
            do { tree = try await backups.tasks.freezer.tree(of: source) } catch {
                throw Failure(.failedPrecondition, "\(error)")
            }
            try await tree.send(to: response)
        }
        router.exchange(NodeCalls.writeBind) { pieces, _, _ in
            let tree = try await BoundTree(receiving: pieces, maximumBytes: BoundTree.largestBytes)
            do { _ = try await OwnThread.run("binds") { try tree.install(replaces: false) } } catch {
                throw Failure(.failedPrecondition, "cannot create \(tree.source.name): \(error)")
            }
        }
        router.stream(NodeCalls.restoreVolume) { order, response, _ in
            try await relay(to: response) { try await backups.restore(order, report: $0) }
        }
    }

    /// Sends the progress of `work`, and then its result. A failed write cancels the work.
    private func relay(
        to response: RPCWriter<BackupProgress>,
        _ work: @escaping @Sendable (@escaping @Sendable (BackupProgress) -> Void) async throws -> BackupProgress
    ) async throws {
        let (messages, source) = AsyncStream.makeStream(
            of: BackupProgress.self, bufferingPolicy: .bufferingNewest(BackupLimits.progressMessages))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { source.finish() }
                do {
                    source.yield(try await work { source.yield($0) })
                } catch { throw error as? Failure ?? Failure(.internal, "\(error)") }
            }
            for await message in messages { try await response.write(message) }
            try await group.waitForAll()
        }
    }
}

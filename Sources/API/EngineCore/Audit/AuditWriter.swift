import Access
package import ClusterModel
package import ClusterState
package import EnginePorts
import LinuxSystem
import Primitives
import Synchronization

/// Stores the records that belong to no change, and deletes those beyond the limits. No request waits for it, so that
/// `exec` works without a quorum, and a conflict between two managers' deletions fails nobody's change.
package final class AuditWriter: Sendable {
    private struct State {
        var queue = AuditQueue()
        /// Starts as due, because the count is lost when the daemon restarts.
        var writtenSinceTrim = AuditLimits.recordsBetweenTrims
        var isRunning = false
        var lastFlush: Task<Bool, Never>?

        var isTrimDue: Bool { writtenSinceTrim >= AuditLimits.recordsBetweenTrims }
    }

    private let cluster: any ClusterPort
    private let state = Mutex(State())

    init(_ cluster: any ClusterPort) { self.cluster = cluster }

    /// The records are dropped unless this node is a manager of a cluster that keeps a log.
    package func add(_ records: [AuditRecord]) {
        let now = cluster.now()
        change { state in
            for var record in records {
                record.meta.createdAt = now
                state.queue.add(record)
            }
        }
    }

    /// Counts records that were stored with their changes.
    func noteWritten(_ count: Int) { change { $0.writtenSinceTrim += count } }

    private func change(_ body: (inout State) -> Void) {
        let starts = state.withLock { state in
            body(&state)
            guard !state.isRunning, !state.queue.isEmpty || state.isTrimDue else { return false }
            state.isRunning = true
            return true
        }
        // The task ends when it has nothing left to do.
        if starts { Task { await run() } }
    }

    private func run() async {
        repeat {
            let isStored = await flush()
            let isTrimmed = await trim()
            try? await Clock.sleep(for: isStored && isTrimmed ? AuditLimits.batchInterval : AuditLimits.retryInterval)
        } while state.withLock({ state in
            state.isRunning = !state.queue.isEmpty || state.isTrimDue
            return state.isRunning
        })
    }

    /// Stores all records that were added before the call.
    ///
    /// - Returns: false if some must wait for another attempt.
    @discardableResult
    package func flush() async -> Bool {
        await state.withLock { state in
            let task = Task { [earlier = state.lastFlush] in
                _ = await earlier?.value
                return await self.store()
            }
            state.lastFlush = task
            return task
        }.value
    }

    private func store() async -> Bool {
        let start = cluster.now()
        while true {
            let batch = state.withLock { $0.queue.takeBatch() }
            guard let time = batch.first?.meta.createdAt else { return true }
            guard let tables = await cluster.appliedTables(), tables.keepsAudit else { continue }
            let changes = batch.creations(random: cluster.freshID(), node: await cluster.hostname(in: tables))
            do {
                _ = try await cluster.propose(Transaction(changes, time: time))
            } catch {
                // After an unknown outcome, a record twice is better than none.
                state.withLock { $0.queue.restore(batch) }
                return false
            }
            state.withLock { $0.writtenSinceTrim += batch.count }
            // A flood must not keep this loop from ending.
            if start < time { return true }
        }
    }

    /// - Returns: false if it has to be repeated, usually because another manager has deleted the same records.
    private func trim() async -> Bool {
        let written = state.withLock { $0.writtenSinceTrim }
        guard written >= AuditLimits.recordsBetweenTrims else { return true }
        var excess = (await cluster.appliedTables().map(AuditRetention().excess(in:)) ?? [])[...]
        while !excess.isEmpty {
            let changes = excess.prefix(StateLimits.changesPerTransaction).map {
                Change.delete(.audit($0), version: nil)
            }
            guard (try? await cluster.propose(Transaction(changes, time: cluster.now()))) != nil else { return false }
            excess = excess.dropFirst(changes.count)
        }
        state.withLock { $0.writtenSinceTrim -= written }
        return true
    }
}

extension ClusterPort {
    package func hostname(in tables: ClusterTables) async -> String {
        await membership().nodeID.flatMap { tables.nodes[$0]?.hostname } ?? ""
    }
}

extension EnginePart {
    /// Proposes admitted changes in the caller's name, with their records in the same transaction.
    ///
    /// - Parameter tables: the state before the changes.
    /// - Returns: the transaction's Raft index.
    package func propose(_ changes: [Change], in tables: ClusterTables) async throws -> UInt64 {
        let now = cluster.now()
        var changes = tables.signed(changes, by: caller, now: now)
        let records = ChangeRecords(of: caller, in: tables, now: now).records(of: changes)
        guard !records.isEmpty else { return try await cluster.propose(Transaction(changes, time: now)) }
        // Records that a full transaction cannot hold follow in another.
        let fitting = Array(records.prefix(max(0, StateLimits.changesPerTransaction - changes.count)))
        changes += fitting.creations(random: cluster.freshID(), node: await cluster.hostname(in: tables))
        let index = try await cluster.propose(Transaction(changes, time: now))
        audit.noteWritten(fitting.count)
        if fitting.count < records.count { audit.add(Array(records.dropFirst(fitting.count))) }
        return index
    }
}

import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

extension StoredDeployment {
    /// Carries out `--new-volumes` for a client that is gone: the next choice of an empty volume, or a warning of its
    /// refusal. The former data stays under its name. The leader releases folders for every client.
    ///
    /// - Returns: no changes if no service that the plan has deployed waits for that choice.
    func emptyStart(in tables: ClusterTables, now: Timestamp, random: inout SeededRandom) -> [Change] {
        guard isExecuting || phase == .watching, let plan = tables.plan(of: self), plan.startsEmpty
        else { return [] }
        let names = Set(plan.services.filter { $0.action != .remove }.map(\.name))
        // The option does not cover a renaming that another command has made since.
        let services = events.compactMap(\.result).filter { names.contains($0.name) }.compactMap { result in
            tables.service(named: result.name).flatMap { result.holds(for: $0.spec) ? $0 : nil }
        }
        let released = services.flatMap(tables.releaseUnreachableFolders)
        if !released.isEmpty || client == .attached { return Array(released.prefix(StateLimits.changesPerTransaction)) }
        let rights = AuthorRights(deployment: self, tables: tables, now: now)
        var next = self
        for mount in services.flatMap({ SlotMount.all(of: $0, in: tables) }) where mount.isRenamed(in: tables) {
            do throws(Failure) {
                try rights.requireAdministrator()
                let changes = try VolumeUse(mount, in: tables, now: now).choose(nil, id: HandoverID(using: &random))
                    .changes
                if changes.isEmpty { continue }
                return try rights.transaction(try rights.admitted(changes), [.update(next)], random: &random)
            } catch {
                next.warn(["--new-volumes was not carried out for \(mount.service.spec.name): \(error.message)"])
                next.clip()
            }
        }
        return next == self ? [] : [.update(next)]
    }
}

package import ClusterModel
import LinuxSystem
import Logging
package import NodeExchange
package import Primitives

/// Ends a session whose target has a newer state of a volume than its source.
package struct NewerCopy: Error {
    package let mark: RefreshMark

    package init(mark: RefreshMark) {
        self.mark = mark
    }
}

/// The counting of refreshes, by which no copy goes back in time.
extension NodeVolumes {
    package func refreshes(of name: String) throws(Failure) -> UInt64 {
        guard case .present(let data) = identities.state(of: name, isExact: false) else { return 0 }
        return try identities.counts.read(name, of: data.identity)
    }

    /// Counts a round of a source, before it is committed.
    ///
    /// - Parameters:
    ///   - known: the counts that the volumes had earlier in the session.
    ///   - isNews: false keeps the count.
    /// - Returns: the volumes' durable counts.
    package func countRound(of names: [String], known: [UInt64], isNews: Bool) async throws -> [UInt64] {
        let next = (try names.map(refreshes).max() ?? 0) &+ 1
        var counts: [UInt64] = []
        for (name, known) in zip(names, known) {
            let count: UInt64 = try await turns.take(name) { [self] in
                try checkData(of: name)
                let present = try refreshes(of: name)
                guard present >= known else { throw Failure(.conflict, "the volume was replaced while it was copied") }
                guard isNews, present < next else { return present }
                do { try await setRefreshes(next, of: name, after: present) } catch {
                    // A full or read-only disk must not keep the data from its copy.
                    log.warning("a refresh of the volume \(name) is not counted: \(error)")
                    return known
                }
                return next
            }
            counts.append(count)
        }
        return counts
    }

    /// Gives copies the count of the round that they have got. An empty copy has nothing to lose, and gets none.
    package func countRound(_ copy: VolumeCopy, of names: [String]) async throws {
        for name in names {
            try await turns.take(name) { [self] in
                guard catalog.copy(of: name)?.transfer == copy.transfer else { return }
                let isCounted = copy.refreshes > 0 && data(of: name)?.isWritten == true
                try await setRefreshes(isCounted ? max(copy.refreshes, refreshes(of: name)) : 0, of: name)
            }
        }
    }

    /// The caller must hold the name's lock in `turns`.
    func setRefreshes(_ count: UInt64, of name: String, after known: UInt64 = 0) async throws {
        guard try refreshes(of: name) != count else { return }
        guard let data = data(of: name) else { throw Failure(.dataLoss, "the data of the volume \(name) is missing") }
        try await OwnThread.run("volume-count") { [identities] in
            try identities.counts.write(count, after: known, to: name, data)
            // The ``IdleState`` must have the count before a copy does.
            _ = identities.state(of: name, isExact: false)
        }
    }
}

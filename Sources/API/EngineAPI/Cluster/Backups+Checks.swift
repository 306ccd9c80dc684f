import ClusterModel
import ClusterState
import DockerSchema
import HummingbirdCore
import Orchestration
import Primitives
import Problems

/// The result of reading a repository's data.
enum RepositoryFinding: Hashable, Sendable {
    case intact(isWhole: Bool)
    case damaged(String)
    case failed(String)
}

extension BackupRepository {
    /// A damaged repository is not due, because only a user's check of all data can clear it.
    func isCheckDue(at now: Timestamp) -> Bool {
        guard check?.damage.isEmpty ?? true else { return false }
        let last = check?.time ?? addedAt
        let interval = check?.fault.isEmpty == true ? BackupRequestLimits.checkInterval : BackupRequestLimits.checkRetry
        // A time from a clock that was ahead must not suspend the checks.
        return now >= last + interval || last > now + interval
    }

    mutating func note(_ finding: RepositoryFinding, at now: Timestamp) {
        var next = RepositoryCheck(time: now, passes: check?.passes ?? 0, damage: check?.damage ?? "")
        switch finding {
        case .intact(let isWhole):
            next.passes &+= 1
            if isWhole { next.damage = "" }
        case .damaged(let text): next.damage = text.cut(to: BackupRequestLimits.findingBytes)
        case .failed(let text): next.fault = text.cut(to: BackupRequestLimits.findingBytes)
        }
        check = next
    }
}

extension BackupRequests {
    /// Reads all data of a repository.
    func check() throws -> Response {
        let repository = try repository(at: query.required("repository"))
        return stream(of: repository) { progress in
            var line = Docker.BackupLine()
            line.Status = "reading all data"
            progress(line)
            if let damage = try await port.check(repository, round: nil) {
                try? await api.record(.damaged(damage), of: repository)
                throw Failure(.dataLoss, repository.text(ofDamage: damage))
            }
            try await api.record(.intact(isWhole: true), of: repository)
            (line.Status, line.Intact) = (nil, true)
            return line
        }
    }
}

extension EngineAPI {
    /// Checks the repositories on their schedule while this node is the leader. Runs until cancelled.
    public func checkRepositories() async throws {
        while true {
            try await Task.sleep(for: BackupRequestLimits.checkPollInterval)
            guard let backups, let reading = metrics?.cluster(), reading.isLeader,
                let due = reading.tables.cluster?.repositories.first(where: { $0.isCheckDue(at: cluster.now()) }),
                StoredFeature.refusal(of: [.volumeProtection], in: reading.tables) == nil
            else { continue }
            let finding: RepositoryFinding
            do {
                let damage = try await backups.check(due, round: due.check?.passes ?? 0)
                finding = damage.map(RepositoryFinding.damaged) ?? .intact(isWhole: false)
            } catch { finding = .failed("\(error)") }
            try Task.checkCancellation()
            // Without a majority, the check stays due for the next leader.
            try? await record(finding, of: due)
        }
    }

    /// Stores nothing while a node is too old to read it.
    func record(_ finding: RepositoryFinding, of repository: BackupRepository) async throws {
        try await write { tables in
            guard StoredFeature.refusal(of: [.volumeProtection], in: tables) == nil, var stored = tables.cluster,
                let index = stored.repositories.firstIndex(where: { $0.name == repository.name })
            else { return [] }
            stored.repositories[index].note(finding, at: cluster.now())
            return [.update(.cluster(stored), bySpec: false)]
        }
    }
}

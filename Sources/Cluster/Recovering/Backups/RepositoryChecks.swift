public import ClusterModel
public import ClusterState
public import Primitives

/// The result of reading a repository's data.
public enum RepositoryFinding: Hashable, Sendable {
    case intact(isWhole: Bool)
    case damaged(String)
    case failed(String)
}

extension BackupRepository {
    /// A damaged repository is not due, because only a user's check of all data can clear it.
    public func isCheckDue(at now: Timestamp) -> Bool {
        guard check?.damage.isEmpty ?? true else { return false }
        let last = check?.time ?? addedAt
        let interval = check?.fault.isEmpty == true ? RecoveryLimits.checkInterval : RecoveryLimits.checkRetry
        // A time from a clock that was ahead must not suspend the checks.
        return now >= last + interval || last > now + interval
    }

    public mutating func note(_ finding: RepositoryFinding, at now: Timestamp) {
        var next = RepositoryCheck(time: now, passes: check?.passes ?? 0, damage: check?.damage ?? "")
        switch finding {
        case .intact(let isWhole):
            next.passes &+= 1
            if isWhole { next.damage = "" }
        case .damaged(let text): next.damage = text.cut(to: RecoveryLimits.findingBytes)
        case .failed(let text): next.fault = text.cut(to: RecoveryLimits.findingBytes)
        }
        check = next
    }
}

extension ClusterTables {
    public func repositoryToCheck(at now: Timestamp) -> BackupRepository? {
        cluster?.repositories.first { $0.isCheckDue(at: now) }
    }

    public func changes(noting finding: RepositoryFinding, of name: String, at now: Timestamp) -> [Change] {
        guard var stored = cluster,
            let index = stored.repositories.firstIndex(where: { $0.name == name })
        else { return [] }
        stored.repositories[index].note(finding, at: now)
        return [.update(.cluster(stored), bySpec: false)]
    }
}

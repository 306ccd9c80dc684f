public import ClusterModel
public import ClusterState
import Primitives

/// What a deployment's rollback does with a service that has data. It is stored as the state of a rollback step with the
/// service's name.
enum RollbackFate: CaseIterable {
    /// The new version runs on until its start is over.
    case waiting
    /// The former version is back, and has yet to show that it runs on the data.
    case onTrial
    /// The service is rolled back, or another command has taken it over.
    case settled
    /// A database or a renamed service keeps its new image.
    case kept
    /// The former version has failed, and the new one is back.
    case forwarded

    var state: StoredDeployment.Step.State {
        switch self {
        case .waiting: .pending
        case .onTrial: .running
        case .settled: .done
        case .kept: .unchanged
        case .forwarded: .failed
        }
    }
}

extension StoredDeployment {
    func fate(of name: String) -> RollbackFate? {
        let state = steps.last { $0.kind == .rollback && $0.subject == name }?.state
        return RollbackFate.allCases.first { $0.state == state }
    }

    func names(_ fate: RollbackFate) -> [String] {
        steps.filter { $0.kind == .rollback && $0.state == fate.state && !$0.subject.isEmpty }.map(\.subject)
    }

    /// The names of the services that stay at the new version.
    var keptServices: [String] { names(.kept) + names(.forwarded) }

    /// Whether the rollback is written, except for services that are still starting.
    var onlyAwaitsStarts: Bool {
        phase == .rollingBack && isRolledBack && !names(.waiting).isEmpty && names(.onTrial).isEmpty
    }

    /// The names of the new services that only complete their start before they are removed.
    public var withdrawnServices: [String] {
        guard phase == .rollingBack else { return [] }
        return names(.waiting).filter { name in changes.contains { $0.name == name && $0.replaced == nil } }
    }

    /// Says what the rollback has undone, what it has left, and why; nil if it has left nothing.
    public func partialRollback(in tables: ClusterTables) -> String? {
        guard isRolledBack else { return nil }
        let waiting = isFinished ? [] : names(.waiting)
        let removed = names(.kept).filter { name in changes.contains { $0.name == name && $0.fingerprint == nil } }
        var lines = names(.kept).filter { !removed.contains($0) }.map {
            "\($0) keeps its new version: it has run on its new image, and the former one could damage its data."
        }
        lines += names(.forwarded).map {
            "\($0) is at its new version again: the former one failed, perhaps because the data is already converted."
        }
        if !lines.isEmpty {
            let names = keptServices.filter { !removed.contains($0) }
            lines.append("Keep the new version of \(names.joined(separator: ", ")) in your files.")
        }
        lines += removed.map { "\($0) stays removed, because another service has taken its place." }
        lines += waiting.map { name in
            guard let spec = tables.service(named: name)?.spec else {
                return "\(name) returns once the service that has taken its place is removed."
            }
            let period = "its start period (\(spec.dataStartPeriod.inWords.lowercased()))"
            let end = returnTo == 0 ? "when \(period) ends" : "once it has started, or \(period) ends"
            return withdrawnServices.contains(name)
                ? "\(name) runs on without routes and ingress ports, as it may be setting up its data. The leader removes it \(end)."
                : "\(name) runs on, as it may be converting its data. The leader decides \(end): a database keeps "
                    + "its new image, and another service returns if its former version still runs."
        }
        if lines.isEmpty { return nil }
        if !waiting.isEmpty {
            let other =
                returnTo == 0 ? "\(Remedy.showStack(stack)) shows" : "\(Remedy.waitForStack(stack)) tells"
            lines.append("You can deploy again at once. Otherwise \(other) the outcome.")
        }
        let left = Set(waiting + keptServices)
        let undone = changes.map(\.name).filter { !left.contains($0) }.joined(separator: ", ")
        let head = undone.isEmpty ? "No change is undone." : "The stack was rolled back in part. Undone: \(undone)."
        return ([head] + lines).joined(separator: "\n")
    }
}

extension ClusterTables {
    /// Whether the service gets no clients by routes or ingress; see `StoredDeployment.withdrawnServices`.
    public func isWithdrawn(_ service: Service) -> Bool {
        guard service.spec.needsIngress, let stack = service.spec.stack, service.spec.task.writesNamedData else {
            return false
        }
        return deployments(ofStack: stack).contains { $0.withdrawnServices.contains(service.spec.name) }
    }
}

extension TaskSpec {
    /// Whether it writes to a volume or folder that a later service of the same name gets too.
    var writesNamedData: Bool {
        !writtenStores.isEmpty || container.mounts.contains { !$0.readOnly && $0.folderName?.isEmpty == false }
    }
}

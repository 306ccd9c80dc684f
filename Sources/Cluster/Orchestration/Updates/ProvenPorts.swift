import ClusterModel
import ClusterState
import LoopCore
import Primitives

extension UpdatePass {
    /// Keeps `Service.provenPorts` at the last version whose update did not fail.
    ///
    /// - Returns: whether they change. The update's next step waits for that, because new tasks copy them.
    mutating func recordPorts() -> Bool {
        let isUnfinished = service.isRollingOut || service.isUpdatePaused
        if isUnfinished, service.provenPorts != nil { return false }
        let (outdated, current) = (progress.slots.flatMap(\.outdated), progress.slots.flatMap(\.current))
        var updated = service
        if let oldest = outdated.map(\.serviceVersion).min() {
            // Later versions belong to updates that were superseded.
            let version = service.provenPorts?.taskVersion ?? oldest
            let proven = outdated.filter { $0.serviceVersion <= version }
            guard service.provenPorts == nil || proven.count == outdated.count else { return false }
            updated.provenPorts = ports(of: proven, version: version)
        } else if !isUnfinished {
            updated.provenPorts = currentPorts
        }
        guard updated.provenPorts != service.provenPorts else { return false }
        batch.add(.update(.service(updated), bySpec: false))
        // The update began before the old tasks' ports were reported.
        for var task in current where isUnfinished && !task.status.isServing && !batch.isFull {
            task.predecessorPorts = updated.provenPorts
            batch.add(.update(task))
        }
        return true
    }

    /// `Service.provenPorts`, given that the current version is good.
    var currentPorts: VersionPorts? { ports(of: progress.slots.flatMap(\.current), version: service.taskVersion) }

    /// Only ports that all serving tasks have count: some are random, and of some programs only the leader listens.
    private func ports(of tasks: [ClusterTask], version: UInt64) -> VersionPorts? {
        let known = service.provenPorts
        let serving = tasks.filter(\.status.isFullyServing)
        guard let first = serving.first else { return known }
        // A restarted task may serve before it listens, which says nothing new about its version.
        if serving.allSatisfy(\.listeningPorts.isEmpty), known == nil || known?.taskVersion == version { return known }
        let common = first.listeningPorts.filter { port in serving.allSatisfy { $0.listeningPorts.contains(port) } }
        let entry = first.entryPorts(in: first.status.container)
        var found = VersionPorts(
            taskVersion: version, ports: common,
            hasEntryPort: !entry.isDisjoint(with: common), unusedEntryPorts: entry.subtracting(common).sorted())
        if let asked = serving.first(where: { !$0.admittedAddresses.isEmpty }) {
            found.admittedAddresses = asked.admittedAddresses
        } else if let known, known.taskVersion == version,
            serving.allSatisfy({ $0.status.findings.isSubset(of: .lateStart) })
        {
            // A restarted task serves before it has answered.
            found.admittedAddresses = known.admittedAddresses
        }
        return found
    }
}

extension Service {
    var isProven: Bool { provenPorts?.taskVersion == taskVersion }

    /// Notes that a forced update or a rollback only gives the proven version a new number, so that its tasks need no
    /// ``FirstAnswer`` while no other one serves.
    mutating func markAsReturn() {
        guard spec.task.container.labels[FirstAnswer.label] != nil, var ports = provenPorts, ports.hasEntryPort else {
            return
        }
        ports.taskVersion = taskVersion
        provenPorts = ports
    }
}

extension ClusterTables {
    /// The service whose proven ports a task's report may change.
    func serviceWithOtherPorts(after change: StateChange) -> ServiceID? {
        guard case .task(let before)? = change.before, case .task(let after)? = change.after,
            after.status.isFullyServing
        else { return nil }
        if before.admittedAddresses != after.admittedAddresses { return after.serviceID }
        guard !before.status.isFullyServing || before.listeningPorts != after.listeningPorts,
            after.listeningPorts != services[after.serviceID]?.provenPorts?.ports ?? []
        else { return nil }
        return after.serviceID
    }
}

extension ClusterTask {
    fileprivate var listeningPorts: [UInt16] { status.container?.listeningPorts ?? [] }
    fileprivate var admittedAddresses: [String] { status.container?.admittedAddresses ?? [] }
}

import ClusterModel
import ClusterState
import Primitives
import SettingParsers

/// Keeps the data of the stores whose versions convert it, and judges what the rollbacks of deployments do to them:
///
/// - None stops or removes a task during its conversion or first set-up, unless its replica has failed.
/// - None takes the new image from a database that listens.
/// - None ends with a version that cannot read the data, in place of one that served.
/// - Nor does an agent stop a store for its health during its conversion or first set-up.
struct ConversionChecker {
    static let startPeriod = Duration.seconds(40)
    static let databaseImage = "postgres"
    /// The seeds in which the health checks of stores have no start period.
    static let lateCheckSeeds: Range<UInt64> = 9_000_000..<9_100_000

    /// By the names of services: the oldest release that reads the data, and the newest one that has prepared it.
    private var data: [String: (oldest: UInt64, newest: UInt64)] = [:]
    /// When each task's conversion ends.
    private var conversions: [TaskID: Microseconds] = [:]
    /// The services that a rollback has taken from a serving version to one that cannot start.
    private var broken: [String: DeploymentID] = [:]

    /// - Returns: false if the program exits, because the data is of a later version.
    mutating func start(_ task: ClusterTask, now: Microseconds) -> Bool {
        guard let release = task.spec.storeRelease else { return true }
        let known = data[task.serviceName] ?? (oldest: 0, newest: 0)
        guard release > known.newest else { return release >= known.oldest }
        data[task.serviceName] = (release % 3 == 0 ? known.oldest : release, release)
        conversions[task.id] = now + Int(release % 20) * 1_000_000
        return true
    }

    func isConverting(_ task: TaskID, now: Microseconds) -> Bool { conversions[task].map { now < $0 } ?? false }

    mutating func check(
        _ changes: [StateChange], _ tables: ClusterTables, now: Microseconds, _ coverage: CoverageCounter
    )
        throws(Violation)
    {
        var rollback: StoredDeployment?
        for change in changes {
            guard case (.deployment(let old)?, .deployment(let new)?) = (change.before, change.after) else { continue }
            rollback = old.phase == .rollingBack ? new : nil
        }
        for change in changes {
            guard case .service(let old)? = change.before, case let new = tables.services[old.id]?.spec, new != old.spec
            else { continue }
            if broken.removeValue(forKey: old.spec.name) != nil, rollback != nil { coverage.note(.rollbackUndone) }
            guard let rollback, old.spec.task.storeRelease != nil, new?.task.release != old.spec.task.release,
                rollback.changes.contains(where: { $0.name == old.spec.name && $0.holds(for: old.spec) })
            else { continue }
            try checkUndoing(old, to: new, by: rollback, tables, now: now)
            coverage.note(.storeRolledBack)
        }
        guard let rollback, rollback.isFinished, rollback.cause?.kind(DeploymentCause.self) != .cancelled,
            let name = broken.filter({ $0.value == rollback.id }).keys.min()
        else { return }
        throw .safety("the rollback of deployment \(rollback.id) leaves \(name) down on converted data")
    }

    private mutating func checkUndoing(
        _ old: Service, to new: ServiceSpec?, by rollback: StoredDeployment, _ tables: ClusterTables, now: Microseconds
    ) throws(Violation) {
        let (name, all) = (old.spec.name, tables.tasks(of: old.id))
        let own = all.filter { $0.serviceVersion == old.taskVersion }
        let live = own.filter { $0.desiredState == .running && !$0.status.state.isTerminal }
        for task in live where isConverting(task.id, now: now) {
            // The leaders' clocks jump.
            let age = rollback.meta.updatedAt - task.meta.createdAt
            guard age >= .zero, age < Self.startPeriod, task.meta.updatedAt <= rollback.meta.updatedAt,
                !own.contains(where: { $0.slot == task.slot && $0.status.state.isTerminal })
            else { continue }
            throw .safety("the rollback of deployment \(rollback.id) cuts short the start of \(task.name)")
        }
        guard let new, live.contains(where: { $0.status.isFullyServing && $0.status.container?.listeningPorts == [80] })
        else { return }
        // A version without the volume cannot harm its data.
        if old.spec.task.isSimulatedDatabase, !new.task.writtenStores.isEmpty {
            throw .safety("the rollback of deployment \(rollback.id) downgrades the database \(name)")
        }
        // A task of the former version that was never replaced has no need to start.
        if let release = new.task.storeRelease, release < data[name]?.oldest ?? 0,
            !all.contains(where: { $0.spec.release == release && !$0.status.state.isTerminal })
        {
            broken[name] = rollback.id
        }
    }
}

extension TaskSpec {
    /// The release of a store, which is the tag of its image.
    var storeRelease: UInt64? { release.flatMap { container.image.hasSuffix(":\($0)") ? $0 : nil } }

    var isSimulatedDatabase: Bool { container.image.hasPrefix(ConversionChecker.databaseImage + ":") }
}

extension ServiceSpec {
    /// The data is on a network share, so that it outlasts every fault of the nodes.
    mutating func becomeStore(statesStartPeriod: Bool) {
        let share = VolumeDefinition(options: ["type": "nfs", "device": ":/data", "o": "addr=192.0.2.1"])
        task.container.mounts = [
            Mount(source: .volume(name: name, copiesImageContent: false, definition: share), target: "/data")
        ]
        if statesStartPeriod { task.container.healthcheck?.startPeriod = ConversionChecker.startPeriod }
        labels[Readiness.Label.startPeriod.rawValue] = "\(ConversionChecker.startPeriod.components.seconds)s"
        ports = [PortConfig(targetPort: 80)]
    }
}

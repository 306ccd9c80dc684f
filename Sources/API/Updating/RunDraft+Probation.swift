public import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// An image whose deployment has succeeded is watched for ``ProbationLimits/period``, and only then announced.
///
/// Its run goes on with the next image, and leaves a copy among the watched ones. If the image fails, that copy gets a
/// deployment which has failed already, and has only this image's changes. The leader undoes it like any other, so
/// the images that came after it stay.
extension RunDraft {
    /// Nil if there is nothing to watch, or a node cannot store that.
    mutating func beginProbation(after deployment: StoredDeployment) -> ImageUpdater.Step? {
        var watched = run
        watched.probation?.since = now
        let specs = run.updating.compactMap { tables.service(named: $0)?.spec }.filter {
            !$0.mode.isJob || $0.schedule != nil
        }
        let changes = deployment.changes.filter { change in specs.contains { $0.name == change.name } }
        watched.probation?.changes = changes
        guard run.probation != nil, !changes.isEmpty, specs.contains(where: { !$0.mode.isJob }),
            !isMutant("PROBATION_SKIPPED"),
            write.cluster.imageUpdates.watched.count < ImageUpdateLimits.watchedImages
        else { return nil }
        (watched.services, watched.deployment) = (run.updating, nil)
        watched.isOfAdministrator = deployment.isOfAdministrator
        write.cluster.imageUpdates.watched.append(watched)
        return goOn()
    }

    /// Nil while nothing is new.
    mutating func watch(_ random: inout SeededRandom) -> ImageUpdater.Step? {
        guard var probation = run.probation, let since = probation.since else { return goOn() }
        var services = probation.changes.compactMap { change in
            tables.service(named: change.name).flatMap { change.holds(for: $0.spec) ? $0 : nil }
        }
        guard services.count == probation.changes.count, write.cluster.openRestore?.stack != run.stack else {
            let reason = "something else has changed it, so its watch has ended without a verdict"
            return conclude(.updated, "\(success); \(reason)", [])
        }
        services.removeAll(where: \.spec.mode.isJob)
        for service in services where probation.steady.contains(service.spec.name) {
            let crashes = tables.ownCrashes(of: service)
            for task in crashes where task.dueAt <= since + ProbationLimits.period { probation.count(task.name) }
        }
        let isNew = probation != run.probation
        run.probation = probation
        if let failure = services.lazy.compactMap({ [self] in self.failure(of: $0, probation) }).first {
            // The watch of another image's tasks may be waiting for this very service.
            let isFree = tables.deployments(ofStack: run.stack).allSatisfy {
                $0.isFinished || $0.phase == .preparing || $0.isOfImageUpdate && $0.phase == .watching
            }
            if isFree { return takeBack(probation.changes, because: failure, &random) }
        } else if services.allSatisfy({ max(now - since, since - now) >= duration(for: $0) }) {
            let doubts = services.compactMap(doubt(about:))
            if doubts.isEmpty { return conclude(.updated, success, []) }
            let summary = "\(success), but \(doubts.joined(separator: "; ")); the new image stays"
            return conclude(.failed, summary, ["See more: swarmctl status"] + services.compactMap(tables.wayBack))
        }
        return isNew ? stored() : nil
    }

    /// A service that has closed a published port is watched until its start period has ended.
    private func duration(for service: Service) -> Duration {
        let isCutOff = tables.deafTasks(of: service, now: now).contains { $0.task.isCutOff(at: $0.ports) }
        return ProbationLimits.period + (isCutOff ? service.spec.dataStartPeriod : .zero)
    }

    private func failure(of service: Service, _ probation: ImageProbation) -> String? {
        let name = service.spec.name
        let replicas = probation.crashes.filter { $0.hasPrefix(name + ".") }.map(ImageProbation.replica)
        if let replica = replicas.first(where: { own in replicas.count { $0 == own } >= ProbationLimits.crashes }) {
            let error = tables.problems(of: service).first { $0.hasPrefix(replica + ":") }.map { " (\($0))" }
            return "\(replica) has crashed \(ProbationLimits.crashes) times on its new image\(error ?? "")"
        }
        if !replicas.isEmpty, let reason = tables.failureForGood(of: service) { return reason }
        let time = tables.mustListenSoon(service) ? ProbationLimits.listenTimeout : service.spec.dataStartPeriod
        guard
            let deaf = tables.deafTasks(of: service, for: time, now: now).first(where: {
                $0.task.isCutOff(at: $0.ports)
            })
        else { return nil }
        return Self.text(ofLost: deaf.ports, of: name)
    }

    /// Why the image may be broken, although that does not take it back.
    private func doubt(about service: Service) -> String? {
        let name = service.spec.name
        if let deaf = tables.deafTasks(of: service, now: now).first { return Self.text(ofLost: deaf.ports, of: name) }
        if tables.isFailing(service, at: now) { return "\(name) is down or has just crashed" }
        let faults = tables.entryNodes.flatMap { $0.description?.frontDoor.failingRoutes ?? [] }
        let isNew = faults.contains { $0.service == name && !$0.isCut && $0.since >= service.imageUpdatedAt ?? now }
        return isNew ? "most requests to \(name) fail since" : nil
    }

    private static func text(ofLost ports: [UInt16], of name: String) -> String {
        "\(name) no longer listens at port \(ports.map { String($0) }.joined(separator: ", "))"
    }

    private mutating func takeBack(
        _ changes: [StoredDeployment.ServiceChange], because reason: String, _ random: inout SeededRandom
    ) -> ImageUpdater.Step {
        var failed = record(DeploymentID(using: &random))
        // The revision before the update may be gone. The rollback finds the former specs in the services' own histories.
        let history = RevisionHistory(ofStack: run.stack, in: tables, now: now)
        (failed.phase, failed.rollsBack, failed.isOfImageUpdate) = (.applying, true, true)
        (failed.returnTo, failed.changes) = (history.entries.last?.number, changes)
        // The services keep their present numbers of replicas.
        for index in changes.indices { failed.changes[index].replicas = nil }
        failed.append(DeploymentEvent(.failed, "", at: .zero, .tasksFailed, reason))
        run.deployment = failed.id
        write.changes = history.changes(in: tables) { RevisionID(using: &random) } + [.create(.deployment(failed))]
        return stored()
    }
}

extension ImageProbation {
    /// `web.1` for `web.1.ID`.
    fileprivate static func replica(of task: String) -> String {
        String(task[..<(task.lastIndex(of: ".") ?? task.endIndex)])
    }

    /// Keeps only as many crashes as a verdict needs.
    fileprivate mutating func count(_ task: String) {
        let earlier = crashes.count { Self.replica(of: $0) == Self.replica(of: task) }
        let hasRoom =
            earlier == 0 ? crashes.count < ImageUpdateLimits.countedCrashes : earlier < ProbationLimits.crashes
        if hasRoom, !crashes.contains(task) { crashes.append(task) }
    }
}

extension Service {
    /// Says that the service's last change was an update of its image; nil if it was not.
    public var lastImageUpdate: String? {
        imageUpdatedAt.map {
            let time = $0.rfc3339.prefix("2000-01-01T00:00".count).map { $0 == "T" ? " " : $0 }
            return
                "its last change was the update to \(spec.task.container.image.withShortDigest) at \(String(time)) UTC"
        }
    }
}

extension ClusterTables {
    /// Names the command that undoes the update of a service's image. Nil if a guarded rollback has left that image.
    func wayBack(of service: Service) -> String? {
        let (name, stack) = (service.spec.name, service.spec.stack ?? "")
        let last = deployments(ofStack: stack).last { $0.changes.contains { $0.name == name } }
        guard service.imageUpdatedAt != nil, last?.cause == nil, last?.isFinished != false else { return nil }
        let caution = mayConvertData(service) ? ", unless it has converted data" : ""
        return "\(name) keeps its new image. To go back\(caution): swarmctl service rollback \(name)"
    }
}

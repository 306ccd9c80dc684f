public import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Orchestration
import Primitives

/// An image whose deployment has succeeded is watched for ``ProbationLimits/period``, and only then announced.
///
/// Its run goes on with the next image, and leaves a copy among the watched ones. If the image fails, that copy asks the
/// leader for a rollback of only this image's changes, so the images that came after it stay.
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
            let stays = run.updating.contains { tables.service(named: $0)?.spec.task.container.image == run.image }
            return conclude(.updated, "\(success); \(reason)", stays ? [] : ["It no longer has that image."])
        }
        if tables.isStopped(stack: run.stack) {
            return conclude(.updated, "\(success); its stack was stopped, so its watch has ended without a verdict", [])
        }
        services.removeAll(where: \.spec.mode.isJob)
        for (task, isExcused) in services.flatMap({ tables.crashes(of: $0) })
        where task.dueAt <= since + ProbationLimits.period {
            probation.note(task.name, isExcused: isExcused)
        }
        let isCutOff = services.contains { closedPorts(of: $0) != nil }
        probation.closedSince = isCutOff ? min(now, probation.closedSince ?? now) : nil
        let isNew = probation != run.probation
        run.probation = probation
        // A closed port is watched until the start period has ended.
        let overtime = services.filter { closedPorts(of: $0) != nil }.map(\.spec.dataStartPeriod).max() ?? .zero
        if let failure = services.lazy.compactMap({ [self] in self.failure(of: $0, probation) }).first {
            // The watch of another image's tasks may be waiting for this very service.
            let isFree = tables.deployments(ofStack: run.stack).allSatisfy {
                $0.isFinished || $0.phase == .preparing || $0.isOfImageUpdate && $0.phase == .watching
            }
            if isFree { return takeBack(probation.changes, because: failure, &random) }
        } else if max(now - since, since - now) >= ProbationLimits.period + overtime {
            let doubts = services.compactMap { doubt(about: $0, probation) }
            if doubts.isEmpty { return conclude(.updated, success, []) }
            let summary = "\(success), but \(doubts.joined(separator: "; ")); the new image stays"
            return conclude(
                .failed, summary, ["See more: \(Remedy.status.line())"] + services.compactMap(tables.wayBack))
        }
        return isNew ? stored() : nil
    }

    /// The ports that a task has lost, if one of them is published or routed.
    private func closedPorts(of service: Service) -> [UInt16]? {
        tables.deafTasks(of: service, for: .zero, now: now).first { $0.task.isCutOff(at: $0.ports) }?.ports
    }

    private func failure(of service: Service, _ probation: ImageProbation) -> String? {
        let name = service.spec.name
        if probation.steady.contains(name) {
            if let replica = probation.crashingReplica(of: service.spec) {
                let error = tables.error(of: replica, in: service).map { ": " + $0 }
                return "\(replica) has crashed \(CrashRule.probationCrashes) times on its new image\(error ?? "")"
            }
            let hasCrashed = probation.crashes.contains { $0.hasPrefix(name + ".") }
            if hasCrashed, let reason = tables.failureForGood(of: service) { return reason }
        }
        guard let since = probation.closedSince, let ports = closedPorts(of: service) else { return nil }
        let time = tables.mustListenSoon(service) ? ProbationLimits.listenTimeout : service.spec.dataStartPeriod
        return now - since >= time ? Self.text(ofLost: ports, of: name) : nil
    }

    /// Why the image may be broken, although that does not take it back.
    private func doubt(about service: Service, _ probation: ImageProbation) -> String? {
        let name = service.spec.name
        if probation.crashingReplica(of: service.spec) != nil { return "\(name) crashes, as it did before" }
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
        var rollback: StoredDeployment = record(DeploymentID(using: &random))
        // The revision before the update may be gone. The rollback finds the former specs in the services' own histories.
        let history = RevisionHistory(ofStack: run.stack, in: tables, now: now)
        rollback.rollsBack = true
        rollback.isOfImageUpdate = true
        rollback.returnTo = history.entries.last?.number
        rollback.changes = changes
        // The services keep their present numbers of replicas.
        for index in changes.indices { rollback.changes[index].replicas = nil }
        rollback.cause = Cause(DeploymentCause.tasksFailed)
        rollback.message = reason.clipped(to: DeploymentLimits.messageBytes)
        rollback.requestRollback(now: now)
        run.deployment = rollback.id
        write.changes = history.changes(in: tables) { RevisionID(using: &random) } + [.create(.deployment(rollback))]
        return stored()
    }
}

extension ImageProbation {
    /// `web.1` for `web.1.ID`.
    fileprivate static func replica(of task: String) -> String {
        String(task[..<(task.lastIndex(of: ".") ?? task.endIndex)])
    }

    fileprivate func crashingReplica(of service: ServiceSpec) -> String? {
        let rule: CrashRule = .probation(service.task.restart)
        let replicas = crashes.filter { $0.hasPrefix(service.name + ".") }.map(Self.replica)
        return replicas.first { own in rule.keepsCrashing(after: replicas.count { $0 == own }) }
    }

    /// Judges each crash once, and keeps only as many as a verdict needs.
    fileprivate mutating func note(_ task: String, isExcused: Bool) {
        if crashes.contains(task) || excused.contains(task) { return }
        if isExcused {
            excused += excused.count < ImageUpdateLimits.excusedCrashes ? [task] : []
            return
        }
        let earlier = crashes.count { Self.replica(of: $0) == Self.replica(of: task) }
        if earlier == 0 ? crashes.count < ImageUpdateLimits.countedCrashes : earlier < CrashRule.probationCrashes {
            crashes.append(task)
        }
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
        return "\(name) keeps its new image. To go back\(caution): \(Remedy.rollBack.line(name))"
    }
}

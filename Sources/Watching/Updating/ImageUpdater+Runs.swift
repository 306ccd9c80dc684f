import ClusterModel
import ClusterState
import NodeExchange
import Orchestration
import Placing
import Primitives

/// The steps of a run, up to the deployment of its next image.
extension ImageUpdater {
    /// Nil while the run waits.
    mutating func advance(
        _ run: ImageUpdateRun, _ cluster: Cluster, _ tables: ClusterTables, now: Timestamp, random: inout SeededRandom
    ) -> Step? {
        var draft = RunDraft(run: run, write: Write(cluster: cluster), tables: tables, now: now)
        if run.deployment != nil {
            if savedFor?.run == run.number { savedFor = nil }
            return draft.settle(failedPulls, &random)
        }
        var images = run.images(in: tables)
        if images.contains(where: { lacksAnswer($0, for: run, now: now) }) { return inquiry(tables, now: now) }
        for index in images.indices {
            if let lookup = lookups[images[index].name] { images[index].take(lookup.answers) }
            // The platforms are a later question, and fail in the same ways.
            if let fault = platforms(of: images[index])?.fault {
                images[index].record.fault = fault.clipped(to: ImageUpdateLimits.faultBytes)
            }
        }
        draft.write.cluster.imageUpdates.keep(images, in: tables)
        let due = images.filter { $0.newerDigest != nil && $0.record.fault.isEmpty }
            .filter { run.isScheduled ? $0.hold == nil : $0.hold?.isFirm != true }
        let isLate = max(now - run.since, run.since - now) >= ImageUpdateLimits.runTime
        guard let group = Self.firstGroup(of: due) else { return finish(images, &draft, isLate: isLate) }
        if isLate {
            let time = ImageUpdateLimits.runTime.inWords.lowercased()
            return draft.skip(group, "other deployments, restores or backups have taken \(time)", &random)
        }
        guard run.obstacle(in: tables, now: now) == nil else {
            if savedFor?.run == run.number { savedFor = nil }
            return nil
        }
        guard case .platforms(let offered)? = platforms(of: group[0]) else {
            let questions = group.compactMap { $0.question(.platforms) }
            return .ask(Inquiry(questions: questions, images: group, run: run.number))
        }
        if let node = draft.node(unfitFor: offered, group) {
            return draft.skip(group, "the image lacks the platform of node \(node.hostname)", &random)
        }
        return saveAndDeploy(group, offered, &draft, &random)
    }

    private mutating func saveAndDeploy(
        _ group: [WatchedImage], _ platforms: [Platform], _ draft: inout RunDraft, _ random: inout SeededRandom
    ) -> Step {
        let target = (run: draft.run.number, image: group[0].target)
        if savedFor.map({ $0 != target }) ?? true { (saved, savedFor) = ([], target) }
        var lines: [String] = []
        for save in draft.saves {
            let (name, host) = (save.order.volume, save.node.hostname)
            let known = saved.first { $0.node == save.node.id && $0.name == name }?.result
            if known == nil, save.node.status.state == .ready { return .save(save) }
            switch known ?? .failure(Failure(.unavailable, "its node is \(save.node.status.state)")) {
            case .success(let id):
                draft.run.backup = String(id.prefix(8))
                lines.append("Saved \(name) on \(host) with backup \(draft.run.backup)")
            case .failure(let failure):
                let reason = "the backup of \(name) on \(host) has failed"
                return draft.skip(group, reason, detail: failure.description, &random)
            }
        }
        return draft.deploy(group, platforms: platforms, log: lines, &random)
    }

    private func platforms(of image: WatchedImage) -> RegistryAnswer? {
        image.question(.platforms).flatMap { lookups[image.name]?.answers[$0] }
    }

    private func lacksAnswer(_ image: WatchedImage, for run: ImageUpdateRun, now: Timestamp) -> Bool {
        guard let question = image.question(.digest) else { return false }
        guard let known = lookups[image.name], known.image == image.record.image, known.answers[question] != nil else {
            return true
        }
        return known.run < run.number || known.retryAt.map { $0 <= now } == true
    }

    /// Asks for all unfinished runs at once, so that stacks share their requests.
    private func inquiry(_ tables: ClusterTables, now: Timestamp) -> Step {
        let runs = tables.imageUpdates.runs.filter { $0.deployment == nil }
        let images = runs.flatMap { run in run.images(in: tables).filter { lacksAnswer($0, for: run, now: now) } }
        let questions = images.compactMap { $0.question(.digest) }
        return .ask(Inquiry(questions: questions, images: images, run: tables.imageUpdates.lastRun))
    }

    /// The services with the same new image, which may share a migration. Those that others depend on come first.
    private static func firstGroup(of due: [WatchedImage]) -> [WatchedImage]? {
        let free = due.first { image in
            !due.contains { $0.fullName != image.fullName && image.service.spec.dependencyNames.contains($0.name) }
        }
        guard let first = free ?? due.first else { return nil }
        return due.filter { $0.fullName == first.fullName && $0.newerDigest == first.newerDigest }
    }
}

extension ImageUpdateRun {
    /// What its next deployment waits for, in words. They name no other stack, which the reader may not view.
    func obstacle(in tables: ClusterTables, now: Timestamp) -> String? {
        if tables.cluster?.openRestore?.stack == stack || !tables.lostData.isEmpty { return "a restore" }
        let updates = tables.imageUpdates.runs.compactMap(\.deployment).compactMap { tables.deployments[$0] }
        let isChanging =
            updates.contains { $0.stack == stack } || tables.deployments(ofStack: stack).contains { !$0.isFinished }
            || tables.stack(named: stack)?.source?.returnRevision != nil
        if isChanging { return "another deployment of this stack" }
        let isTaken = updates.contains { now - $0.meta.createdAt < ImageUpdateLimits.exclusiveTime }
        return isTaken ? "the update of another stack" : nil
    }

    func images(in tables: ClusterTables) -> [WatchedImage] {
        services.compactMap(tables.service(named:)).filter {
            $0.spec.stack == stack && (!isScheduled || $0.spec.labels[ImageUpdates.label] != nil)
        }.compactMap { WatchedImage($0, in: tables, isNamed: !isScheduled) }
    }
}

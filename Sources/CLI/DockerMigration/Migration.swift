import DockerSchema
import Glibc
import Primitives
import StackClient
import SwarmClient
import SwarmCommands

/// Carries out a migration from Docker Swarm or Compose. The plans decide; this type does the I/O, in the journal's order.
struct Migration {
    let docker: MigrationSide
    let here: MigrationSide
    var registry: RegistryAuthOptions
    let wait: MigrationWait
    var renamedNodes: [String: String] = [:]
    var helperImage: String?
    var usesExisting = false
    var splitsNetworks = false
    var acceptsLosses = false
    /// Whether `docker` is the daemon of Compose's projects on this machine, which need not be in a swarm.
    var isOfCompose = false

    /// - Parameter images: whether to look up the services' images on all nodes.
    func read(images: Bool = true) async throws -> SpecTranslation {
        let source = try await docker.read(images: images ? nil : [])
        let target = try await here.read(images: images ? Set(source.services.map(\.Spec.imageName)) : [])
        return SpecTranslation(docker: source, here: target, renamedNodes: renamedNodes)
    }

    func removeLeftovers() async throws {
        let filter = try EngineClient.filters([("label", MigrationHelpers.label)])
        for service in isOfCompose ? [] : try await docker.manager.get(["services"], filter, as: [Docker.Service].self)
        {
            try await docker.manager.removeIfPresent(["services", service.ID])
        }
        for engine in docker.reachedEngines + here.reachedEngines {
            try await MigrationHelpers(engine: engine).removeLeftovers()
        }
    }

    private func removeEmptyImages() async {
        for engine in docker.reachedEngines + here.reachedEngines {
            await MigrationHelpers(engine: engine).removeEmptyImage()
        }
    }

    static func refuse(_ obstacles: [String], _ outcome: String) throws {
        if !obstacles.isEmpty { throw CommandFailure(outcome + ":" + obstacles.map { "\n  " + $0 }.joined()) }
    }

    /// Returns the reasons for which this cluster's managers would refuse the services, or find no nodes for them.
    ///
    /// - Parameter isPrepared: whether the objects and node labels have been copied. Without the labels, a trial
    ///   placement means nothing.
    func objections(to plan: TakeOverPlan, _ sides: SpecTranslation, isPrepared: Bool) async throws -> [String] {
        var random = SystemRandomNumberGenerator()
        var placeholders: [String: String] = [:]
        let specs = try Self.specs(plan.record, sides) { kind, name in
            let id = placeholders["\(kind)/\(name)"] ?? Identifier<Never>(using: &random).description
            placeholders["\(kind)/\(name)"] = id
            return id
        }.filter { item in !sides.here.services.contains { $0.name == item.entry.name } }
        let refusals = try await here.manager.refusals(of: specs.map(\.spec), before: "nothing was stopped")
        guard refusals.isEmpty, isPrepared, !specs.isEmpty else {
            return refusals.map { "service \($0.name): \($0.reason)" }
        }
        let outcomes = try await here.manager.post(
            ["services", "placement"], [], Docker.PlacementTrial(Services: specs.map(\.spec)),
            as: [Docker.TrialOutcome].self)
        return outcomes.compactMap { outcome in
            guard let entry = specs.first(where: { $0.entry.name == outcome.Name })?.entry,
                outcome.Nodes.values.reduce(0, +) < (entry.replicas == nil ? min(1, entry.running) : entry.running)
            else { return nil }
            let reasons = outcome.Obstacles.map(\.Explanation).joined(separator: "; ")
            return "service \(outcome.Name) would find too few nodes here" + (reasons.isEmpty ? "" : ": \(reasons)")
        }
    }

    // MARK: Taking over

    func takeOver(_ stacks: [String], moved: Set<String>) async throws {
        var sides = try await read()
        var plan = TakeOverPlan(stacks, sides, moved: moved, splitsNetworks: splitsNetworks)
        let objects = ObjectPlan(sides, for: plan.services, usesExisting: usesExisting)
        let refusals = try await objections(to: plan, sides, isPrepared: false)
        try Self.refuse(plan.obstacles + objects.obstacles + refusals, "nothing was changed")
        for note in objects.notes + plan.notes { Console.error("NOTE: " + note) }
        try await removeLeftovers()
        try await copy(objects, sides)
        // Copying images takes time, in which tasks may have moved.
        sides = try await read(images: false)
        plan = TakeOverPlan(stacks, sides, moved: moved, splitsNetworks: splitsNetworks)
        try Self.refuse(
            plan.obstacles + (try await objections(to: plan, sides, isPrepared: true)), "nothing was stopped")
        for volume in plan.record.volumes {
            try await MigrationHelpers(engine: try docker.engine(volume.place.docker)).addEmptyImage()
            try await MigrationHelpers(engine: try here.engine(volume.place.here)).addEmptyImage()
        }
        try await finishTakeOver(try await MigrationJournal.begin(plan.record, here.manager), sides, isNew: true)
    }

    /// - Parameter isNew: false if an earlier command may have stopped services, at a time that is unknown.
    func finishTakeOver(_ journal: MigrationJournal, _ sides: SpecTranslation, isNew: Bool = false) async throws {
        let names = journal.record.stacks.joined(separator: " ")
        guard let phase = journal.phase.forward else {
            throw CommandFailure(journal.phase.advice(journal.record.stacks))
        }
        guard phase != .moved else { return Console.line("\(names) has already moved to this cluster") }
        let outdated =
            phase != .stopping
            ? []
            : journal.record.compose?.outdatedContainers(sides.docker)
                ?? TakeOverPlan.outdatedServices(of: journal.record, sides)
        guard outdated.isEmpty else {
            throw CommandFailure(
                "these services have changed \(journal.record.sourceTitle) since the take-over began: "
                    + "\(outdated.joined(separator: ", ")). Run `--back \(names)`, and begin again")
        }
        try await advising(journal, returnsUnused: isOfCompose && isNew) { journal in
            let stacks = try await composeStacks(of: journal.record, sides)
            try await journal.enter(phase, here.manager)
            try await removeLeftovers()
            let start = ContinuousClock.now
            if phase == .stopping {
                for volume in journal.record.heldVolumes {
                    try await MigrationHelpers(engine: try docker.engine(volume.node)).hold(
                        volume.name, owner: journal.id)
                }
            }
            Console.line("Stopping \(names) \(journal.record.sourceTitle)")
            try await stopOnDocker(&journal)
            let stoppedAt = LocalTime.now
            if phase == .stopping {
                try await copyVolumesHere(&journal, sides)
                try await requireStopped(journal.record, since: stoppedAt)
                try await journal.enter(.starting, here.manager)
            }
            Console.line("Starting \(names) here")
            let end = isOfCompose ? try await deploy(stacks, &journal, sides) : try await startHere(&journal)
            try await requireStopped(journal.record, since: stoppedAt)
            await removeEmptyImages()
            try await journal.enter(.moved, here.manager)
            let time = isNew ? ", \(Humanize.seconds(end - start)) after the stop" : ""
            Console.line("\(names) runs here\(time). `--back \(names)` returns it")
        }
    }

    private func copyVolumesHere(_ journal: inout MigrationJournal, _ sides: SpecTranslation) async throws {
        for volume in journal.record.copies {
            try await journal.confirm(here.manager)
            let target = MigrationHelpers(engine: try here.engine(volume.place.here))
            try await target.createAnew(volume.name, labels: volume.labels, owner: journal.id)
            let bytes = try await MigrationHelpers(engine: try docker.engine(volume.place.docker))
                .copy(volume.dockerName, to: target, as: volume.name, isLocal: isOfCompose, expecting: volume.bytes)
            Console.line(
                "Copied volume \(volume.name) to \(sides.here.hostname(volume.place.here)) (\(Humanize.size(bytes)))")
        }
        syncCopies()
    }

    /// The next phase trusts the copies, so they have to survive a power cut.
    private func syncCopies() { if isOfCompose { sync() } }

    // MARK: Returning

    /// Returns the reasons against a return, and prints the losses that the user has accepted.
    func objections(to journal: MigrationJournal, _ sides: SpecTranslation, companions: Set<String>) -> [String] {
        guard journal.phase.hasDataHere else { return [] }
        var sides = sides
        sides.renamedNodes = journal.record.renamedNodes
        let plan = ReturnPlan(journal.record, sides, companions: companions, splitsNetworks: splitsNetworks)
        // A return that has begun has accepted the plan's losses.
        if journal.phase == .returning, !acceptsLosses {
            for loss in plan.losses { Console.error("WARNING: " + loss) }
            return plan.obstacles + ReturnPlan.overwrites(journal.record, sides.docker)
        }
        guard acceptsLosses else {
            return plan.obstacles + plan.losses.map { "\($0): --force accepts that" }
        }
        for loss in plan.losses { Console.error("WARNING: " + loss) }
        return plan.obstacles
    }

    func giveBack(_ journal: MigrationJournal, _ sides: SpecTranslation) async throws {
        let (record, names) = (journal.record, journal.record.stacks.joined(separator: " "))
        let wasRunning = journal.phase == .moved
        try await advising(journal) { journal in
            try await journal.confirm(here.manager)
            try await removeLeftovers()
            var start = ContinuousClock.now
            if journal.phase.hasDataHere {
                start = try await returnVolumes(&journal, sides)
            } else if journal.phase == .stopping {
                // Docker completes the stop of an interrupted command, even after a start.
                if let compose = record.compose { try await stop(compose, &journal) }
                // A node that is out of reach must not keep Docker's services down. Its partial copy then stays.
                for volume in record.copies {
                    _ = try? await MigrationHelpers(engine: try here.engine(volume.place.here))
                        .removeOwn(volume.name, owner: journal.id)
                }
            }
            let isCopied = journal.phase != .stopping
            try await journal.enter(.restarting, here.manager)
            Console.line("Starting \(names) \(record.sourceTitle)")
            let end = try await startOnDocker(&journal)
            for engine in docker.reachedEngines {
                try await MigrationHelpers(engine: engine).releaseHeldVolumes(owner: journal.id)
            }
            await removeEmptyImages()
            try await here.manager.removeIfPresent(["configs", journal.id])
            Console.line(
                "\(names) runs \(record.sourceTitle)"
                    + (wasRunning ? ", \(Humanize.seconds(end - start)) after the stop" : ""))
            let left = Set(
                record.copies.filter { sides.here.machines[$0.place.here]?.volume($0.name) != nil }.map(\.name))
            guard isCopied, !left.isEmpty else { return }
            Console.error(
                "NOTE: these volumes stay here. Remove them before the next take-over: "
                    + left.sorted().joined(separator: " "))
        }
    }

    /// - Returns: the moment at which the services began to stop.
    private func returnVolumes(
        _ journal: inout MigrationJournal, _ sides: SpecTranslation
    ) async throws -> ContinuousClock.Instant {
        let record = journal.record
        var images: [String: String] = [:]
        for node in Set(record.copies.map(\.place.docker)).sorted() {
            guard let image = try await shellImage(on: node, sides.docker) else {
                throw Self.lacksShell("node \(sides.docker.hostname(node))")
            }
            images[node] = image
        }
        // A deployment to Docker may have started its services again.
        try await stopOnDocker(&journal)
        if journal.phase != .returning {
            for volume in record.copies
            where sides.docker.machines[volume.place.docker]?.volume(volume.dockerName) != nil {
                try await journal.confirm(here.manager)
                let (node, name) = (
                    MigrationHelpers(engine: try docker.engine(volume.place.docker)), journal.asideName(of: volume)
                )
                try await node.createAnew(name, labels: [:], owner: journal.id)
                _ = try await node.copy(volume.dockerName, to: node, as: name, isLocal: isOfCompose)
                Console.line(
                    "Kept Docker's former data on \(sides.docker.hostname(volume.place.docker)) as volume \(name)")
            }
            syncCopies()
            try await journal.enter(.returning, here.manager)
        }
        let start = ContinuousClock.now
        Console.line("Stopping \(record.stacks.joined(separator: " ")) here")
        try await removeHere(&journal)
        for volume in record.copies {
            try await journal.confirm(here.manager)
            let target = MigrationHelpers(engine: try docker.engine(volume.place.docker))
            try await target.empty(volume.dockerName, image: images[volume.place.docker] ?? "", within: wait.limit)
            let bytes = try await MigrationHelpers(engine: try here.engine(volume.place.here))
                .copy(volume.name, to: target, as: volume.dockerName, isLocal: isOfCompose)
            Console.line(
                "Copied volume \(volume.dockerName) to Docker on \(sides.docker.hostname(volume.place.docker)) (\(Humanize.size(bytes)))"
            )
        }
        syncCopies()
        return start
    }

    /// Adds the journal's state, and the ways on, to any failure of the steps.
    ///
    /// - Parameter returnsUnused: whether a failure before the first task's start undoes the take-over.
    private func advising(
        _ journal: MigrationJournal, returnsUnused: Bool = false, _ steps: (inout MigrationJournal) async throws -> Void
    )
        async throws
    {
        var journal = journal
        do {
            try await steps(&journal)
        } catch {
            var failure = error as? CommandFailure ?? CommandFailure(ofConnection: error) ?? CommandFailure("\(error)")
            if failure.isOvertaken { throw failure }
            do {
                let isUndone = returnsUnused ? try await giveBackUnused(&journal) : false
                failure.message +=
                    isUndone
                    ? "\nThe take-over was undone, because no task had started"
                    : "\nNow " + journal.phase.advice(journal.record.stacks)
            } catch { failure.message += "\nThe return has failed too: " + CommandFailure.text(of: error) }
            throw failure
        }
    }
}

import CommandSupport
import DockerSchema
import Glibc
import Operations
import Primitives
import StackClient
import SwarmClient

/// Carries out a migration from a ``MigrationSource``. The plans decide; this type does the I/O, in the journal's order.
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

    func removeHelpers() async throws {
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

    // MARK: Taking over

    /// - Parameter isNew: false if an earlier command may have stopped services, at a time that is unknown.
    func finishTakeOver(
        _ journal: MigrationJournal, from source: some MigrationSource, _ sides: SpecTranslation, isNew: Bool = false
    ) async throws {
        let names = journal.record.stacks.joined(separator: " ")
        guard let phase = journal.phase.forward else {
            throw CommandFailure(journal.phase.advice(journal.record.stacks))
        }
        guard phase != .moved else { return Console.line("\(names) has already moved to this cluster") }
        let outdated = phase == .stopping ? journal.record.rules.outdatedNames(sides) : []
        guard outdated.isEmpty else {
            throw CommandFailure(
                "these services have changed \(journal.record.rules.title) since the take-over began: "
                    + "\(outdated.joined(separator: ", ")). Run `--back \(names)`, and begin again")
        }
        try await advising(journal, source, returnsUnused: isNew) { journal in
            let prepared = try await source.prepareStart(sides)
            try await journal.enter(phase, here.manager)
            try await source.removeLeftovers()
            let start = ContinuousClock.now
            if phase == .stopping {
                for volume in journal.record.heldVolumes {
                    try await MigrationHelpers(engine: try docker.engine(volume.node)).hold(
                        volume.name, owner: journal.id)
                }
            }
            Console.line("Stopping \(names) \(journal.record.rules.title)")
            try await stop(source, &journal)
            let stoppedAt = LocalTime.now
            if phase == .stopping {
                try await copyVolumesHere(&journal, sides, isLocal: source.isLocal)
                try await source.requireStopped(since: stoppedAt)
                try await journal.enter(.starting, here.manager)
            }
            Console.line("Starting \(names) here")
            let end = try await source.startHere(prepared, &journal, sides)
            try await source.requireStopped(since: stoppedAt)
            await removeEmptyImages()
            try await journal.enter(.moved, here.manager)
            let time = isNew ? ", \(Humanize.seconds(end - start)) after the stop" : ""
            Console.line("\(names) runs here\(time). `--back \(names)` returns it")
        }
    }

    private func copyVolumesHere(_ journal: inout MigrationJournal, _ sides: SpecTranslation, isLocal: Bool)
        async throws
    {
        for volume in journal.record.copies {
            try await journal.confirm(here.manager)
            let target = MigrationHelpers(engine: try here.engine(volume.place.here))
            try await target.createAnew(volume.name, labels: volume.labels, owner: journal.id)
            let bytes = try await MigrationHelpers(engine: try docker.engine(volume.place.docker))
                .copy(volume.dockerName, to: target, as: volume.name, isLocal: isLocal, expecting: volume.bytes)
            Console.line(
                "Copied volume \(volume.name) to \(sides.here.hostname(volume.place.here)) (\(Humanize.size(bytes)))")
        }
        syncCopies(isLocal: isLocal)
    }

    /// The next phase trusts the copies, so they have to survive a power cut.
    private func syncCopies(isLocal: Bool) { if isLocal { sync() } }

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

    func giveBack(_ journal: MigrationJournal, to source: some MigrationSource, _ sides: SpecTranslation) async throws {
        let (record, names) = (journal.record, journal.record.stacks.joined(separator: " "))
        let wasRunning = journal.phase == .moved
        try await advising(journal, source) { journal in
            try await journal.confirm(here.manager)
            try await source.removeLeftovers()
            var start = ContinuousClock.now
            if journal.phase.hasDataHere {
                start = try await returnVolumes(&journal, to: source, sides)
            } else if journal.phase == .stopping {
                try await source.settleStop(&journal)
                // A node that is out of reach must not keep Docker's services down. Its partial copy then stays.
                for volume in record.copies {
                    _ = try? await MigrationHelpers(engine: try here.engine(volume.place.here))
                        .removeOwn(volume.name, owner: journal.id)
                }
            }
            let isCopied = journal.phase != .stopping
            try await journal.enter(.restarting, here.manager)
            Console.line("Starting \(names) \(record.rules.title)")
            let end = try await source.startAgain(&journal)
            for engine in docker.reachedEngines {
                try await MigrationHelpers(engine: engine).releaseHeldVolumes(owner: journal.id)
            }
            await removeEmptyImages()
            try await here.manager.removeIfPresent(["configs", journal.id])
            Console.line(
                "\(names) runs \(record.rules.title)"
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
        _ journal: inout MigrationJournal, to source: some MigrationSource, _ sides: SpecTranslation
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
        try await stop(source, &journal)
        if journal.phase != .returning {
            for volume in record.copies
            where sides.docker.machines[volume.place.docker]?.volume(volume.dockerName) != nil {
                try await journal.confirm(here.manager)
                let (node, name) = (
                    MigrationHelpers(engine: try docker.engine(volume.place.docker)), journal.asideName(of: volume)
                )
                try await node.createAnew(name, labels: [:], owner: journal.id)
                _ = try await node.copy(volume.dockerName, to: node, as: name, isLocal: source.isLocal)
                Console.line(
                    "Kept Docker's former data on \(sides.docker.hostname(volume.place.docker)) as volume \(name)")
            }
            syncCopies(isLocal: source.isLocal)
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
                .copy(volume.name, to: target, as: volume.dockerName, isLocal: source.isLocal)
            Console.line(
                "Copied volume \(volume.dockerName) to Docker on \(sides.docker.hostname(volume.place.docker)) (\(Humanize.size(bytes)))"
            )
        }
        syncCopies(isLocal: source.isLocal)
        return start
    }

    /// Adds the journal's state, and the ways on, to any failure of the steps.
    ///
    /// - Parameter returnsUnused: whether the source may undo the take-over after a failure.
    private func advising(
        _ journal: MigrationJournal, _ source: some MigrationSource, returnsUnused: Bool = false,
        _ steps: (inout MigrationJournal) async throws -> Void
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
                let isUndone = returnsUnused ? try await source.giveBackUnused(&journal) : false
                failure.message +=
                    isUndone
                    ? "\nThe take-over was undone, because no task had started"
                    : "\nNow " + journal.phase.advice(journal.record.stacks)
            } catch { failure.message += "\nThe return has failed too: " + CommandFailure.text(of: error) }
            throw failure
        }
    }
}

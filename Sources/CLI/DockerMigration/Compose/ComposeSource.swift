import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import StackClient
import SwarmClient

/// Compose's projects on this machine, whose files are deployed here. Their daemon need not be in a swarm.
struct ComposeSource: MigrationSource {
    let migration: Migration
    let compose: ComposeRecord

    var isLocal: Bool { true }

    func removeLeftovers() async throws { try await migration.removeHelpers() }

    /// Reads a journal's files again, and refuses them if they no longer describe the containers, as from another shell.
    func prepareStart(_ sides: SpecTranslation) async throws -> [StackPlan] {
        let existing = Set(sides.here.services.map(\.name))
        var stacks: [StackPlan] = []
        for source in compose.projects {
            let files = try await source.plan(here.manager)
            let comparisons = ComposePlan.comparisons(of: files, sides.docker)
            let lost = comparisons.filter { !existing.contains($0.container.serviceName) }.flatMap(\.lostData)
            try Migration.refuse(lost, "the files have changed since the take-over began")
            try Migration.refuse(
                compose.acceptsDifferences || migration.acceptsLosses ? [] : comparisons.compactMap(\.summary),
                "the files or variables have changed since the take-over began. If that is intended, add --force")
            stacks.append(try compose.stack(files, pin: Migration.pin(compose, sides), existing: existing))
        }
        return stacks
    }

    /// Deploys the stacks at the same time, because each may need another's services. Those with published ports wait until
    /// the others' services exist: nginx ends if it cannot resolve an upstream.
    ///
    /// - Returns: the moment at which all deployments had succeeded.
    func startHere(_ stacks: [StackPlan], _ journal: inout MigrationJournal, _ sides: SpecTranslation) async throws
        -> ContinuousClock.Instant
    {
        let present = try await here.manager.stackObjects()
        try await migration.awaitRemoved(
            journal.record.services.filter { entry in !present.services.contains { $0.name == entry.name } })
        try await removeNetworks()
        for request in compose.sharedNetworks where !present.networks.contains(where: { $0.Name == request.Name }) {
            try await here.manager.send("POST", ["networks", "create"], [], request)
        }
        try await journal.confirm(here.manager)
        // The preview has judged the losses before the containers were stopped.
        let policy: DeploymentPolicy = migration.policy(acceptsLosses: true)
        let failures = await withTaskGroup(of: CommandFailure?.self) { [engine = here.manager] group in
            let inner = stacks.filter { $0.services.allSatisfy(\.spec.ports.isEmpty) }
            for stack in stacks {
                group.addTask {
                    let awaited = Set(inner.contains(stack) ? [] : inner.flatMap(\.services).map(\.spec.name))
                    try? await MigrationWait(limit: .seconds(MigrationLimits.answerSeconds)).until(
                        "services are missing"
                    ) {
                        awaited.subtracting(try await engine.get(["services"], as: [Docker.Service].self).map(\.name))
                            .sorted()
                    }
                    return await StackDeployment(stack, policy, engine).run().failure
                }
            }
            return await group.reduce(into: [CommandFailure]()) { if let failure = $1 { $0.append(failure) } }
        }
        if var failure = failures.first {
            failure.message = failures.map(\.message).joined(separator: "\n")
            throw failure
        }
        let moment = ContinuousClock.now
        let services = try await here.manager.stackObjects().services.filter { compose.services[$0.name] != nil }
        if let pin = Migration.pin(compose, sides) {
            try await migration.unpin(services.map(\.ID), removingLabels: [SharingGroup.label]) {
                $0 == pin.description
            }
        }
        return moment
    }

    /// Returns the projects after a failed take-over, unless a task has started and may have written data.
    ///
    /// - Returns: whether they run again.
    func giveBackUnused(_ journal: inout MigrationJournal) async throws -> Bool {
        if journal.phase == .starting {
            let stacks = journal.record.stacks
            let services = try await here.manager.stackObjects().services.filter { stacks.contains($0.migrationStack) }
            let hasStarted = try await here.manager.get(["tasks"], as: [Docker.Task].self).contains { task in
                services.contains { $0.ID == task.ServiceID }
                    && (task.Status.ContainerStatus?.ContainerID?.isEmpty == false || task.Status.State == "starting")
            }
            if hasStarted { return false }
            try await migration.removeHere(&journal)
            try await journal.enter(.stopping, here.manager)
        }
        guard journal.phase == .stopping else { return false }
        try await migration.giveBack(journal, to: self, try await migration.readProjects())
        return true
    }
}

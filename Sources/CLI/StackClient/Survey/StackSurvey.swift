import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The second phase of a deployment: the cluster's objects, and the plan as that cluster can take it.
struct StackSurvey {
    private(set) var plan: StackPlan
    let policy: DeploymentPolicy
    private(set) var objects: StackObjects
    /// Nil for an administrator.
    let verdict: PolicyVerdict?
    /// The volumes of slots, and the IDs of the services with anonymous volumes. Both are empty for a new stack.
    let slotVolumes: [Docker.SlotVolume]
    let volumeKeepers: Set<String>
    /// Empty if the stack's last deployment has stored none.
    let origin: StackOrigin

    var isDeployer: Bool { verdict != nil }
    var deployed: [Docker.Service] { objects.services(of: plan.name) }
    var removals: [Docker.Service] { objects.removals(for: plan, policy) }

    /// Changes nothing in the cluster.
    ///
    /// - Parameter bystanders: see ``DeploymentScope/bystanders``.
    /// - Throws: ``CommandFailure`` if the plan does not fit the cluster's objects.
    init(
        _ files: StackPlan, _ policy: DeploymentPolicy, _ engine: EngineClient, ignoring bystanders: Set<String> = []
    ) async throws {
        var (plan, objects) = (files, StackObjects())
        async let services = engine.get(["services"], as: [Docker.Service].self)
        async let origins = engine.origins(ofStack: files.name)
        try await objects.look(engine)
        objects.services = try await services
        try StackFolder(plan, objects).check()
        objects.services.removeAll { bystanders.contains($0.Spec.Name ?? "") }
        engine.output.warn(of: try plan.keepTakenOver(objects, policy))
        objects.doorPorts = try await RouteConflict.doorPorts(for: plan, objects, engine)
        // These share a round trip with the policy. The keepers serve only a warning, so their request may fail.
        let isNew = objects.services(of: plan.name).isEmpty
        async let mounts = isNew ? [] : engine.slotVolumes()
        async let keepers = isNew ? [] : engine.servicesWithVolumes()
        try await plan.deferUserNamespaces(objects, engine)
        try await plan.deferStartSteps(objects, engine)
        origin = try await origins.first?.origin ?? StackOrigin()
        try await plan.deferDevices(objects, since: LastDeployment(before: plan, by: policy.way, origin), engine)
        try await ContainerAliases(policy: policy, engine: engine).admit(in: &plan, objects)
        var verdict = try await PolicyVerdict(on: plan, removing: objects.removals(for: plan, policy), engine)
        try await verdict?.dropRefusedSteps(of: &plan, objects, policy, engine)
        slotVolumes = try await mounts
        volumeKeepers = (try? await keepers) ?? []
        // A deployer's tasks are confined, so every profile has an effect on them.
        if verdict == nil { objects.idleProfiles = try await plan.idleProfiles(engine) }
        do { try objects.checkExternal(plan) } catch var failure as CommandFailure {
            // A deployer does not see the objects of other stacks until it is allowed to use them.
            failure.message = ([failure.message] + (verdict?.lines ?? [])).joined(separator: "\n")
            throw failure
        }
        try plan.checkLogDrivers(objects)
        try await plan.checkVolumes(objects, engine)
        if plan.kept != nil { plan.origin = origin.after(plan, by: policy.way) }
        (self.plan, self.policy, self.objects, self.verdict) = (plan, policy, objects, verdict)
    }

    /// A copy with a later state of the plan, and perhaps of the cluster.
    func with(_ plan: StackPlan, _ objects: StackObjects? = nil) -> StackSurvey {
        var copy = self
        (copy.plan, copy.objects) = (plan, objects ?? self.objects)
        return copy
    }
}

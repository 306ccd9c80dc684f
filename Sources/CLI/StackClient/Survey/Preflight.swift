import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// Refuses a deployment before its first change. Each check throws a ``CommandFailure``.
struct Preflight {
    /// Together twice the time after which a node reads its CDI files again.
    private static let deviceChecks: Int = 16
    private static let deviceCheckInterval: Duration = .milliseconds(250)

    private let survey: StackSurvey
    private let engine: EngineClient

    private var plan: StackPlan { survey.plan }
    private var objects: StackObjects { survey.objects }

    init(_ survey: StackSurvey, _ engine: EngineClient) { (self.survey, self.engine) = (survey, engine) }

    func checkPolicy() throws {
        if let verdict = survey.verdict, !verdict.findings.isEmpty { throw verdict.failure }
    }

    /// Refuses to prune all services because of an empty file, a misspelt `services` or a forgotten profile.
    func checkPruning() throws {
        let count = survey.removals.count
        guard plan.services.isEmpty, !plan.hasNoServicesOnPurpose, count > 0 else { return }
        throw CommandFailure(
            "nothing was changed: the files contain no service, so --prune would remove all \(count) of stack "
                + "\(plan.name). To remove them, run `swarmctl stack rm \(plan.name)`, or write `services: {}` in a file"
        )
    }

    /// Also says what the routes will cause.
    func checkRoutes() async throws {
        if let conflict = RouteConflict.first(in: survey) { throw CommandFailure("nothing was changed: \(conflict)") }
        try await engine.announceRoutes(of: plan.services.map(\.spec))
    }

    /// Asks the managers whether they would refuse a part of the plan.
    func checkAcceptance() async throws {
        var planner = try StackPlanner(plan, survey.policy, objects.expecting(plan))
        // A static address is no obstacle where the deployment would go on without it.
        for service in plan.services { planner.dropAddresses(of: service.spec.name) }
        let changed: [ServiceSpec] = planner.steps().changedSpecs
        try await awaitDevices(changed.map(\.task.container.neededDevices).filter { !$0.isEmpty })
        let specs = changed.map(Docker.ServiceSpec.init)
        let refused = try await engine.refusals(of: specs, removing: survey.removals, before: "nothing was deployed")
        let refusals = refused.map { name, reason in
            let modes = [objects.service(named: name)?.Spec, specs.first { $0.Name == name }]
            let changesMode = Set(modes.compactMap { $0?.Mode?.chosen }).count > 1
            return (reason.contains(name) ? reason : "service \(name): \(reason)")
                + (changesMode
                    ? ": save the data of any anonymous volumes, and remove the service first, with `swarmctl service rm \(name)`"
                    : "")
        }
        let faults = changedPayloads + refusals
        if !faults.isEmpty { throw CommandFailure("nothing was deployed: " + faults.joined(separator: "\n")) }
    }

    /// Gives the nodes time to report a CDI file that a script has written just before.
    private func awaitDevices(_ wanted: [[DeviceRequest]]) async throws {
        if wanted.isEmpty { return }
        for _ in 0..<Self.deviceChecks {
            let nodes: [Docker.Node] = try await engine.get(["nodes"])
            let offers: [[String]] = nodes.compactMap { $0.Description?.Devices }
            let areServed: Bool = wanted.allSatisfy { requests in
                offers.contains { requests.firstMissing(among: $0) == nil }
            }
            if areServed { return }
            try await Task.sleep(for: Self.deviceCheckInterval)
        }
    }

    /// A message for each secret or config that has a fixed name and another content than the stored one.
    var changedPayloads: [String] {
        [(StackObjects.PayloadKind.secrets, plan.secrets), (.configs, plan.configs)].flatMap { kind, plans in
            plans.compactMap { payload -> String? in
                guard case .created(let labels, _, _) = payload.source, let content = labels[StackLabels.content],
                    let stored = objects[kind].first(where: { $0.Spec.Name == payload.name })?.Spec.Labels?[
                        StackLabels.content],
                    stored != content
                else { return nil }
                return
                    "\(payload.place): \(kind.singular) \(payload.name): only updates to Labels are allowed; remove name: from the "
                    + "file, so that each content gets its own name"
            }
        }
    }
}

import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
import SwarmClient

/// The fourth phase of a deployment: it is approved, has its images and the stack's turn, and has changed no service.
struct PreparedDeployment {
    /// Its plan has the pinned images, and its objects are as of this turn.
    let survey: StackSurvey
    let review: DeploymentReview
    /// See ``ResolvedImages/pins``.
    let images: [String: PinnedImage]
    let former: FormerState
    /// See ``PlacedFolders/known``.
    let knownFolders: Set<String>?

    var plan: StackPlan { survey.plan }
    var policy: DeploymentPolicy { survey.policy }

    func planner(_ objects: StackObjects) throws -> StackPlanner {
        try StackPlanner(plan, policy, objects, images: images, former: former)
    }
}

/// A stack's services and tasks before a deployment's first change.
struct FormerState {
    private(set) var facts: [ServiceFacts] = []
    /// The names of the services that were failing, which are no reason for a rollback. Empty if there would be none.
    private(set) var failing: Set<String> = []
    private(set) var edits: EditedBinds = EditedBinds()

    /// The names of the services that count as failing at this time.
    var failures: Set<String> { Set(facts.filter { $0.isFailing(at: LocalTime.now) }.map(\.name)) }

    init() {}

    init(of plan: StackPlan, _ policy: DeploymentPolicy, _ objects: StackObjects, _ engine: EngineClient) async throws {
        if objects.services(of: plan.name).isEmpty { return }
        let look = try await StackSnapshot(at: plan.name, engine)
        facts = look.facts(look.requested)
        if policy.deploysEditedFiles { edits = await EditedBinds(of: plan, look, engine) }
        if plan.rollsBack { failing = failures }
    }
}

extension StackPlanner {
    /// Gives the files and the cluster's answers to the planner.
    init(
        _ plan: StackPlan, _ policy: DeploymentPolicy, _ objects: StackObjects, images: [String: PinnedImage] = [:],
        former: FormerState = FormerState()
    ) throws {
        let services = try plan.services.map { service -> WantedService in
            var wanted = try objects.wanted(service, resolution: policy.resolution(for: service))
            wanted.procedure = plan.procedure(of: service)
            for (own, condition) in zip(service.dependencies, service.conditions) {
                var dependency = PlannedService.Dependency("\(plan.name)_\(own.service)", condition)
                (dependency.isOptional, dependency.place) = (!own.isRequired, own.place.lineDescription)
                wanted.dependencies.append(dependency)
                if own.restarts { wanted.restartsAfter.append(dependency.service) }
            }
            wanted.hookTitle = HiddenValues.masked(service.preDeploy?.title ?? "")
            wanted.hookImage = service.preDeploy?.image.flatMap { images[$0] }
            return wanted
        }
        let names = Set(plan.services.map(\.spec.name))
        let present = objects.services.filter {
            $0.Spec.Labels?[StackLabels.namespace] == plan.name || names.contains($0.Spec.Name ?? "")
        }
        self.init(
            stack: plan.name, wanted: services, present: present.map(objects.present).map(former.edits.applied),
            comparison: objects.comparison)
        (runsJobs, sendsAccounts) = (policy.runsJobs, policy.registry.isSentToNodes)
        (rollsBack, watchesAll, failing) = (plan.rollsBack, policy.onFailure != nil, former.failing)
        keepsCrashes = policy.onFailure == .keep
        doorPorts = objects.doorPorts
        facts = Dictionary(former.facts.map { ($0.name, $0) }) { first, _ in first }
    }
}

extension [PlannedService] {
    var changedSpecs: [ServiceSpec] { filter(\.action.isChange).compactMap(\.spec) }
}

extension StackPlan {
    /// The limit of the variables' names in one revision, where each service has a copy.
    private static let variableNameBytes = 16 << 10

    /// The service's procedure, with the names by which `stack env set` tells an unused variable.
    func procedure(of service: ServicePlan) -> ServiceProcedure {
        var procedure = service.procedure
        let bytes: Int = namedVariables.reduce(0) { $0 + $1.utf8.count + 1 }
        let named: Set<String>? = bytes * services.count <= Self.variableNameBytes ? namedVariables : nil
        let lines: Set<String> = dotEnvLines[service.spec.name]?.names ?? []
        procedure.variableNames = ServiceVariables(named: named, lines: lines).text
        return procedure
    }
}

extension ServicePlan {
    /// In the order of the dependencies.
    var conditions: [ServiceProcedure.Dependency.Condition] {
        dependencies.map { dependency in
            switch dependency.condition {
            case .started: .started
            case .healthy: .healthy
            case .completed: .completed
            }
        }
    }
}

// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
public import DockerSchema
public import Primitives
public import SourceSchema

/// The body of `POST /stacks/{name}/deployments/{id}/plan`. The fields are those of `DeploymentPlan`.
public struct PlanRequest: Codable, Sendable {
    /// A spec, with the parameters of the request that would create or update its service.
    public struct Write: Codable, Sendable {
        public var Spec: Docker.ServiceSpec
        /// As in the header `X-Registry-Auth`.
        public var RegistryAuth: String?
        public var ResolveImage: Bool?
        public var FormerVolumes: [String]?

        public init(_ spec: Docker.ServiceSpec) { Spec = spec }
    }

    public struct PreDeployStep: Codable, Sendable {
        public var Job: Write
        public var Title: String?
        public var TimeoutMilliseconds: Int64?
        /// Whether the service gets the image that the job's tag was resolved to.
        public var SharesImage: Bool?
    }

    public struct Dependency: Codable, Sendable {
        public var Service: String
        /// `started`, `healthy` or `completed`.
        public var Condition: String
        public var Required: Bool?
        public var Place: String?
    }

    public struct Step: Codable, Sendable {
        public var Name: String
        /// `keep`, `create`, `update`, `restart`, `resend`, `revive` or `remove`.
        public var Action: String
        public var Service: Write?
        public var PreDeploy: PreDeployStep?
        public var DependsOn: [Dependency]?
        public var Procedure: ProcedureView?
        public var PortsFrom: [String]?
        public var VolumesFrom: [String]?
        public var AddressPlaces: [String]?
        public var Details: String?
        public var Notes: [String]?
        public var Monitored: Bool?
        public var MustListen: Bool?
        public var WasFailing: Bool?
    }

    public var Services: [Step]
    public var SkipsConditions: Bool?
    public var GainedVolumes: [String]?
    public var Sharers: [String]?
    public var CountsAllFailures: Bool?
    /// Each is `networks/ID`, `secrets/ID` or `configs/ID`.
    public var SurplusObjects: [String]?
    public var CreatedObjects: [String]?
    public var StartsEmpty: Bool?
    /// The steps, warnings and log so far, which the leader continues.
    public var Report: DeploymentReport?
    /// The files that the stack is to keep.
    public var Files: KeptFiles?

    public init(_ plan: DeploymentPlan) {
        Services = plan.services.map(Step.init)
        (SkipsConditions, CountsAllFailures) = (plan.skipsConditions, plan.countsAllFailures)
        (GainedVolumes, Sharers) = (plan.gainedVolumes, plan.sharers.map(\.description))
        SurplusObjects = plan.surplusObjects.compactMap(\.plannedPath)
        CreatedObjects = plan.createdObjects.compactMap(\.plannedPath)
        StartsEmpty = plan.startsEmpty
    }

    /// The plan without its specs and hooks, which need the cluster's state.
    ///
    /// - Throws: ``Failure`` `invalidArgument`, naming the field.
    public func outline() throws(Failure) -> DeploymentPlan {
        guard Services.count <= DeploymentLimits.plannedServices else {
            throw Failure(.invalidArgument, "Services: a plan has at most \(DeploymentLimits.plannedServices)")
        }
        var plan = DeploymentPlan()
        for step in Services { plan.services.append(try step.outline()) }
        guard Set(Services.map(\.Name)).count == Services.count else {
            throw Failure(.invalidArgument, "Services: a name occurs twice")
        }
        let kept = Set(plan.services.filter { $0.action != .remove }.map(\.name))
        for step in plan.services {
            let awaited = Set(step.dependencies.map(\.service))
            guard awaited.count == step.dependencies.count, awaited.isSubset(of: kept) else {
                throw Failure(
                    .invalidArgument,
                    "Services.DependsOn: \(step.name) names a service twice, or one outside of the plan")
            }
        }
        (plan.skipsConditions, plan.countsAllFailures) = (SkipsConditions == true, CountsAllFailures == true)
        plan.gainedVolumes = try texts(GainedVolumes, "GainedVolumes")
        for text in try texts(Sharers, "Sharers") {
            guard let id = ServiceID(text) else { throw Failure(.invalidArgument, "Sharers: \"\(text)\" is not an ID") }
            plan.sharers.append(id)
        }
        plan.surplusObjects = try keys(SurplusObjects ?? [], "SurplusObjects")
        plan.createdObjects = try keys(CreatedObjects ?? [], "CreatedObjects")
        plan.startsEmpty = StartsEmpty == true
        return plan
    }

    private func keys(_ paths: [String], _ field: String) throws(Failure) -> [ObjectKey] {
        guard paths.count <= DeploymentLimits.plannedObjects else {
            throw Failure(.invalidArgument, "\(field): a plan has at most \(DeploymentLimits.plannedObjects)")
        }
        let keys = paths.compactMap(ObjectKey.init(plannedPath:))
        guard keys.count == paths.count else {
            throw Failure(.invalidArgument, "\(field): each must be networks/ID, secrets/ID or configs/ID")
        }
        return keys
    }
}

extension ObjectKey {
    /// See ``PlanRequest/SurplusObjects``.
    public init?(plannedPath path: String) {
        guard let value = Identifier<Never>(String(path.drop { $0 != "/" }.dropFirst()))?.value else { return nil }
        switch path.prefix(while: { $0 != "/" }) {
        case "networks": self = .network(NetworkID(value: value))
        case "secrets": self = .secret(SecretID(value: value))
        case "configs": self = .config(ConfigID(value: value))
        default: return nil
        }
    }

    fileprivate var plannedPath: String? {
        switch self {
        case .network(let id): "networks/\(id)"
        case .secret(let id): "secrets/\(id)"
        case .config(let id): "configs/\(id)"
        default: nil
        }
    }
}

extension PlanRequest.Step {
    fileprivate init(_ step: PlannedService) {
        (Name, Action) = (step.name, "\(step.action)")
        Service = step.spec.map { PlanRequest.Write(Docker.ServiceSpec($0)) }
        PreDeploy = step.hook.map {
            PlanRequest.PreDeployStep(
                Job: PlanRequest.Write(Docker.ServiceSpec($0.job)), Title: $0.title,
                TimeoutMilliseconds: $0.timeout?.wholeMilliseconds)
        }
        DependsOn = step.dependencies.map {
            PlanRequest.Dependency(
                Service: $0.service, Condition: "\($0.condition)", Required: !$0.isOptional, Place: $0.place)
        }
        Procedure = step.procedure.map(ProcedureView.init)
        (PortsFrom, VolumesFrom, AddressPlaces) = (step.portGivers, step.volumeGivers, step.addressPlaces)
        (Details, Notes) = (step.details, step.notes)
        (Monitored, MustListen, WasFailing) = (step.isMonitored, step.mustListen, step.wasFailing)
    }

    fileprivate func outline() throws(Failure) -> PlannedService {
        guard (1...ModelLimits.serviceNameCharacters).contains(Name.utf8.count) else {
            throw Failure(.invalidArgument, "Services.Name: not 1 to \(ModelLimits.serviceNameCharacters) characters")
        }
        var step = PlannedService(Name, try .named(Action, field: "Services.Action"))
        guard (Service != nil) == (step.action.isChange || step.action == .resend),
            PreDeploy == nil || step.action.isChange
        else { throw Failure(.invalidArgument, "Services: Service and PreDeploy of \(Name) do not fit its Action") }
        _ = try texts(DependsOn?.map(\.Service), "Services.DependsOn")
        for view in DependsOn ?? [] {
            var dependency = PlannedService.Dependency(
                view.Service, try .named(view.Condition, field: "Services.DependsOn.Condition"))
            dependency.isOptional = view.Required == false
            dependency.place = (view.Place ?? "").clipped(to: DeploymentLimits.subjectBytes)
            step.dependencies.append(dependency)
        }
        step.procedure = try Procedure?.procedure()
        step.procedure?.service = Name
        step.portGivers = try texts(PortsFrom, "Services.PortsFrom")
        step.volumeGivers = try texts(VolumesFrom, "Services.VolumesFrom")
        step.addressPlaces = try texts(AddressPlaces, "Services.AddressPlaces")
        step.details = (Details ?? "").clipped(to: DeploymentLimits.lineBytes)
        step.notes = try texts(Notes, "Services.Notes")
        (step.isMonitored, step.mustListen, step.wasFailing) = (
            Monitored == true, MustListen == true, WasFailing == true
        )
        return step
    }
}

private func texts(_ list: [String]?, _ field: String) throws(Failure) -> [String] {
    let bytes = (list ?? []).reduce(0) { $0 + $1.utf8.count + DeploymentLimits.lineOverheadBytes }
    guard bytes <= DeploymentLimits.planListBytes else {
        throw Failure(.invalidArgument, "\(field): larger than \(DeploymentLimits.planListBytes) bytes")
    }
    return list ?? []
}

/// The answer to a ``PlanRequest``.
public struct PlanAnswer: Codable, Sendable {
    /// With the first events.
    public var Deployment: DeploymentView
    /// The warnings that a request for each service would have got, by its name.
    public var Services: [String: Docker.Updated]
    /// Why the stack's revision will lack the hooks and conditions of the plan.
    public var ProcedureRefusal: String?

    public init(_ deployment: DeploymentView, warnings: [String: [DaemonWarning]]) {
        Deployment = deployment
        Services = warnings.filter { !$0.value.isEmpty }.mapValues { Docker.Updated().adding($0) }
    }
}

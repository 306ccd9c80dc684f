// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
public import Primitives

/// A service's `x-pre-deploy` and the conditions of its `depends_on`, as a stack's revisions keep them.
public struct ProcedureView: Codable, Hashable, Sendable {
    public struct PreDeployView: Codable, Hashable, Sendable {
        public var Command: [String]?
        public var Entrypoint: [String]?
        public var Image: String?
        public var Env: [String]?
        /// In nanoseconds.
        public var Timeout: Int64?
    }

    public struct DependencyView: Codable, Hashable, Sendable {
        public var Service: String
        /// `started`, `healthy` or `completed`.
        public var Condition: String
        public var Restart: Bool?
        public var Required: Bool?
    }

    public var Service: String
    public var PreDeploy: PreDeployView?
    public var DependsOn: [DependencyView]?
    public var Edition: String?
    public var AppliesUserns: Bool?
    public var AppliesPreStart: Bool?
    /// The names of the variables that the stack's files take.
    public var Variables: [String]?

    public init(_ procedure: ServiceProcedure) {
        Service = procedure.service
        Edition = procedure.edition.isEmpty ? nil : procedure.edition
        AppliesUserns = procedure.appliesUserNamespace ? true : nil
        AppliesPreStart = procedure.appliesStartSteps ? true : nil
        Variables = procedure.variableNames?.split(separator: " ").map { String($0) }
        PreDeploy = procedure.hook.map {
            PreDeployView(
                Command: $0.command, Entrypoint: $0.entrypoint, Image: $0.image, Env: $0.environment,
                Timeout: $0.timeout?.wholeNanoseconds)
        }
        DependsOn = procedure.dependencies.map {
            DependencyView(
                Service: $0.service, Condition: "\($0.condition)", Restart: $0.restarts, Required: !$0.isOptional)
        }
    }

    /// - Throws: ``Failure`` `invalidArgument` for an unknown condition, or an edition that is no year.
    public func procedure() throws(Failure) -> ServiceProcedure {
        var procedure = ServiceProcedure(service: Service)
        if let year = Edition {
            guard let number = UInt16(year) else { throw Failure(.invalidArgument, "Edition: not a year") }
            procedure.edition = String(number)
        }
        procedure.appliesUserNamespace = AppliesUserns == true
        procedure.appliesStartSteps = AppliesPreStart == true
        procedure.variableNames = Variables?.map { $0 + " " }.joined()
        if let view = PreDeploy {
            var hook = ServiceProcedure.Hook()
            (hook.command, hook.entrypoint, hook.image) = (view.Command ?? [], view.Entrypoint ?? [], view.Image ?? "")
            (hook.environment, hook.timeout) = (view.Env ?? [], view.Timeout.map { .nanoseconds(max(0, $0)) })
            procedure.hook = hook
        }
        for view in DependsOn ?? [] {
            guard
                let condition = ServiceProcedure.Dependency.Condition.allCases.first(where: {
                    "\($0)" == view.Condition
                })
            else { throw Failure(.invalidArgument, "DependsOn.Condition: not one of started, healthy, completed") }
            var dependency = ServiceProcedure.Dependency(service: view.Service)
            (dependency.condition, dependency.restarts) = (condition, view.Restart == true)
            dependency.isOptional = view.Required == false
            if !dependency.isPlain { procedure.dependencies.append(dependency) }
        }
        return procedure
    }
}

/// The optional body of `POST /stacks/{name}/revisions`.
public struct RevisionRequest: Codable, Hashable, Sendable {
    /// They replace those of the named services. Other services keep theirs.
    public var Procedures: [ProcedureView]?

    public init(Procedures: [ProcedureView]) { self.Procedures = Procedures }
}

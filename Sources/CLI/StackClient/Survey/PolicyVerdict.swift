import Access
import AccessSchema
import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// The parts of a stack's plan that the managers refuse its deployer.
struct PolicyVerdict: Hashable {
    var stack: String
    var findings: [PolicyFinding]

    /// Each refusal with the command that lifts it, then one command for all.
    var lines: [String] {
        let lifts = findings.map { finding in
            finding.Option.flatMap(Allowance.Kind.init).map { Allowance($0, finding.Value ?? "") }
        }
        var lines: [String] = []
        for (finding, lift) in zip(findings, lifts) {
            lines.append("! \(finding.Subject): \(finding.Reason)")
            guard let lift else { continue }
            let note = lift.wayToRoot == nil ? "" : "   # amounts to root"
            lines.append("    " + Allowance.command([lift], stack: stack) + note)
        }
        let all = lifts.compactMap { $0 }
        guard !all.isEmpty else { return lines }
        let part = all.count == lifts.count ? "this" : "a part of this"
        let command = Allowance.command(all, stack: stack)
        // A host name is public once it is served, even if it comes from an encrypted file.
        HiddenValues.spare(all.filter { $0.kind == .host }.map(\.description))
        if HiddenValues.masked(command) != command {
            lines.append("Replace \(ClearText.mask) with the value in the encrypted file or the stored variable.")
        }
        return lines + ["An administrator can allow \(part): \(command)"]
    }

    var failure: CommandFailure {
        CommandFailure(
            (["nothing was deployed, because deployers of \(stack) may not do this:"] + lines).joined(separator: "\n"))
    }
}

extension PolicyVerdict {
    /// Asks the managers what the stack's policy refuses of the plan. Nil for an administrator, except with `ofAnyUser`.
    init?(on plan: StackPlan, removing removals: [Docker.Service], ofAnyUser: Bool = false, _ engine: EngineClient)
        async throws
    {
        let view: PolicyView = try await engine.get(["stacks", plan.name, "policy"])
        guard view.Applies || ofAnyUser else { return nil }
        var trial = PolicyTrial()
        trial.Networks = plan.networks.compactMap { network in
            if case .created(let spec) = network { Docker.NetworkCreate(stack: spec) } else { nil }
        }
        trial.Secrets = plan.secrets.filter { $0.source != .external }.map(\.name)
        trial.Configs = plan.configs.filter { $0.source != .external }.map(\.name)
        trial.Removed = removals.compactMap(\.Spec.Name)
        let specs = plan.services.flatMap(Self.specsByName)
        self.init(stack: plan.name, findings: try await Self.findings(of: specs, trial, stack: plan.name, engine))
    }

    /// Ignores each `pre_start` that the policy refuses, with a warning: its file passed before 0.9.0.
    mutating func dropRefusedSteps(
        of plan: inout StackPlan, _ objects: StackObjects, _ policy: DeploymentPolicy, _ engine: EngineClient
    ) async throws {
        var bare = plan
        for index in bare.services.indices { bare.services[index].spec.task.container.startSteps = [] }
        guard !findings.isEmpty, bare != plan,
            let rest = try await PolicyVerdict(on: bare, removing: objects.removals(for: plan, policy), engine)
        else { return }
        for (index, service) in bare.services.enumerated() {
            let own = findings.filter { $0.Subject == "service \(service.spec.name)" && !rest.findings.contains($0) }
            if own.isEmpty { continue }
            plan.services[index] = service
            let head = "pre_start of service \(service.spec.name) is ignored, because deployers may not do this:"
            engine.output.warning(([head] + PolicyVerdict(stack: stack, findings: own).lines).joined(separator: "\n"))
        }
        // With --strict, an ignored key is a refusal.
        if !policy.isStrict { self = rest }
    }

    /// Divides a request that is too large. The managers check the stack's limits again with each write.
    private static func findings(
        of specs: [Docker.ServiceSpec], _ trial: PolicyTrial, stack: String, _ engine: EngineClient
    ) async throws -> [PolicyFinding] {
        var request = trial
        request.Services = specs
        guard specs.count > 1, try DockerJSON.encode(request).count > CommandLimits.trialBytes else {
            return try await engine.post(["stacks", stack, "admission"], [], request)
        }
        let half = specs.count / 2
        let first = try await findings(of: Array(specs[..<half]), trial, stack: stack, engine)
        let second = try await findings(of: Array(specs[half...]), trial, stack: stack, engine)
        return first + second.filter { !first.contains($0) }
    }

    /// The service and its x-pre-deploy job, with names in place of the ids of networks, secrets and configs.
    private static func specsByName(_ service: ServicePlan) -> [Docker.ServiceSpec] {
        var spec = service.spec
        // Deferred devices may not be written at all. If they are, the managers judge that write.
        if service.defaults?.stated.task.container.host.deviceRequests.isEmpty == true {
            spec.task.container.host.deviceRequests = []
        }
        spec.task.networks = service.networks.map {
            NetworkAttachmentSpec(network: NetworkID(value: 0), aliases: $0.aliases)
        }
        spec.task.container.secrets = service.secrets.map {
            FileReference(id: SecretID(value: 0), name: $0.name, target: $0.name)
        }
        spec.task.container.configs = service.configs.map {
            FileReference(id: ConfigID(value: 0), name: $0.name, target: $0.name)
        }
        let jobs = service.procedure.hook.map { [$0.job(for: spec, hasTasks: false)] } ?? []
        return ([spec] + jobs).map { spec in
            var docker = Docker.ServiceSpec(spec)
            for (index, use) in service.networks.enumerated() {
                docker.TaskTemplate?.Networks?[index].Target = use.network
            }
            for (index, use) in service.secrets.enumerated() {
                docker.TaskTemplate?.ContainerSpec?.Secrets?[index].SecretID = use.name
            }
            for (index, use) in service.configs.enumerated() {
                docker.TaskTemplate?.ContainerSpec?.Configs?[index].ConfigID = use.name
            }
            return docker
        }
    }
}

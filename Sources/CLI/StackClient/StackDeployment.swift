import ClusterModel
package import Compose
import Deploying
import DockerSchema
import Primitives
package import SwarmClient

/// Applies a plan to the cluster: first networks, secrets and configs, then the services that use them.
package struct StackDeployment {
    private(set) var engine: EngineClient
    package var plan: StackPlan
    let policy: DeploymentPolicy
    /// Whether a failed deployment is rolled back.
    var undoes: Bool
    /// Nil for an administrator.
    private(set) var verdict: PolicyVerdict?
    private(set) var renamings: [VolumeRenaming] = []
    var objects = StackObjects()
    /// The volumes of slots, and the IDs of the services with anonymous volumes. Both are empty for a new stack.
    private(set) var slotVolumes: [Docker.SlotVolume] = []
    private(set) var volumeKeepers: Set<String> = []
    /// The specs of the services deployed so far, by ID.
    var requested: [String: RequestedSpec] = [:]
    /// The names of the services that it has sent a spec for. A request may be carried out although it fails.
    var attempted: Set<String> = []
    /// The objects that this deployment created.
    var made: [StackObjects.Unused] = []
    var memory = Memory.nothing { didSet { notes.remember(memory) } }
    /// Whether ``memory`` is the return point of an earlier attempt, whose changes no record has.
    var isContinuation = false
    package let notes: DeploymentNotes
    package let recorder: DeploymentRecorder
    var scope = DeploymentScope()
    /// The stack's services and tasks before the first change.
    var formerFacts: [ServiceFacts] = []
    /// The stack's services when the deployment began; nil before that.
    private(set) var baseline: [Docker.Service]?
    /// Called with the turn, before the first change.
    var confirm: (@Sendable () async throws -> Void)?
    /// The steps for the services, once they are planned.
    var execution = DeploymentPlan() { didSet { notes.upgrade(upgradedServices) } }
    /// The resolved tags, by image name as written in the files.
    var pinnedImages: [String: PinnedImage] = [:]
    var binds = MissingBindWatch()
    /// Nil until ``placeFolders()`` has run.
    var folderRefusals: [String]?
    /// The paths of the stack's binds before the deployment; nil if the managers do not tell.
    var knownFolders: Set<String>?
    var serviceWarnings = ServiceWarnings()
    /// Set once the plan's relative binds are mounts of images.
    var shipment: Shipment?

    var wait: Waiting { policy.wait }

    package init(_ plan: StackPlan, _ policy: DeploymentPolicy, _ engine: EngineClient) {
        self.policy = policy
        undoes = policy.onFailure.map { $0 == .rollback } ?? plan.rollsBack
        self.engine = engine
        var plan = plan
        plan.runAwaitedServicesOnce()
        plan.labelDependencies()
        plan.labelFolder()
        self.plan = plan
        notes = DeploymentNotes(stack: plan.name, services: plan.services.map(\.spec.name))
        recorder = DeploymentRecorder.current ?? DeploymentRecorder(engine, stack: plan.name, rollsBack: undoes)
        guard case .commit(let revision) = policy.origin else { return }
        scope.isOfCommit = true
        if let revision { (memory, isContinuation) = (.revision(revision), true) }
    }

    mutating func apply() async throws {
        let prunes = policy.prunes
        try await takeFirstTurn()
        try await placeFolders()
        binds = try await missingBindWatch()
        try await fetchAfterConcurrentJobs()
        try await confirm?()
        if let verdict, !verdict.findings.isEmpty { throw verdict.failure }
        if prunes { try checkPruning() }
        let review = try await passedReview(prunes: prunes)
        try await checkRoutes(prunes: prunes)
        try await checkAcceptance(prunes: prunes)
        review.notices.forEach(engine.output.warning)
        renamings = review.renamings
        // Fail before any change if a rollback would be impossible.
        if undoes { try await remember() }
        baseline = objects.services(of: plan.name)
        try await buildImages()
        try await shipFiles()
        try await resolveImages()
        try await addRepositories()
        try await retakeTurn()
        try await noteFormerState()
        let removals = prunes ? surplusServices : []
        recorder.plan(removals.map { DeploymentRecorder.Step(.removal, $0.Spec.Name ?? $0.ID) })
        scope.changed.formUnion(removals.compactMap(\.Spec.Name))
        recorder.enter(.applying)
        let isNew = objects.services(of: plan.name).isEmpty && scope.bystanders.isEmpty
        do {
            try await deployObjects()
            try await recordOrigins(of: plan.secrets, .secrets)
            try await recordOrigins(of: plan.configs, .configs)
            try await addContainerNames()
            try await deployServices(pruning: removals, sharers: review.sharers)
            try await recordFolder()
        } catch var failure as CommandFailure where !made.isEmpty && !undoes && !failure.isLeftToLeader {
            let names = made.map { "\($0.singular) \($0.name)" }.joined(separator: ", ")
            failure.message += "\nAlready created, and kept: \(names). Deploy again to continue"
            failure.message +=
                isNew && !failure.isOvertaken ? ", or run `swarmctl stack rm \(plan.name)` to remove the stack." : "."
            throw failure
        }
        if !undoes { try await finish() }
    }

    mutating func deployObjects() async throws {
        for network in plan.networks { try await deploy(network) }
        for secret in plan.secrets { try await deploy(secret, kind: .secrets) }
        for config in plan.configs { try await deploy(config, kind: .configs) }
    }

    /// The stack's services that the plan does not ask for.
    var surplusServices: [Docker.Service] {
        let wanted = Set(plan.services.map(\.spec.name))
        return objects.services(of: plan.name).filter { !wanted.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
    }

    /// Refuses to prune all services because of an empty file, a misspelt `services` or a forgotten profile.
    func checkPruning() throws {
        let count = surplusServices.count
        guard plan.services.isEmpty, !plan.hasNoServicesOnPurpose, count > 0 else { return }
        throw CommandFailure(
            "nothing was changed: the files contain no service, so --prune would remove all \(count) of stack "
                + "\(plan.name). To remove them, run `swarmctl stack rm \(plan.name)`, or write `services: {}` in a file"
        )
    }

    /// Fetches the cluster's objects, and checks the plan against them before anything is created.
    mutating func look() async throws {
        try await lookAtCluster()
        try await adaptEntrypoints()
    }

    /// Finds the refusals that no image decides, for a caller that builds before it runs the deployment.
    package func checkBeforeBuilds() async throws {
        guard plan.services.contains(where: { $0.build != nil }) else { return }
        var trial = self
        // The deployment prints the warnings.
        trial.engine.output = CommandOutput { _ in }
        try await trial.lookAtCluster()
        if let verdict = trial.verdict, !verdict.findings.isEmpty { throw verdict.failure }
        try await trial.checkRoutes(prunes: policy.prunes)
    }

    private mutating func lookAtCluster() async throws {
        try await packFiles()
        let engine = engine
        async let services = engine.get(["services"], as: [Docker.Service].self)
        try await objects.look(engine)
        objects.services = try await services
        try checkFolder()
        objects.services.removeAll { [scope] in scope.bystanders.contains($0.Spec.Name ?? "") }
        objects.doorPorts = try await doorPorts()
        // These share a round trip with the policy. The keepers serve only a warning, so their request may fail.
        let isNew = objects.services(of: plan.name).isEmpty
        async let mounts = isNew ? [] : engine.slotVolumes()
        async let keepers = isNew ? [] : engine.servicesWithVolumes()
        try await deferUserNamespaces()
        try await admitContainerNames()
        verdict = try await policyVerdict()
        slotVolumes = try await mounts
        volumeKeepers = (try? await keepers) ?? []
        objects.idleProfiles = try await idleProfiles()
        do { try objects.checkExternal(plan) } catch var failure as CommandFailure {
            // A deployer does not see the objects of other stacks until it is allowed to use them.
            failure.message = ([failure.message] + (verdict?.lines ?? [])).joined(separator: "\n")
            throw failure
        }
        try checkLogDrivers()
        try await checkVolumes()
    }

    /// When to resolve a service's image. `pull_policy: always` raises `changed` to `always` for that service.
    func resolution(for service: ServicePlan) -> ImageResolution {
        policy.resolution == .changed && service.looksUpImage ? .always : policy.resolution
    }

    func say(_ text: String) {
        recorder.log(text)
        if !wait.quiet { engine.output.line(text) }
    }

    mutating func noteCreated(_ object: StackObjects.Unused) {
        made.append(object)
        notes.finish("\(object.singular) \(object.name)")
        say("Creating \(object.singular) \(object.name)")
    }

    // MARK: Networks

    private mutating func deploy(_ network: NetworkPlan) async throws {
        guard case .created(let spec) = network else { return }
        if objects.networks.contains(where: { $0.Name == spec.name }) { return keep(spec) }
        notes.begin("network \(spec.name)")
        recorder.mark(.network, spec.name, .running)
        let created: Docker.NetworkCreated
        do {
            created = try await engine.post(["networks", "create"], [], Docker.NetworkCreate(stack: spec))
        } catch var failure as CommandFailure where failure.httpStatus != nil {
            if try await isCreatedConcurrently("network", spec.name, failure) {
                recorder.mark(.network, spec.name, .unchanged)
                return keep(spec)
            }
            if !failure.message.contains(spec.name) { failure.message = "network \(spec.name): \(failure.message)" }
            throw failure
        }
        if !created.Warning.isEmpty { engine.output.warning(created.Warning) }
        recorder.mark(.network, spec.name, .done)
        noteCreated(StackObjects.Unused(kind: "networks", id: created.Id, name: spec.name))
        objects.networks.append(try await engine.get(["networks", created.Id]))
    }

    /// Warns if an existing network differs, because it is never changed.
    private func keep(_ spec: NetworkSpec) {
        guard let existing = objects.networks.first(where: { $0.Name == spec.name }),
            let difference = StackObjects.difference(existing, spec)
        else { return }
        engine.output.warning(
            "network \(spec.name) exists with another \(difference) and is not changed; to replace it, "
                + "give it another name in the file")
    }

    // MARK: Secrets and configs

    private mutating func deploy(_ payload: PayloadPlan, kind: StackObjects.PayloadKind) async throws {
        guard case .created(let labels, _, let isVersioned) = payload.source,
            let spec = Docker.PayloadSpec(stack: payload)
        else { return }
        guard let existing = objects[kind].first(where: { $0.Spec.Name == payload.name }) else {
            notes.begin("\(kind.singular) \(payload.name)")
            let step: DeploymentRecorder.Step.Kind = kind == .secrets ? .secret : .config
            recorder.mark(step, payload.name, .running)
            let created: Docker.Created
            do {
                created = try await engine.post([kind.rawValue, "create"], [], spec)
            } catch let failure as CommandFailure {
                guard try await isCreatedConcurrently(kind.singular, payload.name, failure) else { throw failure }
                recorder.mark(step, payload.name, .unchanged)
                return try await deploy(payload, kind: kind)
            }
            recorder.mark(step, payload.name, .done)
            noteCreated(StackObjects.Unused(kind: kind.rawValue, id: created.ID, name: payload.name))
            objects[kind].append(try await engine.get([kind.rawValue, created.ID]))
            return
        }
        if existing.hasLabels(labels) { return }
        do {
            try await engine.send(
                "POST", [kind.rawValue, existing.ID, "update"], [("version", String(existing.Version.Index))], spec)
        } catch let failure as CommandFailure where failure.status == .refused && !isVersioned {
            throw CommandFailure(
                "\(payload.place): \(kind.singular) \(payload.name): \(failure.message); remove name: from the file, so that each "
                    + "content gets its own name")
        }
        if let index = objects[kind].firstIndex(where: { $0.ID == existing.ID }) {
            objects[kind][index].Spec.Labels = labels
        }
        say("Updating \(kind.singular) \(payload.name)")
    }
}

extension Docker.PayloadSpec {
    /// nil for an external secret or config.
    init?(stack payload: PayloadPlan) {
        guard case .created(let labels, let data, _) = payload.source else { return nil }
        self.init(
            Name: payload.name, Labels: labels, Data: DockerJSON.base64(data), isTemplate: payload.isTemplate)
    }
}

extension Docker.NetworkCreate {
    init(stack spec: NetworkSpec) {
        self.init(Name: spec.name)
        Driver = "overlay"
        Labels = spec.labels
        Internal = spec.isInternal
        Attachable = spec.isAttachable
        Options = spec.driverOptions.filter { $0.key != NetworkSpec.ipv6Option }
        EnableIPv6 = spec.hasIPv6 ? true : nil
        var configs: [Docker.IPAMConfig] = []
        if let subnet = spec.subnet {
            configs.append(
                Docker.IPAMConfig(
                    Subnet: subnet.description, IPRange: spec.range?.description, Gateway: spec.gateway?.description,
                    AuxiliaryAddresses: spec.reserved.isEmpty ? nil : spec.reserved.mapValues(\.description)))
        }
        if let subnet = spec.ipv6Subnet { configs.append(Docker.IPAMConfig(Subnet: subnet.description)) }
        if !configs.isEmpty { IPAM = Docker.IPAM(Driver: "default", Config: configs) }
    }
}

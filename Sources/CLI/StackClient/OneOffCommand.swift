import ClusterModel
package import Compose
import Deploying
package import DockerSchema
package import SwarmClient

/// `stack run`: deploys only what a command of one service needs. That service and all running ones stay as they are.
package struct OneOffCommand {
    /// The work that the deployment of the dependencies takes over.
    struct Preparation {
        /// Its plan has only the dependencies, whose images are built and whose files are shipped.
        let files: StagedFiles
        let images: [String: PinnedImage]
        let created: [StackObjects.Unused]
        /// See ``DeploymentScope/bystanders``.
        let bystanders: Set<String>
    }

    private let deployment: StackDeployment

    private var stack: String { deployment.plan.name }
    private var policy: DeploymentPolicy { deployment.policy }
    private var engine: EngineClient { deployment.engine }

    package init(_ files: StackPlan, _ policy: DeploymentPolicy, _ engine: EngineClient) {
        var plan = files
        // It deploys only a part of the files.
        plan.kept = nil
        deployment = StackDeployment(plan, policy, engine)
    }

    /// - Parameter request: gets the service's spec. Without `Cmd` and `Init`, it gets the service's too.
    /// - Returns: the command's job.
    package func create(_ request: Docker.ServiceRunRequest, of key: String, startsDependencies: Bool) async throws
        -> Docker.Created
    {
        try await warnOfOtherName(deployment.plan)
        // A folder's place depends on all services that bind it.
        var folders = try await PlacedFolders(deployment.plan, policy, engine)
        if let refusal = (folders.emptiedBinds + folders.losses).first(where: { !policy.accepts($0) })?.summary {
            throw CommandFailure(
                "the command did not start, because `swarmctl stack deploy` must come first: \(refusal)")
        }
        let all = folders.plan
        let needed =
            startsDependencies ? all.keys(from: [key]) { $0.dependencies.map(\.service) + $0.linkedServices } : []
        let snapshot = try await StackSnapshot(at: stack, engine)
        if snapshot.services.contains(where: \.isStopped) {
            throw CommandFailure(Docker.Service.note(onStopped: stack))
        }
        let due = needed.filter {
            $0 != key && snapshot.facts(ofService: "\(stack)_\($0)", [:])?.servesCommands != true
        }
        folders.plan.keep(all.keys(from: due.union([key])) { Array(($0.build?.serviceContexts ?? [:]).values) })
        let files = try await StagedFiles(packing: folders, engine)
        let survey = try await StackSurvey(files.plan, policy, engine)
        try Preflight(survey, engine).checkPolicy()
        if let loss = try await ExternalVolumes(missingIn: survey, engine).losses.first {
            throw CommandFailure(
                "the command did not start: \(loss.summary).\n\(loss.remedy), or create it with `swarmctl volume create`."
            )
        }
        let images = try await deployment.provideImages(survey, files)
        let plan = images.plan
        var (objects, created) = (survey.objects, [StackObjects.Unused]())
        try await ObjectWriter(plan: plan, engine: engine, reporter: deployment.reporter).write(&objects, &created)
        guard let service = plan.services.first(where: { $0.key == key }) else {
            throw CommandFailure("the files have no service \(key)")
        }
        if !due.isEmpty {
            let preparation = Preparation(
                files: StagedFiles(plan: try await part(due, of: plan), knownFolders: files.knownFolders),
                images: images.pins, created: created,
                bystanders: Set(all.services.filter { !due.contains($0.key) }.map(\.spec.name)))
            if let failure = await StackDeployment(partOf: deployment, after: preparation).run().failure {
                throw failure
            }
        }
        if startsDependencies { try await awaitDependencies(of: service, in: plan) }
        let spec = try objects.step(for: service, policy).spec
        var request = request
        request.Spec = Docker.ServiceSpec(spec)
        request.Cmd = request.Cmd ?? spec.task.container.arguments
        request.Init = request.Init ?? spec.task.container.initProcess
        let query = policy.leavesImageToManagers(service) ? [("resolveImage", "true")] : []
        let headers = try policy.registry.headers(for: spec.task.container.image)
        return try await engine.post(["services", "run"], query, request, headers: headers)
    }

    /// After `stack deploy NAME`, a command without that name would work on new, empty volumes.
    private func warnOfOtherName(_ plan: StackPlan) async throws {
        guard plan.noteOnName != nil else { return }
        let specs = try await engine.get(["services"], as: [Docker.Service].self).map(\.Spec)
        let stacks = Dictionary(grouping: specs) { $0.Labels?[ClusterTask.stackLabel] ?? "" }
        guard stacks[plan.name] == nil else { return }
        for (stack, deployed) in stacks.sorted(by: { $0.key < $1.key }) {
            let names: [String?] = plan.services.map { "\(stack)_\($0.key)" }
            guard deployed.allSatisfy({ names.contains($0.Name) }) else { continue }
            engine.output.warning(
                "stack \(plan.name) is not deployed, and has volumes of its own: if you mean \(stack), add --stack \(stack)"
            )
        }
    }

    /// The plan of these services, once their other dependencies are met.
    private func part(_ keys: Set<String>, of plan: StackPlan) async throws -> StackPlan {
        var part = plan
        part.keep(keys)
        for (index, service) in part.services.enumerated() {
            try await awaitDependencies(of: service, in: plan, except: keys)
            part.services[index].dependencies.removeAll { !keys.contains($0.service) }
            part.services[index].build = nil
        }
        return part
    }

    private func awaitDependencies(of service: ServicePlan, in plan: StackPlan, except skipped: Set<String> = [])
        async throws
    {
        var printer = ProgressPrinter(isQuiet: policy.wait.quiet, to: engine.output)
        defer { printer.end() }
        let start = ContinuousClock.now
        let links = service.linkedServices.filter { $0 != service.key && plan.service(named: "\(stack)_\($0)") != nil }
        let all: [(key: String, condition: ServiceProcedure.Dependency.Condition, isRequired: Bool)] =
            zip(service.dependencies, service.conditions).map { ($0.service, $1, $0.isRequired) }
            + links.map { ($0, .started, false) }
        var pending = all.filter { !skipped.contains($0.key) }[...]
        while let dependency = pending.first {
            let (name, waited) = ("\(stack)_\(dependency.key)", ContinuousClock.now - start)
            let snapshot = try await StackSnapshot(at: stack, engine)
            let facts = snapshot.facts(ofService: name, snapshot.requested)
            let isOwner = service.spec.task.networkOwner == name
            let state = facts.map {
                CommandDependency(dependency.condition, of: $0, isOwner: isOwner, waited: waited, date: LocalTime.now)
            }
            let isLate = policy.wait.limit.map { waited >= $0 } ?? false
            var fault: String?
            switch state ?? .failed("\(name) is not deployed") {
            case .waiting(let text) where !isLate, .silent(let text) where !isLate:
                printer.show("Waiting for \(text)", problems: [])
                try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
                continue
            case .met, .silent: break
            case .waiting(let text): fault = "--timeout has ended the wait for \(text)"
            case .failed(let text): fault = text
            }
            pending.removeFirst()
            guard let fault else { continue }
            guard !dependency.isRequired else {
                throw await MistakeNotices().explained(
                    CommandFailure(
                        "the command did not start: \(fault)\nTo run it regardless, add --no-deps. To change a dependency "
                            + "that runs, use `swarmctl stack deploy`."),
                    by: snapshot.culprits(among: facts.map { [$0.id] } ?? [], snapshot.requested), engine)
            }
            engine.output.warning(fault)
        }
    }
}

extension StackPlan {
    /// The keys of the services that these lead to, directly or not, including their own.
    fileprivate func keys(from start: Set<String>, along next: (ServicePlan) -> [String]) -> Set<String> {
        let found = start.union(services.filter { start.contains($0.key) }.flatMap(next))
        return found == start ? found.intersection(services.map(\.key)) : keys(from: found, along: next)
    }

    /// Drops the other services, and the objects that only they use.
    fileprivate mutating func keep(_ keys: Set<String>) {
        let kept = services.filter { keys.contains($0.key) }
        let secretNames = kept.flatMap { $0.secrets.map(\.name) + $0.spec.httpRoutes.flatMap(\.secrets) }
        let (networkNames, configNames) = (kept.flatMap(\.networks).map(\.network), kept.flatMap(\.configs).map(\.name))
        services = kept
        networks.removeAll { !networkNames.contains($0.name) }
        secrets.removeAll { !secretNames.contains($0.name) }
        configs.removeAll { !configNames.contains($0.name) }
    }
}

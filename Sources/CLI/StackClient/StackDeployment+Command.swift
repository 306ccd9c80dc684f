import ClusterModel
import Compose
import Deploying
package import DockerSchema
import Primitives
import SwarmClient

/// `stack run`: deploys only what a command of one service needs. That service and all running ones stay as they are.
extension StackDeployment {
    /// - Parameter request: gets the service's spec. Without `Cmd` and `Init`, it gets the service's too.
    /// - Returns: the command's job.
    package mutating func createCommand(_ request: Docker.ServiceRunRequest, of key: String, startsDependencies: Bool)
        async throws -> Docker.Created
    {
        try await warnOfOtherName()
        // A folder's place depends on all services that bind it.
        try await placeFolders()
        if let refusal = folderRefusals?.first {
            throw CommandFailure(
                "the command did not start, because `swarmctl stack deploy` must come first: \(refusal)")
        }
        let all = plan.services
        let needed =
            startsDependencies ? plan.keys(from: [key]) { $0.dependencies.map(\.service) + $0.linkedServices } : []
        let snapshot = try await StackSnapshot(at: plan.name, engine)
        let due = needed.filter {
            $0 != key && snapshot.facts(ofService: "\(plan.name)_\($0)", [:])?.servesCommands != true
        }
        plan.keep(plan.keys(from: due.union([key])) { Array(($0.build?.serviceContexts ?? [:]).values) })
        try await look()
        if let verdict, !verdict.findings.isEmpty { throw verdict.failure }
        try await buildImages()
        try await shipFiles()
        try await resolveImages()
        try await deployObjects()
        guard let service = plan.services.first(where: { $0.key == key }) else {
            throw CommandFailure("the files have no service \(key)")
        }
        if !due.isEmpty { try await start(due, leaving: all.filter { !due.contains($0.key) }) }
        if startsDependencies { try await awaitDependencies(of: service) }
        let spec = try objects.step(for: service, resolution: resolution(for: service), restarts: false).spec
        var request = request
        request.Spec = Docker.ServiceSpec(spec)
        request.Cmd = request.Cmd ?? spec.task.container.arguments
        request.Init = request.Init ?? spec.task.container.initProcess
        let query = leavesImageToManagers(spec.name) ? [("resolveImage", "true")] : []
        let headers = try policy.registry.headers(for: spec.task.container.image)
        return try await engine.newer { try await engine.post(["services", "run"], query, request, headers: headers) }
    }

    /// After `stack deploy NAME`, a command without that name would work on new, empty volumes.
    private func warnOfOtherName() async throws {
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

    /// Deploys dependencies whose images and files are ready.
    private func start(_ keys: Set<String>, leaving others: [ServicePlan]) async throws {
        var deployment = self
        deployment.plan.keep(keys)
        deployment.scope.bystanders = Set(others.map(\.spec.name))
        deployment.shipment?.images = [:]
        for (index, service) in deployment.plan.services.enumerated() {
            try await awaitDependencies(of: service, except: keys)
            deployment.plan.services[index].dependencies.removeAll { !keys.contains($0.service) }
            deployment.plan.services[index].build = nil
        }
        if let failure = await deployment.run().failure { throw failure }
    }

    private func awaitDependencies(of service: ServicePlan, except skipped: Set<String> = []) async throws {
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        let start = ContinuousClock.now
        let links = service.linkedServices.filter { $0 != service.key && servicePlan("\(plan.name)_\($0)") != nil }
        let all: [(key: String, condition: ServiceProcedure.Dependency.Condition, isRequired: Bool)] =
            zip(service.dependencies, service.conditions).map { ($0.service, $1, $0.isRequired) }
            + links.map { ($0, .started, false) }
        var pending = all.filter { !skipped.contains($0.key) }[...]
        while let dependency = pending.first {
            let (name, waited) = ("\(plan.name)_\(dependency.key)", ContinuousClock.now - start)
            let snapshot = try await StackSnapshot(at: plan.name, engine)
            let facts = snapshot.facts(ofService: name, snapshot.requested)
            let isOwner = service.spec.task.networkOwner == name
            let state = facts.map {
                CommandDependency(dependency.condition, of: $0, isOwner: isOwner, waited: waited, date: LocalTime.now)
            }
            let isLate = wait.limit.map { waited >= $0 } ?? false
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
                throw await engine.explained(
                    CommandFailure(
                        "the command did not start: \(fault)\nTo run it regardless, add --no-deps. To change a dependency "
                            + "that runs, use `swarmctl stack deploy`."),
                    by: snapshot.culprits(among: facts.map { [$0.id] } ?? [], snapshot.requested))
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

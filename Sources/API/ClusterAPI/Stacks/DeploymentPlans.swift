import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import NIOCore
import Orchestration
import Primitives
import SourceSchema

/// Takes the plans of deployments, which the leader then executes.
extension ClusterAPI {
    /// Refuses a plan whose steps would fail on the present state, and otherwise answers with the first events.
    func submitPlan(of id: String, stack: String, _ exchange: Exchange) async throws -> Response {
        let bytes = try await exchange.wholeBody(limit: DeploymentLimits.planRequestBytes)
        let request = try DockerJSON.decode(PlanRequest.self, from: Array(bytes.readableBytesView))
        let notes = try request.Report?.deployment(ofStack: stack, by: caller.author)
        let tables = try await managerTables()
        let deployment = try tables.deployment(id, ofStack: stack)
        try deployment.checkOwner(stack: stack, author: caller.author)
        var draft = PlanDraft(plan: try request.outline(), stack: stack, tables: tables, api: self, exchange: exchange)
        if !deployment.hasPlan {
            try await draft.prepare(request.Services)
            let lasting = draft.lastingWarnings
            let specs = draft.tables.services(ofStack: stack).map(\.spec) + draft.plan.services.compactMap(\.hook?.job)
            let files = try await keep(request.Files, deploying: specs, for: deployment)
            try await store(draft.plan, for: deployment, startsStack: !exchange.query.flag("keep-stopped")) {
                deployment in
                // A local account and a user may have the same name. The plan was checked for the caller.
                (deployment.user, deployment.isOfAdministrator) = (caller.user, caller.isAdministrator)
                deployment.files = files
                if let notes { (deployment.steps, deployment.log) = (notes.steps, notes.log) }
                deployment.warn((notes?.warnings ?? []) + lasting)
            }
        }
        var answer = PlanAnswer(try await progress(of: deployment, after: 0), warnings: draft.warnings)
        answer.ProcedureRefusal = draft.procedureRefusal
        return try Reply.json(answer)
    }

    /// Starts a new deployment with the plan of a failed one. It has no client: the leader also watches and undoes it.
    func retryDeployment(_ id: String, ofStack stack: String) async throws -> Response {
        var own = StoredDeployment(id: DeploymentID(value: cluster.freshID()), stack: stack, author: caller.author)
        (own.user, own.isOfAdministrator) = (caller.user, caller.isAdministrator)
        var plan = DeploymentPlan()
        try await write { tables in
            let queue = DeploymentQueue(ofStack: stack, in: tables)
            let former = try tables.deployment(id, ofStack: stack)
            let retry = try queue.retry(of: former, by: own)
            plan = retry.plan
            // The former one's version is checked, so of two concurrent retries only one starts.
            return try queue.accept(retry.report, now: cluster.now())
                + [.update(.deployment(former), bySpec: false)]
        }
        try await store(plan, for: own, startsStack: true) { $0.client = .detached }
        return try Reply.json(try await progress(of: own, after: 0), status: .created)
    }

    private func store(
        _ plan: DeploymentPlan, for own: StoredDeployment, startsStack: Bool, amend: (inout StoredDeployment) -> Void
    ) async throws {
        var plan = plan
        plan.origin = caller.origin
        plan.manager = await cluster.hostname(in: try await managerTables())
        var isStored = false
        while !isStored {
            // A name is taken if another deployment has got the turn meanwhile.
            try await write(picksName: true) { tables in
                let changes = try DeploymentQueue(ofStack: own.stack, in: tables).submission(
                    of: plan, for: try tables.deployment(own.id.description, ofStack: own.stack), now: cluster.now(),
                    startsStack: startsStack, id: freshRevisionID, amend: amend)
                isStored = changes.isEmpty
                return changes
            }
        }
    }

    /// The deployment with its events after the first `count`, once the leader waits or is done, or after a short time.
    func progress(of own: StoredDeployment, after count: Int) async throws -> DeploymentView {
        let deadline = ContinuousClock.now + Self.eventTimeout
        while ContinuousClock.now < deadline {
            if let known = await cluster.appliedTables()?.deployments[own.id], known.hasPlan,
                !known.isExecuting || known.events.count > count && known.events.last?.kind.beginsWait == true
            {
                break
            }
            try await Clock.sleep(for: Self.eventInterval)
        }
        let tables = try await managerTables()
        return brief(try tables.deployment(own.id.description, ofStack: own.stack), in: tables, eventsAfter: count)
    }

    private static let eventTimeout = Duration.milliseconds(200)
    private static let eventInterval = Duration.milliseconds(5)
}

/// Prepares the steps of a plan as their own requests would be, each on a copy of the state after the steps before it.
private struct PlanDraft {
    var plan: DeploymentPlan
    let stack: String
    var tables: ClusterTables
    let api: ClusterAPI
    let exchange: Exchange
    /// By service.
    var warnings: [String: [DaemonWarning]] = [:]
    var procedureRefusal: String?

    /// The warnings for the record, in case the client vanishes. Only the client could mask decrypted values.
    var lastingWarnings: [String] {
        plan.services.filter { $0.spec?.labels[DecryptedSettings.label] == nil }
            .flatMap { warnings[$0.name] ?? [] }.filter { $0.cause != .listenerOptional }.map(\.text)
    }

    mutating func prepare(_ requests: [PlanRequest.Step]) async throws {
        for (index, step) in plan.services.enumerated() {
            guard let present = tables.service(named: step.name) else { continue }
            try api.require(.whole, of: present.spec.stack, "a plan with the service \(step.name)")
            if step.action != .create { plan.services[index].former = .init(step.name, to: present.spec) }
        }
        for index in plan.order {
            let name = plan.services[index].name
            do { try await prepare(index, requests[index]) } catch let failure as Failure {
                throw failure.message.contains(name) ? failure : failure.prefixed("service \(name)")
            }
        }
        dropRefusedProcedures()
    }

    private mutating func prepare(_ index: Int, _ request: PlanRequest.Step) async throws {
        let step = plan.services[index]
        if step.action == .remove, let present = tables.service(named: step.name), present.spec.stack == stack {
            try apply([.delete(.service(present.id), version: nil)])
        }
        guard var own = request.Service else { return }
        guard own.Spec.Name == step.name, own.Spec.Labels?[ClusterTask.stackLabel] == stack else {
            throw Failure(.invalidArgument, "Services.Service.Spec: not of service \(step.name) in stack \(stack)")
        }
        if let hook = request.PreDeploy {
            let job = try await job(of: hook, for: step.name)
            plan.services[index].hook = job
            if hook.SharesImage == true {
                let task = Docker.ServiceSpec(job.job).TaskTemplate
                own.Spec.TaskTemplate?.ContainerSpec?.Image = task?.ContainerSpec?.Image
                if let platforms = task?.Placement?.Platforms {
                    var placement = own.Spec.TaskTemplate?.Placement ?? task?.Placement
                    placement?.Platforms = platforms
                    own.Spec.TaskTemplate?.Placement = placement
                }
            }
        }
        do { try await prepareWrite(index, own) } catch let failure as Failure where !step.addressPlaces.isEmpty {
            // The leader tries the addresses again, and says why it goes without them.
            let addresses = own.Spec.TaskTemplate?.Networks?.map { $0.IPv4Address.flatMap { IPv4Address($0) } } ?? []
            for place in addresses.indices { own.Spec.TaskTemplate?.Networks?[place].IPv4Address = nil }
            do { try await prepareWrite(index, own) } catch is Failure { throw failure }
            for (place, address) in zip(plan.services[index].spec?.task.networks.indices ?? 0..<0, addresses) {
                plan.services[index].spec?.task.networks[place].address = address
            }
        }
    }

    private mutating func prepareWrite(_ index: Int, _ request: PlanRequest.Write) async throws {
        let (step, now) = (plan.services[index], api.cluster.now())
        var query = step.portGivers.filter { tables.service(named: $0) != nil }.map { ("portsFrom", $0) }
        query += step.volumeGivers.map { ("volumesFrom", $0) } + [("writersReviewed", "true")]
        if step.hook != nil { query.append(("hasHook", "true")) }
        let (body, exchange) = try self.exchange.standIn(for: request, query: query)
        let write: ServiceWrite
        var (texts, effects) = ([String](), [DaemonWarning]())
        if let present = tables.service(named: step.name) {
            (write, texts) = try await api.prepareUpdate(of: present, body, exchange, in: tables)
            let update = try write.update(of: present, in: tables, now: now, revision: api.freshRevisionID)
            effects = api.updateWarnings(from: present, to: update.service, in: tables, now: now)
            try apply(update.changes)
        } else {
            guard step.action == .create else { throw Failure(.notFound, "service \(step.name) not found") }
            let id = ServiceID(value: api.cluster.freshID())
            (write, texts) = try await api.prepareCreation(of: id, body, exchange, in: tables)
            try apply(try write.creation(id, in: tables, now: now, revision: api.freshRevisionID))
        }
        plan.services[index].spec = write.spec
        (plan.services[index].bindings, plan.services[index].keepsReplicas) = (write.bindings, write.keepsReplicas)
        warnings[step.name] = texts.map { DaemonWarning(.other, $0) } + effects
    }

    private func job(of hook: PlanRequest.PreDeployStep, for service: String) async throws -> PlannedService.Hook {
        let labels = hook.Job.Spec.Labels ?? [:]
        guard hook.Job.Spec.Name == ServiceSpec.nameOfHook(for: service), labels[ServiceSpec.hookLabel] == service,
            labels[ClusterTask.stackLabel] == stack, hook.Job.Spec.Mode?.ReplicatedJob != nil
        else { throw Failure(.invalidArgument, "Services.PreDeploy.Job: not the job of service \(service)") }
        let (body, exchange) = try self.exchange.standIn(for: hook.Job, query: [])
        let id = ServiceID(value: api.cluster.freshID())
        let write = try await api.prepareCreation(of: id, body, exchange, in: tables).write
        _ = try api.admitted([.create(.service(write.service(id, in: tables, now: api.cluster.now())))], in: tables)
        var planned = PlannedService.Hook(job: write.spec)
        planned.title = (hook.Title ?? "").clipped(to: DeploymentLimits.lineBytes)
        planned.timeout = hook.TimeoutMilliseconds.map(Duration.init(reportedMilliseconds:))
        return planned
    }

    private mutating func apply(_ changes: [Change]) throws(Failure) {
        let now = api.cluster.now()
        let signed = tables.signed(try api.admitted(changes, in: tables), by: api.caller, now: now)
        if case .failure(let refusal) = tables.apply(Transaction(signed, time: now), at: tables.index + 1) {
            throw Failure(refusal)
        }
    }

    /// The deployment goes on without hooks and conditions that its revision could not keep.
    private mutating func dropRefusedProcedures() {
        let procedures = plan.services.compactMap(\.procedure)
        guard procedures.contains(where: { !$0.isEmpty }) else { return }
        var history = RevisionHistory(ofStack: stack, in: tables, now: api.cluster.now())
        do { try api.keep(procedures, in: &history, ofStack: stack, in: tables) } catch {
            procedureRefusal = error.message
            for index in plan.services.indices { plan.services[index].procedure = nil }
        }
    }
}

extension Exchange {
    /// The request that a step of a plan stands for.
    fileprivate func standIn(for write: PlanRequest.Write, query: [(String, String)]) throws
        -> (ClusterAPI.ServiceBody, Exchange)
    {
        var (own, head, query) = (self, request.head, query)
        if write.ResolveImage == true { query.append(("resolveImage", "true")) }
        if let names = write.FormerVolumes { query.append(("former-volumes", names.joined(separator: ","))) }
        if let name = HTTPField.Name("X-Registry-Auth") { head.headerFields[name] = write.RegistryAuth }
        own.request = Request(head: head, body: request.body)
        own.target.query = Query(query)
        return (try ClusterAPI.ServiceBody(decoding: try DockerJSON.encode(write.Spec)), own)
    }
}

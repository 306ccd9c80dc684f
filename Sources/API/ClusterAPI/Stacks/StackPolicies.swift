import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// Routes for what a stack's deployers may write. An extension of Docker's API.
package enum StackPolicyRoute: SubjectRoute {
    case read(String), change(String), clear(String), trial(String), entry(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.get, 3, "policy"): self = .read(path[1])
        case (.post, 3, "policy"): self = .change(path[1])
        case (.delete, 3, "policy"): self = .clear(path[1])
        case (.post, 3, "admission"): self = .trial(path[1])
        case (.get, 3, "entry"): self = .entry(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .read(let name): try Reply.json(api.policyView(of: name, in: try await api.managerTables()))
        case .change(let name): try await api.changePolicy(of: name, try await exchange.body(PolicyChange.self).value)
        case .clear(let name): try await api.clearPolicy(of: name)
        case .trial(let name): try await api.tryPolicy(of: name, try await exchange.body(PolicyTrial.self).value)
        case .entry(let name): try Reply.json(try api.entry(of: name, in: try await api.managerTables()))
        }
    }
}

extension ClusterAPI {
    fileprivate func policyView(of stack: String, in tables: ClusterTables) -> PolicyView {
        let policy = tables.policy(ofStack: stack)
        var allowed = policy.allowances.byKind
        for kind in VersionedName.Kind.allCases where !caller.rights.mayDeploy(stack) {
            allowed[kind.rawValue] = allowed[kind.rawValue]?.map { tables.outline(ofPayload: $0, kind: kind) }
        }
        return PolicyView(
            Stack: stack, Applies: !caller.isAdministrator, Allowed: allowed,
            Replicas: policy.effectiveReplicaLimit)
    }

    fileprivate func changePolicy(of stack: String, _ request: PolicyChange) async throws -> Response {
        guard !stack.contains("*") else {
            throw Failure(.invalidArgument, "a policy belongs to one stack: name it without *, not \(stack)")
        }
        try ObjectName.check(stack, kind: "stack")
        let asked = try [Allowance](byKind: request.Add ?? [:])
        let removed = try [Allowance](byKind: request.Remove ?? [:])
        var added: [Allowance] = []
        try await write { tables in
            var needed: [Allowance] = []
            if request.AsItRuns == true {
                guard !tables.services(ofStack: stack).isEmpty else {
                    throw Failure(.notFound, "stack \(stack) has no services: deploy it first, or name the exceptions")
                }
                needed = Confinement(of: stack, in: tables).allowancesAsItRuns
            }
            let stored = tables.stack(named: stack)
            let former = stored?.policy ?? StackPolicy()
            let policy = try former.changed(adding: needed + asked, removing: removed)
            added = policy.allowances.filter { !former.allowances.contains($0) }
            if policy == stored?.policy { return [] }
            var record = stored ?? StackRecord(id: StackID(value: cluster.freshID()), name: stack)
            record.policy = policy
            return [stored == nil ? .create(.stack(record)) : .update(.stack(record), bySpec: true)]
        }
        return try await policyAnswer(of: stack, added: added)
    }

    fileprivate func clearPolicy(of stack: String) async throws -> Response {
        try await changeRecord(ofStack: stack) { record, _ in
            guard record.policy != nil else {
                throw Failure(.notFound, "stack \(stack) has no exceptions or limits to take back")
            }
            record.policy = nil
        }
        return try await policyAnswer(of: stack, added: [])
    }

    private func policyAnswer(of stack: String, added: [Allowance]) async throws -> Response {
        let tables = try await managerTables()
        let confinement = Confinement(of: stack, in: tables)
        var view = policyView(of: stack, in: tables)
        view.Added = added.byKind
        view.Refusals = confinement.refusalsAsItRuns.map(PolicyFinding.init)
        view.LosesSocket = confinement.servicesLosingSocket
        return try Reply.json(view)
    }

    /// Judges the stack on a copy of the state in which it has the exceptions that it needs.
    fileprivate func entry(of stack: String, in present: ClusterTables) throws -> StackEntry {
        let lacks: [Allowance] = Confinement(of: stack, in: present).allowancesAsItRuns
        let stored: StackRecord? = present.stack(named: stack)
        var record: StackRecord = stored ?? StackRecord(id: StackID(value: cluster.freshID()), name: stack)
        let policy: StackPolicy = try (stored?.policy ?? StackPolicy()).changed(adding: lacks, removing: [])
        record.policy = policy
        let change: Change = stored == nil ? .create(.stack(record)) : .update(.stack(record), bySpec: true)
        var tables: ClusterTables = present
        _ = tables.apply(Transaction([change], time: cluster.now()), at: tables.index + 1)
        let confinement: Confinement = Confinement(of: stack, in: tables)
        let closed: [Service] = tables.services(ofStack: stack).filter { service in
            let tasks: [ClusterTask] = tables.tasks(of: service.id, desiring: .running)
            return !service.spec.mode.isJob
                && tasks.contains { !$0.status.state.isTerminal && !Confinement.mayEnter($0, in: tables) }
        }
        var entry: StackEntry = StackEntry()
        entry.Lacks = lacks.byKind
        entry.Refusals = confinement.refusalsAsItRuns.map(PolicyFinding.init)
        entry.Closed = closed.map(\.spec.name).sorted()
        entry.LosesSocket = confinement.servicesLosingSocket
        return entry
    }

    /// Answers with all that a deployer's requests for these objects would be refused for.
    fileprivate func tryPolicy(of stack: String, _ request: PolicyTrial) async throws -> Response {
        var tables = try await managerTables()
        var found: [PolicyRefusal] = []
        let present = Confinement(of: stack, in: tables)
        for name in request.Secrets ?? [] {
            let known = tables.secret(named: name).flatMap { $0.shownName(by: self, tables) == name ? $0 : nil }
            found += present.refusals(ofCreating: name, "secret", existing: known?.labels)
        }
        for name in request.Configs ?? [] {
            let known = tables.config(named: name).flatMap { $0.shownName(by: self, tables) == name ? $0 : nil }
            found += present.refusals(ofCreating: name, "config", existing: known?.labels)
        }
        var missing = try (request.Networks ?? []).map { try NetworkSpec($0) }
            .filter { tables.network(named: $0.name) == nil }
        found += missing.flatMap { present.refusals(of: $0) }
        let services = request.Services ?? []
        // External networks that do not exist yet are judged like those of others.
        missing += services.flatMap { $0.TaskTemplate?.Networks ?? [] }.compactMap(\.Target).map {
            NetworkSpec(name: $0)
        }
        for spec in missing
        where tables.network(named: spec.name) == nil && PredefinedNetwork(rawValue: spec.name) == nil {
            let network = ClusterModel.Network(id: NetworkID(value: cluster.freshID()), spec: spec)
            _ = tables.apply(Transaction([.create(.network(network))], time: cluster.now()), at: tables.index + 1)
        }
        let references = referencesByName(in: tables)
        let specs = try services.map { try ServiceSpec($0, resolving: references) }
        found += Confinement(of: stack, in: tables).refusals(ofDeploying: specs, removing: request.Removed ?? [])
        return try Reply.json(found.map(PolicyFinding.init))
    }

    /// Takes every name of a secret or config for granted, so that the answer does not tell which exist.
    private func referencesByName(in tables: ClusterTables) -> References {
        References(
            network: ServiceChanges.references(in: tables, by: self, locals: []).network,
            secret: { Secret(id: SecretID(value: 0), name: $0, data: []) },
            config: { ClusterModel.Config(id: ConfigID(value: 0), name: $0, data: []) })
    }
}

extension PolicyFinding {
    fileprivate init(_ refusal: PolicyRefusal) {
        self.init(
            Subject: refusal.subject, Reason: refusal.reason, Option: refusal.lift?.kind.rawValue,
            Value: refusal.lift?.value)
    }
}

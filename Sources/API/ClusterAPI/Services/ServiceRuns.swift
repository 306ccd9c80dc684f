import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import ImageAPI
import Orchestration
import Primitives

/// Commands in new containers of services. See ``CommandLease``.
extension ClusterAPI {
    func serviceRun(_ name: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ServiceRunRequest.self)
        try body.checkZeroBytes()
        let (command, unknown) = (CommandJob(asked: body.value), try body.warnings())
        let (id, now) = (ServiceID(value: cluster.freshID()), cluster.now())
        var warnings: [String] = []
        try await write { tables in
            let service = try Lookup.service(name, in: tables)
            let made = try command.job(id, for: service, in: tables, now: now)
            warnings = made.warnings
            return [.create(.service(made.job))]
        }
        return try Reply.json(Docker.Created(ID: id.description, Warnings: unknown + warnings), status: .created)
    }

    /// Runs a command for a spec that the caller could deploy, and changes no service.
    func serviceRunSpec(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ServiceRunRequest.self)
        try body.checkZeroBytes()
        guard let asked = body.value.Spec else { throw Failure(.invalidArgument, "Spec is missing") }
        var command = CommandJob(asked: body.value)
        command.origin = .files(
            keepsPorts: body.value.ServicePorts == true, keepsAliases: body.value.UseAliases == true)
        var notes = try body.warnings()
        let spec = try await prepareCommand(asked, exchange, warnings: &notes)
        let (id, now) = (ServiceID(value: cluster.freshID()), cluster.now())
        var warnings: [String] = []
        try await write { tables in
            let stored = tables.service(named: spec.name)
            var service = stored ?? ServiceUpdates.created(id, spec, now: now)
            service.spec = spec
            service.spec.mode = stored?.spec.mode ?? .replicated(0)
            let change: Change = stored == nil ? .create(.service(service)) : .update(.service(service), bySpec: true)
            switch try admitted([change], in: tables).first {
            case .create(.service(let stamped))?, .update(.service(let stamped), _)?: service = stamped
            default: throw Failure(.internal, "the admission of \(spec.name) has returned no service")
            }
            let made = try command.job(id, for: service, in: tables, now: now)
            warnings = made.warnings
            return [.create(.service(made.job))]
        }
        return try Reply.json(Docker.Created(ID: id.description, Warnings: notes + warnings), status: .created)
    }

    /// Prepares a spec as for a service, except for the ports and routes, which a running service may have.
    private func prepareCommand(_ asked: Docker.ServiceSpec, _ exchange: Exchange, warnings: inout [String])
        async throws -> ServiceSpec
    {
        let tables = try await managerTables()
        var spec = try ServiceSpec(
            asked,
            resolving: ServiceChanges.references(in: tables, by: self, locals: try await localNetworks(of: networks)))
        try require(.whole, of: spec.stack, "POST /services/run")
        try ServiceValidation.validateAlone(spec)
        try refuseGuesses(inRoutesOf: spec, tables)
        let stored = tables.service(named: spec.name)
        if stored?.spec.stack != spec.stack { try ServiceName.checkIsFree(spec.name, in: tables) }
        warnings += try ServiceChanges.settleUserNamespace(of: &spec)
        spec.task.container.registryAuth = try exchange.account(for: spec, of: stored, in: tables, warnings: &warnings)
        try await imageAPI.checkLocalImages(of: spec, replacing: stored?.spec)
        if spec.task.container.image != stored?.spec.task.container.image {
            try await imageAPI.pinImage(of: &spec, exchange, warnings: &warnings)
        }
        if spec.task.container.imageNames != stored?.spec.task.container.imageNames {
            warnings += await imageAPI.shareImages(of: spec)
        }
        return spec
    }

    func serviceRenew(_ name: String) async throws -> Response {
        try await write { tables in
            var job = try Lookup.service(name, in: tables)
            guard job.isCommand else { throw Failure(.invalidArgument, "\(job.spec.name) is not the job of a command") }
            job.job?.lease?.renewals += 1
            return [.update(.service(job), bySpec: false)]
        }
        return Reply.empty()
    }
}

extension CommandJob {
    fileprivate init(asked: Docker.ServiceRunRequest) {
        self.init(asked.Cmd ?? [])
        (entrypoint, environment) = (asked.Entrypoint, asked.Env ?? [])
        (user, workingDirectory) = (asked.User, asked.WorkingDir)
        (hasTerminal, hasInput) = (asked.Tty ?? false, asked.OpenStdin ?? false)
        (usesInit, isPreDeploy) = (asked.Init ?? true, asked.PreDeploy ?? false)
    }
}

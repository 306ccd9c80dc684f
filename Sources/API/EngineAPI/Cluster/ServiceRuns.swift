import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import Orchestration
import Primitives

/// Commands in new containers of services. See ``CommandLease``.
extension EngineAPI {
    func serviceRun(_ name: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ServiceRunRequest.self)
        try body.checkZeroBytes()
        let (asked, unknown) = (body.value, try body.warnings())
        var command = CommandJob(asked.Cmd ?? [])
        (command.entrypoint, command.environment) = (asked.Entrypoint, asked.Env ?? [])
        (command.user, command.workingDirectory) = (asked.User, asked.WorkingDir)
        (command.hasTerminal, command.hasInput) = (asked.Tty ?? false, asked.OpenStdin ?? false)
        (command.usesInit, command.isPreDeploy) = (asked.Init ?? true, asked.PreDeploy ?? false)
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

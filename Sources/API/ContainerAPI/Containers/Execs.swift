import Access
import ClusterModel
import ClusterState
package import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
package import Primitives

/// Routes for execs. ``StreamRoute`` has the one that starts them.
package enum ExecRoute: SubjectRoute {
    case inspect(String), resize(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard path.count == 3 else { return nil }
        switch (method, path[2]) {
        case (.get, "json"): self = .inspect(path[1])
        case (.post, "resize"): self = .resize(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ContainerAPI) async throws -> Response {
        switch self {
        case .inspect(let id):
            try api.execLosses.check(id)
            return try Reply.json(Docker.Exec(try await api.containers.exec(id)), defaults: ["ExitCode": nil])
        case .resize(let id):
            let size = try exchange.query.terminalSize()
            try await api.containers.resizeExec(id, columns: size.columns, rows: size.rows)
            return Reply.empty()
        }
    }
}

extension ContainerAPI {
    func execCreate(in container: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ExecCreate.self)
        try body.checkZeroBytes()
        if !caller.isAdministrator { try check(body.value, in: try await containers.container(container).task?.stack) }
        await record(AuditedCall(body.value, in: container), among: containers)
        let id = try await containers.createExec(in: container, try APIExecRequest(body.value))
        let warnings = try body.warnings()
        return try Reply.json(
            Docker.ContainerCreated(Id: id, Warnings: warnings.isEmpty ? nil : warnings), status: .created)
    }
}

extension APIExecRequest {
    fileprivate init(_ body: Docker.ExecCreate) throws(Failure) {
        guard let arguments = body.Cmd, !arguments.isEmpty else {
            throw Failure(.invalidArgument, "No exec command specified")
        }
        self.init(arguments: arguments)
        environment = body.Env ?? []
        user = body.User ?? ""
        workingDirectory = body.WorkingDir ?? ""
        isPrivileged = body.Privileged ?? false
        hasTerminal = body.Tty ?? false
        size = APITerminalSize(body.ConsoleSize)
        input = body.AttachStdin ?? false
        output = body.AttachStdout ?? false
        error = body.AttachStderr ?? false
        detachKeys = body.DetachKeys ?? ""
        // Validate the detach keys now, not when the user types them.
        if !detachKeys.isEmpty { _ = try DetachKeys(parameter: detachKeys) }
    }
}

extension APITerminalSize {
    /// Reads Docker's `[height, width]`; nil if either is missing or 0.
    init?(_ size: [UInt16]?) {
        guard let size, size.count == 2, size.allSatisfy({ $0 > 0 }) else { return nil }
        self.init(columns: size[1], rows: size[0])
    }
}

extension Docker.Exec {
    fileprivate init(_ exec: ExecDetails) {
        let request = exec.request
        var process = Process(
            tty: request.hasTerminal, entrypoint: request.arguments.first ?? "",
            arguments: Array(request.arguments.dropFirst()), privileged: request.isPrivileged)
        process.user = request.user.isEmpty ? nil : request.user
        self.init(
            ID: exec.id, ContainerID: exec.containerID, ProcessConfig: process, Running: exec.isRunning,
            ExitCode: exec.exitCode, Pid: exec.pid)
        (OpenStdin, OpenStdout, OpenStderr) = (request.input, request.output, request.error)
        DetachKeys = request.detachKeys
        self.Cause = Docker.StatusCause(exec.cause.map { ClusterModel.Cause($0) })
    }
}

extension ContainerAPI {
    package func check(_ exec: Docker.ExecCreate, in stack: String?) throws(Failure) {
        if exec.Privileged == true { try requireAdministrator("a privileged exec", stack: stack) }
    }
}

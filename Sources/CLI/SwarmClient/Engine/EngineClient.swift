package import AsyncHTTPClient
import ClusterModel
import DockerSchema
import FoundationEssentials
import Glibc
import NIOCore
import NIOHTTP1
package import NIOSSL
import Primitives

/// A client for the daemon's Docker API.
package struct EngineClient: Sendable {
    /// `unix:///run/swarm/swarm.sock`, for messages.
    package let address: String
    /// The parsed address, for raw connections.
    package let endpoint: Endpoint
    /// The start of each URL; empty for SSH, whose socket exists only after the login.
    private let base: String
    private let http: HTTPClient
    private let certificates: ClientCertificates?
    /// Retries ``send(_:_:_:_:headers:)`` while the daemon restarts; nil fails at once. Streams are never retried.
    package var restart: DaemonRestart?
    /// Docker's daemon uses its own version of the API: its releases have none in common.
    package var isDocker = false
    private let environment: [String: String]
    /// The name of the context that the address is from.
    package var context: String?
    /// Takes the requests that any manager can answer; nil sends all to `address`.
    var failover: ManagerFailover?
    /// The address of the context's own host, if this is another manager.
    package var replaces: String?
    /// The ID of another manager, to which the daemon forwards builds, and pushes and inspections of images.
    package var node: String?
    /// Receives the progress and the warnings of the work that is done through this client.
    package var output = CommandOutput.standard

    package enum Endpoint: Sendable {
        case socket(String)
        case host(String, port: Int, isSecure: Bool)
        case ssh(SSHTunnel)
    }

    package static let defaultAddress = "unix:///run/swarm/swarm.sock"
    package static let addressForms = "unix://PATH, ssh://[USER@]HOST[:PORT] or tcp://HOST:PORT"

    /// - Parameters:
    ///   - host: the `--host` option, preferred to the environment.
    ///   - certificates: for a daemon that uses TLS.
    ///   - remoteDaemon: see ``SSHDestination/daemon``.
    package init(
        host: String?, certificates: ClientCertificates? = nil, environment: [String: String],
        remoteDaemon: String? = nil, role: SSHDestination.Role = .only
    ) throws {
        if case .address(let named, _) = DaemonChoice(
            host: host, context: nil, environment: environment, current: { nil })
        {
            address = named
        } else {
            address = EngineClient.defaultAddress
        }
        self.certificates = certificates
        self.environment = environment
        let parts = address.components(separatedBy: "://")
        switch (parts.first, parts.count) {
        case ("unix", 2): base = EngineClient.base(ofSocket: parts[1])
        case ("ssh", 2): base = ""
        case ("tcp", 2): base = (certificates == nil ? "http://" : "https://") + Punycode.withASCIIHost(parts[1])
        case ("http", 2), ("https", 2): base = Punycode.withASCIIHost(address)
        default: throw CommandFailure("host \"\(address)\" is not \(EngineClient.addressForms)")
        }
        http = try HTTPClients.client(certificates)
        if parts[0] == "unix" {
            endpoint = .socket(parts[1])
        } else if parts[0] == "ssh" {
            endpoint = .ssh(
                try SSHTunnel(address, daemon: remoteDaemon, role: role, store: ContextStore(environment: environment)))
        } else {
            guard let url = URL(string: base), let host = url.host else {
                throw CommandFailure("host \"\(address)\" is not \(EngineClient.addressForms)")
            }
            let isSecure = url.scheme == "https"
            endpoint = .host(host, port: url.port ?? (isSecure ? 443 : 80), isSecure: isSecure)
        }
    }

    /// A new client with the same credentials.
    package func client(at address: String, as role: SSHDestination.Role) throws -> EngineClient {
        try EngineClient(host: address, certificates: certificates, environment: environment, role: role)
    }

    /// Whether a host must prove itself, by its SSH key or by a certificate of the context's own authority.
    var verifiesHosts: Bool {
        switch endpoint {
        case .socket: false
        case .ssh: true
        case .host(_, _, let isSecure):
            isSecure && certificates?.authority != nil && certificates?.skipsVerification == false
        }
    }

    private static func base(ofSocket path: String) -> String { "http+unix://" + path.percentEncoded }

    /// Pings the environment's daemon from another thread, if it is at a socket. The HTTP client's first request takes
    /// 8 ms of CPU time, which then overlaps with parsing the command line; later requests reuse the connection.
    package static func connectInBackground() {
        let environment = ProcessInfo.processInfo.environment
        Task.detached {
            // Errors are ignored: the command's own first request reports them.
            let store = ContextStore(environment: environment)
            let choice = try? DaemonChoice(host: nil, context: nil, environment: environment, current: store.chosen)
            guard choice?.contextName == StoredContext.local.Name,
                let engine = try? EngineClient(host: nil, environment: environment), case .socket = engine.endpoint
            else { return }
            _ = try? await engine.send("GET", ["_ping"])
        }
    }

    package func tls() throws -> TLSConfiguration { try certificates?.tls() ?? .makeClientConfiguration() }

    package func get<Value: Decodable>(
        _ path: [String], _ query: [(String, String)] = [], as type: Value.Type = Value.self
    ) async throws -> Value {
        try EngineClient.decode(try await send("GET", path, query))
    }

    @discardableResult
    package func post<Value: Decodable>(
        _ path: [String], _ query: [(String, String)] = [], _ body: (any Encodable)? = nil,
        headers: [(String, String)] = [], as type: Value.Type = Value.self
    ) async throws -> Value {
        try EngineClient.decode(try await send("POST", path, query, body, headers: headers))
    }

    /// - Returns: the answer's body.
    /// - Throws: ``CommandFailure`` with the daemon's message for a status of 400 and above.
    @discardableResult
    package func send(
        _ method: String, _ path: [String], _ query: [(String, String)] = [], _ body: (any Encodable)? = nil,
        headers: [(String, String)] = []
    ) async throws -> [UInt8] {
        var headers = headers
        if let header = try await EngineClient.record?.header() { headers.append(header) }
        var content: HTTPClientRequest.Body?
        if let body {
            content = .bytes(ByteBuffer(bytes: try DockerJSON.encode(body)))
            headers.append(("Content-Type", "application/json"))
        }
        func attempt() async throws -> [UInt8] {
            try await EngineClient.collect(try await answer(method, path, query, headers: headers, body: content))
        }
        let isRead = method == "GET"
        do {
            guard let restart else { return try await attempt() }
            return try await restart.outlast(isRead: isRead, attempt)
        } catch var failure as CommandFailure where !isRead && failure.disconnection == .duringRequest {
            failure.message += "\nThe request may have been carried out, so it was not sent again"
            throw failure
        }
    }

    /// Removes the named objects and prints each name. `kind` is the first part of their API path.
    package func remove(_ kind: String, _ names: [String], _ query: [(String, String)] = []) async throws {
        var refusals: [CommandFailure] = []
        for name in names {
            do {
                try await send("DELETE", [kind, name], query)
                output.line(name)
            } catch let failure as CommandFailure {
                refusals.append(failure)
                // As in Docker's client, a name that the daemon refuses does not keep the others.
                if failure.httpStatus == nil { break }
            }
        }
        guard var failure = refusals.last else { return }
        failure.missingServices = refusals.flatMap(\.missingServices)
        var seen: Set<String> = []
        failure.message = refusals.map(\.message).filter { seen.insert($0).inserted }.joined(separator: "\n")
        throw failure
    }

    /// Returns the response body as a stream.
    package func stream(
        _ method: String, _ path: [String], _ query: [(String, String)] = [], headers: [(String, String)] = [],
        body: HTTPClientRequest.Body? = nil
    ) async throws -> HTTPClientResponse.Body {
        try await answer(method, path, query, headers: headers, body: body).body
    }

    /// Returns the response as soon as its head has arrived.
    ///
    /// - Parameter seconds: the timeout; nil for none.
    /// - Throws: ``CommandFailure`` with the daemon's message for a status of 400 and above.
    package func answer(
        _ method: String, _ path: [String], _ query: [(String, String)] = [], headers: [(String, String)] = [],
        body: HTTPClientRequest.Body? = nil, within seconds: Int64? = nil
    ) async throws -> HTTPClientResponse {
        // An empty name would vanish from the path, which then means all objects.
        guard !path.contains(where: { $0.allSatisfy { $0 == "/" } }) else {
            throw CommandFailure("a name or ID cannot be empty")
        }
        if let failover, ManagerFailover.clusterPaths.contains(path.first ?? "") {
            return try await failover.answer(isRead: method == "GET", within: seconds) { manager, seconds in
                try await manager.answer(method, path, query, headers: headers, body: body, within: seconds)
            }
        }
        let query = query + (node.map { [("node", $0)] } ?? [])
        var base = base
        if case .ssh(let tunnel) = endpoint { base = EngineClient.base(ofSocket: try await tunnel.socket()) }
        var request = HTTPClientRequest(url: base + EngineClient.target(path, query, namesVersion: !isDocker))
        request.method = HTTPMethod(rawValue: method)
        request.headers.add(name: "User-Agent", value: SpecClient.ownAgent)
        // The client derives no Host from a socket's path, and HTTP/1.1 requires one.
        if base.hasPrefix("http+unix:") { request.headers.add(name: "Host", value: "localhost") }
        for (name, value) in headers { request.headers.add(name: name, value: value) }
        if path.first == "containers", !request.headers.contains(name: Docker.containerNamesHeader) {
            request.headers.add(name: Docker.containerNamesHeader, value: "0")
        }
        request.body = body
        let response: HTTPClientResponse
        do {
            let deadline = seconds.map { NIODeadline.now() + .seconds($0) }
            response = try await http.execute(request, deadline: deadline ?? .distantFuture)
        } catch let error as HTTPClientError where error == .deadlineExceeded {
            throw CommandFailure("the daemon did not answer within \(seconds ?? 0) s", status: .timedOut)
        } catch let failure as CommandFailure {
            // The stream of the request body threw this, for example for an unreadable file.
            throw failure
        } catch {
            throw unreachable(error)
        }
        guard response.status.code < 400 else {
            var failure = CommandFailure.refusal(Int(response.status.code), try await EngineClient.collect(response))
            failure.statedCause = CauseFields.cause { response.headers.first(name: $0) }
            if failure.httpStatus == 404, method != "POST", path.count == 2, path[0] == "services" {
                failure.missingServices = [path[1]]
            }
            throw explained(failure, of: method, path)
        }
        return response
    }

    package func unreachable(_ error: any Error) -> CommandFailure {
        let (name, unit) = isDocker ? ("Docker", "docker") : ("swarmd", "swarmd")
        let (reason, hint) = (EngineClient.reason(error), "(`systemctl status \(unit)` shows why not)")
        let text: String =
            switch endpoint {
            case .socket: "\(reason). Is \(name) running \(hint), and are you allowed to use its socket?"
            case .host: "\(reason). Is \(name) running there, and does the cluster still have your user or certificate?"
            case .ssh(let tunnel): tunnel.fault(advising: "Is \(name) running there \(hint)?") ?? reason
            }
        var failure = CommandFailure("cannot reach the daemon at \(address): \(text)", status: .unreachable)
        failure.disconnection = Disconnection(error)
        return failure
    }

    package static func target(_ path: [String], _ query: [(String, String)], namesVersion: Bool = true) -> String {
        let pairs = query.map { $0.percentEncoded + "=" + $1.percentEncoded }.joined(separator: "&")
        // An image's name keeps its slashes: registries' names are paths.
        let segments = path.flatMap { $0.split(separator: "/").map { String($0).percentEncoded } }
        let root = namesVersion ? "/v\(Docker.commonAPIVersion)/" : "/"
        return root + segments.joined(separator: "/") + (pairs.isEmpty ? "" : "?" + pairs)
    }

    /// Reads and decodes the whole response body.
    package func decoded<Value: Decodable>(_ response: HTTPClientResponse, as type: Value.Type) async throws -> Value {
        try EngineClient.decode(try await EngineClient.collect(response))
    }

    private static func collect(_ response: HTTPClientResponse) async throws -> [UInt8] {
        do {
            return Array(try await response.body.collect(upTo: ClientLimits.answerBytes).readableBytesView)
        } catch {
            var failure = CommandFailure("the connection to the daemon was lost: \(reason(error))")
            // The response has begun, so the daemon has seen the request.
            if Disconnection(error) != nil { failure.disconnection = .duringRequest }
            throw failure
        }
    }

    private static func decode<Value: Decodable>(_ bytes: [UInt8]) throws -> Value {
        do {
            return try DockerJSON.decode(answer: bytes)
        } catch {
            throw CommandFailure("the daemon's answer cannot be read: \(error.message)")
        }
    }

    fileprivate static func reason(_ error: any Error) -> String {
        if error as? HTTPClientError == .remoteConnectionClosed { return "it closed the connection" }
        if error as? HTTPClientError == .connectTimeout { return "it does not answer" }
        return (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)"
    }
}

extension CommandFailure {
    /// Wraps the error of an interrupted response; nil if it is not a connection error.
    package init?(ofConnection error: any Error) {
        guard error is HTTPParserError || error is HTTPClientError || error is IOError || error is ChannelError else {
            return nil
        }
        self.init("the connection to the daemon was lost: \(EngineClient.reason(error))")
    }

    /// Wraps an error response of the daemon.
    package static func refusal(_ httpStatus: Int, _ body: [UInt8]) -> CommandFailure {
        // A response that is not the daemon's, such as a proxy's error page, has no message; report the status instead.
        struct RegistryErrors: Decodable {
            var errors: [Docker.ErrorBody]
        }
        let message =
            (try? DockerJSON.decode(RegistryErrors.self, from: body))?.errors.first?.message
            ?? (try? DockerJSON.decode(Docker.ErrorBody.self, from: body).message)
        var failure = CommandFailure(message ?? "the daemon answered with HTTP status \(httpStatus)")
        failure.httpStatus = httpStatus
        failure.isBlockedByProxy = message == nil && [403, 404].contains(httpStatus)
        return failure
    }
}

extension EngineClient {
    /// The `filters` parameter.
    package static func filters(_ filters: [(String, String)]) throws -> [(String, String)] {
        guard !filters.isEmpty else { return [] }
        let grouped = Dictionary(grouping: filters, by: \.0).mapValues { $0.map(\.1) }
        return [("filters", try DockerJSON.text(grouped))]
    }

    /// Reads `KEY=VALUE` options.
    package static func filters(parsing texts: [String], adding fixed: [(String, String)] = []) throws -> [(
        String, String
    )] {
        let parsed = try texts.map { text in
            guard let index = text.firstIndex(of: "="), index > text.startIndex else {
                throw CommandFailure("filter \"\(text)\" is not KEY=VALUE")
            }
            return (String(text[..<index]), String(text[text.index(after: index)...]))
        }
        return try filters(parsed + fixed)
    }

    /// Hostnames by id.
    package func nodeNames() async throws -> [String: String] {
        let nodes = try await get(["nodes"], as: [Docker.Node].self)
        return Dictionary(nodes.map { ($0.ID, $0.Description?.Hostname ?? $0.ID) }) { first, _ in first }
    }

    /// IDs of services with anonymous volumes on some node.
    package func servicesWithVolumes() async throws -> Set<String> {
        let nodes = try await get(["nodes"], as: [Docker.Node].self)
        return Set(nodes.flatMap { $0.Description?.ServicesWithVolumes ?? [] })
    }

    /// Whether this node is a worker in a cluster; false if the request fails.
    package var isWorker: Bool {
        get async {
            guard let swarm = try? await get(["info"], as: Docker.Info.self).Swarm else { return false }
            return swarm.LocalNodeState == "active" && !swarm.ControlAvailable
        }
    }

    /// Resolves `self` to this node's ID; other names are unchanged.
    package func nodeName(_ name: String) async throws -> String {
        guard name == "self" else { return name }
        if let replaces {
            throw CommandFailure(
                "\"self\" is the node at \(replaces), which does not serve this command: name the node",
                status: .unreachable)
        }
        var own = self
        own.failover = nil
        let id = try await own.get(["info"], as: Docker.Info.self).Swarm.NodeID
        guard !id.isEmpty else { throw CommandFailure("this node is not part of a swarm, so \"self\" means no node") }
        return id
    }
}

import AsyncHTTPClient
package import ClusterModel
import DashboardPage
import DockerSchema
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Operations
import Primitives
import SourceSchema
import StackClient
package import SwarmClient
import Synchronization

/// The dashboard's HTTP server.
package final class DashboardServer: Sendable {
    /// Serves the browser that came by the link; nil if there is no link.
    private let own: DashboardSeat?
    /// Nil if the dashboard was not enabled, but started by its user.
    let loginSocket: String?
    private let proxies: DashboardProxies
    let access: Mutex<DashboardGuard>
    private let certificate: DashboardCertificate?
    private let shells = DashboardShells()
    private let downloads = Mutex(DashboardDownloads())
    private let start = ContinuousClock.now
    /// The path and query of the URL that opens the dashboard.
    package let link: String

    /// Creates a server that is opened by a one-time link, in one browser.
    package init(_ engine: EngineClient, hostNames: [String] = [], certificate: DashboardCertificate? = nil) {
        own = DashboardSeat(engine)
        loginSocket = nil
        proxies = .onThisMachine
        self.certificate = certificate
        let token = DashboardGuard.secret()
        link = "/?token=\(token)"
        access = Mutex(
            DashboardGuard(
                name: String(DashboardGuard.secret().prefix(8)), token: token, session: DashboardGuard.secret(),
                hostNames: hostNames, isSecure: certificate != nil))
    }

    /// Creates a server without rights of its own, at which people log in as themselves.
    package init(_ served: ServedDashboard, loginSocket: String) throws {
        own = nil
        self.loginSocket = loginSocket
        proxies = DashboardProxies(served)
        certificate = served.speaksTLS ? try DashboardCertificate(served) : nil
        link = "/"
        access = Mutex(try DashboardGuard(served))
    }

    /// Serves until the task is cancelled.
    ///
    /// - Parameter onListening: called with the bound port.
    package func run(_ host: String, port: Int, onListening: (Int) -> Void) async throws {
        let server: any Channel
        do { server = try await bootstrap.bind(host: host, port: port).get() } catch {
            throw CommandFailure("cannot listen on \(PublishedPortText.host(host)):\(port): \(error)")
        }
        onListening(server.localAddress?.port ?? port)
        async let _: Void? = certificate?.follow()
        try await serve([server])
    }

    /// Serves sockets that listen already, until the task is cancelled.
    package func run(sockets: [Int32], onListening: () -> Void) async throws {
        var servers: [any Channel] = []
        for socket in sockets { servers.append(try await bootstrap.withBoundSocket(socket).get()) }
        onListening()
        async let _: Void = reportUse()
        try await serve(servers)
    }

    private func serve(_ servers: [any Channel]) async throws {
        try await withTaskCancellationHandler {
            for server in servers { try await server.closeFuture.get() }
        } onCancel: {
            for server in servers { server.close(promise: nil) }
        }
    }

    private var bootstrap: ServerBootstrap {
        ServerBootstrap(group: NIOSingletons.posixEventLoopGroup)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let context = self.certificate?.context {
                        try channel.pipeline.syncOperations.addHandlers(
                            DashboardRedirect(), NIOSSLServerHandler(context: context))
                    }
                    try channel.pipeline.syncOperations.addHandlers(
                        ByteToMessageHandler(HTTPRequestDecoder(leftOverBytesStrategy: .dropBytes)),
                        DashboardConnection(bodyLimit: self.bodyLimit) { await self.answer(to: $0) })
                }
            }
    }

    // MARK: Answers

    /// Only those who are logged in can make the dashboard hold a large request.
    func bodyLimit(of request: DashboardRequest) -> Int {
        let caller = DashboardCaller(request, token: nil, wish: .cluster, proxies: proxies)
        return access.withLock { $0.isIn(caller, at: now) }
            ? DashboardLimits.draftBytes : DashboardLimits.requestBytes
    }

    func answer(to request: DashboardRequest) async -> DashboardAnswer {
        let parts = request.head.uri.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false).map(
            String.init)
        let query = DashboardQuery(parts.count > 1 ? parts[1] : "")
        // `HEAD` is answered as `GET` is, and the connection leaves out the body. It does not use up the link.
        let isHead = request.head.method == .HEAD
        let route = DashboardRoute(
            isHead ? "GET" : request.head.method.rawValue, parts[0], query, request.body, upload: request.upload)
        var caller = DashboardCaller(
            request, token: isHead ? nil : query["token"], wish: route?.wish ?? .cluster, proxies: proxies)
        // A WebSocket takes no headers.
        if caller.wish == .shell { caller.pageKey = query["key"] ?? "" }
        if case .transfer(.download(let ticket))? = route {
            if isHead { return .text("a download's URL works once, so it takes no HEAD", .methodNotAllowed) }
            caller.pageKey = downloads.withLock { $0.pageKey(of: ticket) } ?? caller.pageKey
        }
        return await answer(route, caller)
    }

    private func answer(_ route: DashboardRoute?, _ caller: DashboardCaller) async -> DashboardAnswer {
        switch access.withLock({ $0.judge(caller, at: now) }) {
        case .refused(let reason): return .text(reason, .forbidden)
        case .isOut:
            do {
                guard try await resumeSession(of: caller) else { return .text("log in first", .unauthorized) }
            } catch { return .text(CommandFailure.text(of: error), .serviceUnavailable) }
        case .enters(let cookie):
            // Redirect to remove the token from the address bar.
            var answer = DashboardAnswer.text("", .seeOther)
            answer.fields = [("Set-Cookie", cookie), ("Location", "/")]
            return answer
        case .admitted: break
        }
        guard let route else { return .text("page not found", .notFound) }
        do {
            switch route {
            case .file(let file): return DashboardAnswer(type: file.type, body: .whole(file.bytes))
            case .logOut: return await logOut(caller)
            case .signOn(let step): return try await answer(step, of: caller)
            case .logInAs(let name, let password, let code, let stays):
                let browser = access.withLock { $0.knownBrowser(of: caller) }
                return try await logIn(
                    with: .password(name: name, password: password, code: code, browser: browser), stays: stays, caller)
            case .greet(let link):
                return try .json(["name": try await UserSession.user(ofLink: link, at: try socketForLogins())])
            case .welcome(let link, let password):
                return try await logIn(with: .link(secret: link, password: password), caller)
            default: break
            }
            // A session that has just ended must not fall back to the dashboard's own rights.
            guard let session = access.withLock({ $0.session(of: caller, at: now) }), let seat = session.seat ?? own
            else {
                return .text("log in first", .unauthorized)
            }
            var answer = try await answer(route, caller, at: seat)
            // The closure keeps the seat, so that a shell can still be ended after a logout.
            answer.goesOn = { !seat.hasEnded && self.access.withLock { $0.use(caller, at: self.now) } }
            return answer
        } catch let refusal as LoginRefusal {
            return DashboardAnswer(refusal)
        } catch {
            let status = (error as? CommandFailure)?.dashboardStatus ?? 502
            // A 401 comes from a registry, and must not look like the dashboard's own.
            return .text(CommandFailure.pageText(of: error), .init(statusCode: status == 401 ? 502 : status))
        }
    }

    private func answer(
        _ transfer: DashboardFiles.Transfer, _ caller: DashboardCaller, at seat: DashboardSeat
    ) async throws -> DashboardAnswer {
        switch transfer {
        case .upload(let place, let condition, let upload):
            let body = upload.body { !seat.hasEnded && self.access.withLock { $0.use(caller, at: self.now) } }
            return try .json(
                try await place.files(seat.engine).upload(
                    body, bytes: upload.length, to: place.path, replacing: condition.replacement))
        case .issueTicket(let place):
            // A browser does not show why a download has failed, so the page learns here of a missing file or right.
            _ = try await place.files(seat.engine).list(place.path, limit: 1)
            let ticket: String = DashboardGuard.secret()
            try downloads.withLock { try $0.issue(ticket, for: place, pageKey: caller.pageKey, seat: seat, at: now) }
            return try .json(["url": "transfer/\(ticket)"])
        case .download(let ticket):
            guard let place = downloads.withLock({ $0.redeem(ticket, seat: seat, at: now) }) else {
                return .text("this URL works once: press Download again", .notFound)
            }
            return try await place.attachment(seat.engine)
        }
    }

    var now: Duration { ContinuousClock.now - start }

    private func answer(
        _ route: DashboardRoute, _ caller: DashboardCaller, at seat: DashboardSeat
    ) async throws -> DashboardAnswer {
        let (engine, look) = (seat.engine, seat.look)
        switch route {
        case .file, .logOut, .logInAs, .greet, .welcome, .signOn:
            preconditionFailure("\(route.wish) needs no session")
        case .cluster:
            var picture = try await look.picture()
            picture.hasLogin = access.withLock { $0.hasLogin }
            return try .json(picture)
        case .service(let id): return try .json(try await look.service(id))
        case .dataOffers(let id):
            let tasks = try await engine.get(
                ["tasks"], try EngineClient.filters([("service", id)]), as: [Docker.Task].self)
            return try .json(try await engine.offers(for: tasks))
        case .change(let change): return try .json(try await look.perform(change))
        case .tasks: return try .json(try await look.tasks())
        case .tasksOfNode(let id): return try .json(try await look.tasks(on: [id]))
        case .costOfDraining(let id): return try .json(try await look.costOfDraining(id))
        case .events(let since): return .lines(try await engine.eventLines(since: since))
        case .curves(let subject, let span): return try .json(try await engine.curves(of: subject, over: span))
        case .logs(let subject, let query): return .lines(try await engine.logLines(of: subject, query))
        case .shell(let id, let size):
            return shells.answer(TaskShell(engine: engine, taskID: id), size, for: caller.address)
        case .objects(let kind): return try .json(try await engine.objects(kind))
        case .config(let id): return .text(try await engine.content(ofConfig: id), .ok)
        case .stack(let name): return try .json(try await engine.stackSource(name))
        case .preview(let draft):
            try await draft.checkName(engine)
            return try .json(try await engine.preview(draft))
        case .deploy(let draft): return .lines(try await engine.deploy(draft))
        case .sources: return try .json(try await engine.sources())
        case .history(let name): return try .json(try await engine.history(ofStack: name))
        case .data(let name): return try .json(try await engine.data(ofStack: name, .size))
        case .backups(let name): return try .json(try await engine.backups(ofStack: name))
        case .restore(let wish): return try .json(try await engine.restore(wish))
        case .backUp(let wish): return try .json(try await engine.backUp(wish))
        case .variables(let name): return try .json(try await engine.variableList(ofStack: name))
        case .outdated(let name, let asks): return try .json(try await engine.imageCheck(ofStack: name, asks: asks))
        case .setVariable(let stack, let name, let value):
            guard let value else {
                return try .json(try await engine.changeVariables(ofStack: stack, removing: [name]))
            }
            return try .json(try await engine.changeVariables(ofStack: stack, setting: [name: value]))
        case .stackAction(let name, let action):
            let warnings = Mutex<[String]>([])
            var noting = engine
            noting.output.onWarning = { text in warnings.withLock { $0.append(text) } }
            try await noting.perform(action, onStack: name)
            let texts: [String] = warnings.withLock { $0 }
            return try .json(texts)
        case .people(let request): return try await request.answer(at: seat)
        case .upkeep(let request): return try await request.answer(at: seat)
        case .roles(let request): return try await request.answer(at: seat)
        case .provider(let request): return try await request.answer(at: seat)
        case .setup(let request): return try await request.answer(at: seat)
        case .editor(let request): return try await request.answer(at: seat)
        case .files(let request): return try await request.answer(at: seat)
        case .transfer(let transfer): return try await answer(transfer, caller, at: seat)
        case .remedy(let request): return try await request.answer(at: seat)
        case .apps(let request): return try await request.answer(at: seat)
        case .changeLogin(let change): return try await changeLogin(change, caller, at: seat)
        }
    }
}

extension CommandFailure {
    /// The daemon's status, or else 400 for a request that the dashboard itself refuses, such as a faulty compose text.
    var dashboardStatus: Int {
        httpStatus ?? ([.refused, .wrongUsage].contains(status) && disconnection == nil ? 400 : 502)
    }
}

extension DashboardAnswer {
    fileprivate static func lines(_ lines: AsyncThrowingStream<[UInt8], any Error>) -> DashboardAnswer {
        // Without this field, nginx holds lines back until its buffer is full.
        DashboardAnswer(type: "application/x-ndjson", fields: [("X-Accel-Buffering", "no")], body: .stream(lines))
    }
}

extension DashboardCaller {
    fileprivate init(_ request: DashboardRequest, token: String?, wish: Wish, proxies: DashboardProxies) {
        let head = request.head
        isChange = wish == .shell || head.method != .GET && head.method != .HEAD
        let hosts = head.headers["host"]
        host = hosts.count == 1 ? hosts[0] : nil
        origin = head.headers.first(name: "origin")
        site = head.headers.first(name: "sec-fetch-site")
        for pair in head.headers[canonicalForm: "cookie"].joined(separator: ";").split(separator: ";") {
            let words = pair.stripped.split(separator: "=", maxSplits: 1).map(String.init)
            if words.count == 2 { cookies[words[0]] = words[1] }
        }
        pageKey = head.headers.first(name: "x-page-key") ?? ""
        self.token = token
        self.wish = wish
        address = request.address
        peer = request.address
        client = BrowserName.of(userAgent: head.headers.first(name: "user-agent") ?? "")
        if head.headers["x-forwarded-proto"] == ["https"] { proof = head.headers[ServedDashboard.proofHeader].last }
        // A reverse proxy appends the address of its own client last.
        if proxies.contains(peer),
            let client = head.headers[canonicalForm: "x-forwarded-for"].last,
            AddressText.isValid(String(client))
        {
            address = String(client)
        }
    }
}

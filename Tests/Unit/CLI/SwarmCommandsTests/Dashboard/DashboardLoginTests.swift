import ClusterModel
import DashboardPage
import EngineFakes
import Foundation
import NIOHTTP1
import Synchronization
import Testing

@testable import Dashboard
@testable import Operations
@testable import StackClient
@testable import SwarmClient

extension ServedDashboard {
    /// At port 8443, or with host names behind a reverse proxy on this machine.
    static func sample(hostNames: [String] = [], proxies: [String] = ["127.0.0.1"]) -> ServedDashboard {
        var served = ServedDashboard()
        served.port = 8443
        served.hostNames = hostNames
        served.trustedProxies = hostNames.isEmpty ? [] : proxies
        return served
    }
}

/// The sessions of an enabled dashboard, and the pages that may use them.
@Suite struct DashboardLoginTests {
    private func fresh(hostNames: [String] = []) throws -> DashboardGuard {
        try DashboardGuard(.sample(hostNames: hostNames))
    }

    private func caller(
        _ wish: DashboardCaller.Wish = .cluster, session: String? = nil, host: String = "192.0.2.7:8443",
        origin: String? = nil
    ) -> DashboardCaller {
        DashboardCaller(
            isChange: wish == .login, host: host, origin: origin ?? "https://" + host,
            cookies: session.map { ["__Host-swarm-8443": $0] } ?? [:], wish: wish, peer: "127.0.0.1")
    }

    @Test func `Any number of browsers can log in, and out`() throws {
        var access = try fresh()
        #expect(access.judge(caller(.file)) == .admitted && access.judge(caller(.login)) == .admitted)
        #expect(access.judge(caller()) == .isOut && access.judge(caller(session: "former life")) == .isOut)
        for session in ["one", "two"] { access.admit(session, to: nil, at: .zero) }
        #expect(access.judge(caller(session: "one")) == .admitted && access.judge(caller(session: "two")) == .admitted)
        access.logOut(caller(session: "one"))
        #expect(access.judge(caller(session: "one")) == .isOut && access.judge(caller(session: "two")) == .admitted)
    }

    @Test func `Only the cookie of a browser that stays logged in outlasts the browser`() throws {
        let cookie = "__Host-swarm-8443=one; HttpOnly; SameSite=Strict; Path=/; Secure"
        #expect(try fresh().cookie(ofSession: "one", stays: false, for: caller()) == cookie)
        #expect(try fresh().cookie(ofSession: "one", stays: true, for: caller()) == cookie + "; Max-Age=2592000")
    }

    @Test func `The oldest seat is evicted at the limit`() throws {
        var access = try fresh()
        for number in 0...DashboardLimits.sessions { access.admit("\(number)", to: nil, at: .zero) }
        #expect(access.judge(caller(session: "0")) == .isOut)
        #expect(access.judge(caller(session: "1")) == .admitted)
    }

    /// Login CSRF: a foreign page could log a browser in to a session where the page's owner sees what is typed.
    @Test func `Other sites can link to the page but cannot log in`() throws {
        var access = try fresh()
        func isRefused(_ caller: DashboardCaller) -> Bool {
            if case .refused = access.judge(caller) { true } else { false }
        }
        var other = caller(.login, origin: "https://other.example")
        #expect(isRefused(other))
        other.origin = nil
        #expect(isRefused(other))
        var link = caller(.file)
        (link.origin, link.site) = (nil, "cross-site")
        #expect(!isRefused(link))
        link.wish = .cluster
        #expect(isRefused(link))
    }

    @Test(arguments: [
        ("swarm.example", "https://swarm.example", true), ("swarm.example:8443", "https://swarm.example:8443", true),
        // Proxies that replace `Host`, or drop its port.
        ("127.0.0.1:8000", "https://swarm.example", true), ("upstream", "https://swarm.example", true),
        ("panel.example", "https://panel.example:444", true), ("upstream", "https://panel.example", false),
        ("swarm.example", "https://other.example", false), ("swarm.example", "http://swarm.example", false),
        ("127.0.0.1:8000", "https://swarm.example:3000", false), ("swarm.example", "https://swarm.example:3000", false),
        ("other.example", "http://other.example", false),
    ])
    func `Behind a reverse proxy, only its own pages log in`(host: String, origin: String, isAdmitted: Bool) throws {
        var access = try fresh(hostNames: ["swarm.example", "panel.example:444"])
        #expect((access.judge(caller(.login, host: host, origin: origin)) == .admitted) == isAdmitted)
    }

    @Test(arguments: [
        ("192.0.2.5", true), ("192.0.2.6", false), ("172.18.9.1", true), ("172.19.0.1", false), ("127.0.0.1", false),
        ("fd00::9", true), ("fd01::9", false), ("", false),
    ])
    func `Behind a reverse proxy, nobody else is answered`(peer: String, isAdmitted: Bool) throws {
        let proxies = ["192.0.2.5", "172.18.0.0/16", "fd00::/64"]
        var access = try DashboardGuard(.sample(hostNames: ["swarm.example"], proxies: proxies))
        var visitor = caller(.file)
        visitor.peer = peer
        #expect((access.judge(visitor) == .admitted) == isAdmitted)
    }

    @Test func `With TLS, only an https origin is accepted`() throws {
        var access = try fresh()
        #expect(access.judge(caller(.login)) == .admitted)
        guard case .refused = access.judge(caller(.login, origin: "http://192.0.2.7:8443")) else {
            throw CommandFailure("a page without TLS")
        }
    }

    @Test(arguments: [
        ("Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0", "Firefox on Linux"),
        (
            "Mozilla/5.0 (Windows NT 10.0) AppleWebKit/537.36 Chrome/126.0.0.0 Safari/537.36 Edg/126.0",
            "Edge on Windows"
        ),
        (
            "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 Chrome/126.0 Mobile Safari/537.36",
            "Chrome on Android"
        ),
        ("Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) Version/17.5 Safari/604.1", "Safari on iPhone"),
        ("curl/8.14.1", "curl"), ("<script>", ""),
    ])
    func `A session is named after its browser`(userAgent: String, name: String) {
        #expect(BrowserName.of(userAgent: userAgent) == name)
    }

    @Test func `Plain HTTP requests are redirected to HTTPS`() {
        func answer(_ line: String) -> String {
            DashboardRedirect.answer(to: "GET /cluster HTTP/1.1\r\nAccept: */*\r\n\(line)\r\n\r\n")
        }
        for host in ["swarm.example:8443", "192.0.2.7", "[2001:db8::7]:8443"] {
            #expect(answer("Host: " + host).contains("Location: https://\(host)/"), "\(host)")
        }
        for line in ["Hos", "Host:", "Host: a b", "Host: other.example/", "Host: other.example:x"] {
            #expect(answer(line).hasPrefix("HTTP/1.1 400 ") && !answer(line).contains("Location"), "\(line)")
        }
    }
}

/// `swarmctl dashboard`, with curl(1) in place of a browser.
@Suite struct DashboardServiceTests {
    private let curl = CommandLineTool(path: "/usr/bin/curl")
    private static let openssl = CommandLineTool(path: "/usr/bin/openssl")
    private static let hasOpenSSL = ConditionTrait.enabled(if: openssl.isInstalled, "needs openssl: make test-deps")

    /// Creates a key and its certificate in a directory.
    private func makeCertificate(_ name: String, in folder: String, on engine: FakeEngine) async throws {
        let made = try await Self.openssl(
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
            "-subj", "/CN=\(name)", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", folder + "/key.pem", "-out",
            folder + "/cert.pem", on: engine)
        #expect(made.status == 0, "\(made)")
    }

    @Test(hasOpenSSL, .timeLimit(.minutes(5)))
    func `Over TLS, cluster data is served only to the browser with the link`() async throws {
        try await FakeEngine.serve { engine in
            let folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path
            try await makeCertificate("first", in: folder, on: engine)
            // The dashboard runs until the test types Enter.
            let line = """
                \(CommandLineTool.swarmctl.path) dashboard --listen 127.0.0.1:0 \
                --tls-cert \(folder)/cert.pem --tls-key \(folder)/key.pem & read word; kill $!
                """
            let session = try TerminalSession(CommandLineTool(path: "/bin/sh"), ["-c", line], on: engine)
            while !session.text.contains("\n") { try await Task.sleep(for: .milliseconds(5)) }
            let link = session.text.trimmingCharacters(in: .whitespacesAndNewlines)
            let address = String(link.prefix { $0 != "?" })
            #expect(address.hasPrefix("https://127.0.0.1:"), "\(address)")
            let jar = folder + "/cookies"
            func ask(_ path: String, _ options: String...) async throws -> String {
                let origin = "Origin: \(address.dropLast())"
                let common = ["-sS", "--cacert", folder + "/cert.pem", "-b", jar, "-c", jar, "-H", origin]
                let answer = try await curl.run(common + options + [address + path], on: engine)
                return answer.stdout + answer.stderr
            }
            #expect(try await ask("cluster").hasPrefix("open the link"))
            let plain = "http\(address.dropFirst("https".count))"
            let moved = try await curl("-sS", "-w", "%{redirect_url}", plain, on: engine)
            #expect(moved.stdout == address, "\(moved)")
            #expect(try await ask(String(link.dropFirst(address.count)), "-L") == DashboardFile.pageText)
            #expect(try await ask("cluster").contains(#""hasLogin":false"#))
            try session.type("\r")
            #expect(await session.end() == 0)
        }
    }

    @Test func `A stream ends with its session`() async throws {
        try await FakeEngine.serve { engine in
            let server = try DashboardServer(
                .sample(hostNames: ["swarm.example"]), loginSocket: "/nonexistent/login.sock")
            let seat = DashboardSeat(try EngineClient(host: "unix://\(engine.socketPath)", environment: [:]))
            server.access.withLock { $0.admit("one", to: seat, at: server.now) }
            func ask(_ method: String, _ path: String, cookie: String = "") async -> DashboardAnswer {
                var head = HTTPRequestHead(version: .http1_1, method: HTTPMethod(rawValue: method), uri: path)
                head.headers = ["Host": "127.0.0.1:8443", "Origin": "https://swarm.example", "Cookie": cookie]
                return await server.answer(to: DashboardRequest(head: head, address: "127.0.0.1"))
            }
            #expect(await ask("GET", "/events").status == .unauthorized)
            // A manager that cannot be asked logs nobody out.
            #expect(await ask("GET", "/events", cookie: "__Host-swarm-8443=other").status == .serviceUnavailable)
            let cookie = "__Host-swarm-8443=one"
            let events = await ask("GET", "/events", cookie: cookie)
            #expect(events.status == .ok && events.goesOn())
            _ = await ask("POST", "/logout", cookie: cookie)
            #expect(!events.goesOn())
        }
    }

    @Test(hasOpenSSL) func `A renewed certificate is used, a broken one is not`() async throws {
        try await FakeEngine.serve { engine in
            let folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path
            try await makeCertificate("first", in: folder, on: engine)
            let files = ["cert.pem", "key.pem"].map { folder + "/" + $0 }
            let certificate = try DashboardCertificate(certificate: files[0], key: files[1])
            let first = certificate.context
            #expect(try !certificate.readAgain() && certificate.context === first)
            let former = try Data(contentsOf: URL(fileURLWithPath: files[1]))
            try await makeCertificate("second", in: folder, on: engine)
            let renewed = try Data(contentsOf: URL(fileURLWithPath: files[1]))
            // Simulate a renewal that has written the certificate but not yet the key.
            try former.write(to: URL(fileURLWithPath: files[1]))
            #expect(throws: CommandFailure.self) { try certificate.readAgain() }
            #expect(try !certificate.readAgain() && certificate.context === first)
            try renewed.write(to: URL(fileURLWithPath: files[1]))
            #expect(try certificate.readAgain() && certificate.context !== first)
        }
    }

    @Test func `Incomplete options are refused`() async throws {
        try await FakeEngine.serve { engine in
            func refusal(_ options: String...) async throws -> String {
                let answer = try await CommandLineTool.swarmctl.run(["dashboard"] + options, on: engine)
                #expect(answer.status == 1, "\(answer)")
                return answer.stderr
            }
            #expect(try await refusal("--tls-cert", "cert.pem").contains("must be used together"))
            #expect(try await refusal("--host-name", "https://swarm.example").contains("without https://"))
            let text = try await refusal("enable", "--host-name", "swarm.example")
            #expect(text.contains("--trusted-proxy"), "\(text)")
        }
    }
}

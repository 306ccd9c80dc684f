import DashboardPage
import EngineFakes
import Foundation
import NIOHTTP1
import Testing

@testable import Dashboard
@testable import Operations
@testable import StackClient
@testable import SwarmClient

/// Password login.
@Suite struct DashboardLoginTests {
    private static let password = "correct horse battery"

    private func fresh(hostNames: [String] = [], isSecure: Bool = false) throws -> DashboardGuard {
        DashboardGuard(
            name: "8443", password: try DashboardPassword(Self.password), hostNames: hostNames, isSecure: isSecure)
    }

    private func caller(
        _ wish: DashboardCaller.Wish = .cluster, session: String? = nil, host: String = "192.0.2.7:8443",
        origin: String? = nil, address: String = "192.0.2.9"
    ) -> DashboardCaller {
        DashboardCaller(
            isChange: wish == .login, host: host, origin: origin ?? "http://" + host,
            cookies: session.map { ["swarm-8443": $0] } ?? [:], wish: wish, address: address)
    }

    private func logIn(
        _ access: inout DashboardGuard, _ session: String, _ password: String = Self.password, at now: Duration = .zero,
        from address: String = "192.0.2.9"
    ) -> DashboardGuard.Login {
        access.logIn(password, caller(.login, address: address), session: session, at: now)
    }

    @Test func `Any number of browsers can log in, and out`() throws {
        var access = try fresh()
        #expect(access.judge(caller(.file)) == .admitted && access.judge(caller(.login)) == .admitted)
        #expect(access.judge(caller()) == .isOut && access.judge(caller(session: "former life")) == .isOut)
        #expect(
            logIn(&access, "one") == .enters(cookie: "swarm-8443=one; HttpOnly; SameSite=Strict; Path=/"))
        _ = logIn(&access, "two")
        #expect(access.judge(caller(session: "one")) == .admitted && access.judge(caller(session: "two")) == .admitted)
        access.logOut(caller(session: "one"))
        #expect(access.judge(caller(session: "one")) == .isOut && access.judge(caller(session: "two")) == .admitted)
        // Logging in again ends the previous session.
        _ = access.logIn(Self.password, caller(.login, session: "two"), session: "three", at: .zero)
        #expect(access.judge(caller(session: "two")) == .isOut)
    }

    @Test func `Sessions expire, and the oldest is evicted at the limit`() throws {
        var access = try fresh()
        let day = Duration.seconds(DashboardLimits.sessionSeconds)
        _ = logIn(&access, "first")
        #expect(access.judge(caller(session: "first"), at: day - .seconds(1)) == .admitted)
        #expect(access.judge(caller(session: "first"), at: day) == .isOut)
        for number in 1...DashboardLimits.sessions { _ = logIn(&access, "\(number)") }
        #expect(access.judge(caller(session: "first")) == .isOut)
        #expect(access.judge(caller(session: "1")) == .admitted)
    }

    @Test func `Wrong passwords are rate-limited per client and globally`() throws {
        var access = try fresh()
        for _ in 0..<DashboardLimits.guesses { #expect(logIn(&access, "x", "wrong") == .isWrong) }
        // While rate-limited, even the correct password gets the same response.
        #expect(logIn(&access, "x") == .wait(seconds: 10))
        guard case .enters = logIn(&access, "x", from: "192.0.2.10") else { throw CommandFailure("others wait, too") }
        guard case .enters = logIn(&access, "x", at: .seconds(10)) else { throw CommandFailure("it waits for ever") }
        for number in 0..<DashboardLimits.guessesOfAll {
            _ = logIn(&access, "x", "wrong", at: .seconds(100), from: "198.51.100.\(number)")
        }
        #expect(logIn(&access, "x", at: .seconds(100), from: "192.0.2.10") == .wait(seconds: 1))
    }

    @Test func `The rate limiter treats an IPv6 /64 as one client`() {
        let client = LoginRateLimiter.client(at:)
        #expect(client("2001:db8:0:1::1") == client("2001:db8:0:1:ffff::2"))
        #expect(client("2001:db8:0:1::1") != client("2001:db8:0:2::1"))
        #expect(client("192.0.2.1") != client("192.0.2.2") && client("::ffff:192.0.2.1") != client("::ffff:192.0.2.2"))
    }

    /// Login CSRF: a foreign page could log a browser in to a session where the page's owner sees what is typed.
    @Test func `Other sites can link to the page but cannot log in`() throws {
        var access = try fresh()
        func isRefused(_ caller: DashboardCaller) -> Bool {
            if case .refused = access.judge(caller) { true } else { false }
        }
        var other = caller(.login, origin: "http://other.example")
        #expect(isRefused(other))
        other.origin = nil
        #expect(isRefused(other))
        var link = caller(.file)
        (link.origin, link.site) = (nil, "cross-site")
        #expect(!isRefused(link))
        link.wish = .cluster
        #expect(isRefused(link))
    }

    @Test func `Configured host names are accepted behind a reverse proxy`() throws {
        var access = try fresh(hostNames: ["Swarm.example"])
        func verdict(_ host: String, _ origin: String) -> DashboardGuard.Verdict {
            access.judge(caller(.login, host: host, origin: origin))
        }
        #expect(verdict("swarm.example", "https://swarm.example") == .admitted)
        #expect(verdict("swarm.example:8443", "https://swarm.example:8443") == .admitted)
        // A proxy that does not forward the original Host header.
        #expect(verdict("127.0.0.1:8000", "https://swarm.example") == .admitted)
        for (host, origin) in [
            ("other.example", "https://other.example"), ("swarm.example", "https://other.example"),
            ("127.0.0.1:8000", "https://127.0.0.1:8000"), ("127.0.0.1:8000", "https://swarm.example:3000"),
            ("swarm.example", "https://swarm.example:3000"),
        ] {
            guard case .refused = verdict(host, origin) else { throw CommandFailure("\(host) \(origin)") }
        }
        let cookie = access.logIn(
            Self.password, caller(.login, host: "swarm.example", origin: "https://swarm.example"), session: "one",
            at: .zero)
        #expect(
            cookie == .enters(cookie: "__Host-swarm-8443=one; HttpOnly; SameSite=Strict; Path=/; Secure"))
        var shown = caller(host: "swarm.example")
        shown.cookies = ["__Host-swarm-8443": "one"]
        #expect(access.judge(shown) == .admitted)
    }

    @Test func `With TLS, only an https origin is accepted`() throws {
        var access = try fresh(isSecure: true)
        #expect(access.judge(caller(.login, origin: "https://192.0.2.7:8443")) == .admitted)
        guard case .refused = access.judge(caller(.login)) else { throw CommandFailure("a page without TLS") }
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

    @Test func `A password must match in full, and a short one is rejected`() throws {
        let password = try DashboardPassword(Self.password + "\n")
        #expect(password.isSame(as: Self.password))
        for other in ["", "correct horse batter", "correct horse batterz", Self.password + "c", Self.password + "\n"] {
            #expect(!password.isSame(as: other), "\(other)")
        }
        #expect(throws: CommandFailure.self) { try DashboardPassword("short\n") }
    }

    @Test func `A password file readable by other users is rejected`() throws {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: file) }
        try Data((Self.password + "\n").utf8).write(to: file)
        chmod(file.path, 0o644)
        let failure = #expect(throws: CommandFailure.self) { try DashboardPassword(file: file.path) }
        #expect(failure?.message.hasSuffix("chmod 600 \(file.path)") == true)
        chmod(file.path, 0o600)
        #expect(try DashboardPassword(file: file.path).isSame(as: Self.password))
        #expect(throws: CommandFailure.self) { try DashboardPassword(file: file.path + ".missing") }
    }
}

/// `swarmctl dashboard --password-file`, with curl(1) in place of a browser.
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
    func `Over TLS, cluster data is served only while logged in`() async throws {
        try await FakeEngine.serve { engine in
            let folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path
            let password = folder + "/password"
            try Data("correct horse battery\n".utf8).write(to: URL(fileURLWithPath: password))
            chmod(password, 0o600)
            try await makeCertificate("first", in: folder, on: engine)
            // The dashboard runs until the test types Enter.
            let line = """
                \(CommandLineTool.swarmctl.path) dashboard --listen 127.0.0.1:0 --password-file \(password) \
                --tls-cert \(folder)/cert.pem --tls-key \(folder)/key.pem & read word; kill $!
                """
            let session = try TerminalSession(CommandLineTool(path: "/bin/sh"), ["-c", line], on: engine)
            while !session.text.contains("\n") { try await Task.sleep(for: .milliseconds(5)) }
            let address = session.text.trimmingCharacters(in: .whitespacesAndNewlines)
            #expect(address.hasPrefix("https://127.0.0.1:"), "\(address)")
            let jar = folder + "/cookies"
            func ask(_ path: String, _ options: String...) async throws -> String {
                let origin = "Origin: \(address.dropLast())"
                let common = ["-sS", "--cacert", folder + "/cert.pem", "-b", jar, "-c", jar, "-H", origin]
                let answer = try await curl.run(common + options + [address + path], on: engine)
                return answer.stdout + answer.stderr
            }
            #expect(try await ask("") == DashboardFile.pageText)
            #expect(try await ask("cluster") == "log in first\n")
            let plain = "http\(address.dropFirst("https".count))"
            let moved = try await curl("-sS", "-w", "%{redirect_url}", plain, on: engine)
            #expect(moved.stdout == address, "\(moved)")
            #expect(try await ask("login", "-d", #"{"password": "wrong"}"#) == "wrong password\n")
            #expect(try await ask("login", "-d", #"{"password": "correct horse battery"}"#) == "\n")
            #expect(try await ask("cluster").contains(#""hasLogin":true"#))
            #expect(try await ask("logout", "-d", "") == "\n")
            #expect(try await ask("cluster") == "log in first\n")
            try session.type("\r")
            #expect(await session.end() == 0)
        }
    }

    @Test func `A stream ends with its session`() async throws {
        try await FakeEngine.serve { engine in
            let server = DashboardServer(
                try EngineClient(host: "unix://\(engine.socketPath)", environment: [:]), name: "8000",
                password: try DashboardPassword("correct horse battery"))
            func ask(
                _ method: String, _ path: String, _ body: String = "", cookie: String = ""
            ) async -> DashboardAnswer {
                var head = HTTPRequestHead(version: .http1_1, method: HTTPMethod(rawValue: method), uri: path)
                head.headers = ["Host": "127.0.0.1:8000", "Origin": "http://127.0.0.1:8000", "Cookie": cookie]
                return await server.answer(to: DashboardRequest(head: head, body: Array(body.utf8)))
            }
            #expect(await ask("GET", "/events").status == .unauthorized)
            let login = await ask("POST", "/login", #"{"password": "correct horse battery"}"#)
            let set = try #require(login.fields.first { $0.0 == "Set-Cookie" }?.1)
            let cookie = String(set.prefix { $0 != ";" })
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

    @Test func `Passwords do not cross a network unencrypted`() async throws {
        try await FakeEngine.serve { engine in
            func refusal(_ options: String...) async throws -> String {
                let answer = try await CommandLineTool.swarmctl.run(["dashboard"] + options, on: engine)
                #expect(answer.status == 1, "\(answer)")
                return answer.stderr
            }
            let text = try await refusal("--listen", "0.0.0.0:0", "--password-file", "password")
            #expect(text.contains("--tls-cert FILE --tls-key FILE") && text.contains("--host-name NAME"), "\(text)")
            #expect(try await refusal("--tls-cert", "cert.pem").contains("must be used together"))
            let missing = engine.socketPath + ".password"
            #expect(try await refusal("--password-file", missing).contains("cannot read the password in \(missing)"))
            #expect(try await refusal("--host-name", "https://swarm.example").contains("without https://"))
        }
    }
}

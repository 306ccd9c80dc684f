import DashboardPage
import Testing

@testable import Dashboard

@Suite struct DashboardGuardTests {
    private static let cookie = "swarm-a=session"

    private func fresh() -> DashboardGuard { DashboardGuard(name: "a", token: "token", session: "session") }

    /// A guard that has already admitted its browser.
    private func opened() -> DashboardGuard {
        var access = fresh()
        _ = access.judge(DashboardCaller(isChange: false, host: "127.0.0.1:8000", token: "token"))
        return access
    }

    private func isRefused(_ verdict: DashboardGuard.Verdict) -> Bool {
        if case .refused = verdict { true } else { false }
    }

    @Test func `The link token admits one browser, once`() {
        var access = fresh()
        var caller = DashboardCaller(isChange: false, host: "127.0.0.1:8000")
        #expect(isRefused(access.judge(caller)))
        caller.token = "tokem"
        #expect(isRefused(access.judge(caller)))
        caller.token = "token"
        #expect(access.judge(caller) == .enters(cookie: Self.cookie + "; HttpOnly; SameSite=Strict; Path=/"))
        #expect(isRefused(access.judge(caller)))
        caller.token = nil
        caller.cookies = ["swarm-a": "session"]
        #expect(access.judge(caller) == .admitted)
        caller.cookies = ["swarm-b": "session"]
        #expect(isRefused(access.judge(caller)))
    }

    /// DNS rebinding: a foreign page can point its own name at this machine, and send requests as if it were the
    /// dashboard.
    @Test(arguments: [
        ("127.0.0.1:8000", true), ("localhost:8000", true), ("localhost", true), ("[::1]:8000", true),
        ("192.0.2.7:8000", true), ("dashboard.example:8000", false), ("127.0.0.1.example", false),
        ("localhost.example:80", false), ("::1", false), ("127.0.0.1:80:80", false), ("[dashboard]:80", false),
        ("", false), ("127.0.0.1:", false),
    ])
    func `The Host header must be an IP address or localhost`(host: String, isAllowed: Bool) {
        var access = opened()
        let caller = DashboardCaller(isChange: false, host: host, cookies: ["swarm-a": "session"])
        #expect(isRefused(access.judge(caller)) != isAllowed)
    }

    @Test func `Other pages of the same browser are refused`() {
        var access = opened()
        func caller(_ isChange: Bool, _ origin: String?, _ site: String?) -> DashboardCaller {
            DashboardCaller(
                isChange: isChange, host: "127.0.0.1:8000", origin: origin, site: site,
                cookies: ["swarm-a": "session"])
        }
        let own = "http://127.0.0.1:8000"
        #expect(access.judge(caller(true, own, "same-origin")) == .admitted)
        #expect(access.judge(caller(true, own, nil)) == .admitted)
        #expect(access.judge(caller(false, nil, "none")) == .admitted)
        // Pages on other ports of this machine share the cookies.
        for other in [
            caller(true, nil, nil), caller(true, "http://127.0.0.1:3000", nil), caller(true, "null", nil),
            caller(true, "https://127.0.0.1:8000", nil), caller(false, nil, "same-site"),
            caller(false, nil, "cross-site"), caller(false, "http://other.example", nil),
        ] { #expect(isRefused(access.judge(other)), "\(other)") }
    }

    @Test func `A mutating request cannot redeem the link token`() {
        var access = fresh()
        let caller = DashboardCaller(
            isChange: true, host: "127.0.0.1:8000", origin: "http://127.0.0.1:8000", token: "token")
        #expect(isRefused(access.judge(caller)))
    }

    @Test func `Secrets are long, and never the same`() {
        let secrets = (0..<50).map { _ in DashboardGuard.secret() }
        #expect(Set(secrets).count == 50 && secrets.allSatisfy { $0.count == 64 })
    }
}

@Suite struct DashboardRouteTests {
    private func route(_ method: String, _ path: String, _ body: String = "") -> DashboardRoute? {
        let parts = path.split(separator: "?", omittingEmptySubsequences: false).map(String.init)
        return DashboardRoute(method, parts[0], DashboardQuery(parts.dropFirst().joined()), Array(body.utf8))
    }

    @Test func `The requests of the page map to routes`() throws {
        for (path, name) in [("/", "page.html"), ("/page.js", "page.js")] {
            #expect(route("GET", path) == .file(try #require(DashboardFile(name))))
        }
        #expect(route("GET", "/cluster") == .cluster && route("GET", "/events") == .events(since: nil))
        #expect(route("GET", "/services/ab1") == .service("ab1"))
        let search = DashboardLogQuery(grep: "a&b ü", tail: 5, follows: false)
        #expect(route("GET", "/logs?task=ab1&grep=a%26b%20%C3%BC&tail=5&follow=0") == .logs(.task("ab1"), search))
        #expect(route("GET", "/curves?stack=my_shop&span=day") == .curves(.stack("my_shop"), .day))
        #expect(route("GET", "/logs?service=..%2Fswarm") == nil && route("GET", "/curves?span=year") == nil)
        #expect(route("POST", "/objects/secrets/ab1/remove", "{}") == .change(.remove(.secrets, id: "ab1")))
        #expect(route("GET", "/objects/configs/ab1") == .config("ab1") && route("GET", "/objects/secrets/ab1") == nil)
        #expect(route("POST", "/services/ab1/scale", #"{"replicas": 5}"#) == .change(.scale("ab1", to: 5)))
        #expect(route("POST", "/services/ab1/image", #"{"image": "web:2"}"#) == .change(.image("ab1", "web:2")))
        #expect(route("POST", "/services/ab1/rollback", "{}") == .change(.rollBack("ab1")))
        #expect(
            route("POST", "/nodes/ab1/availability", #"{"availability": "drain"}"#)
                == .change(.availability("ab1", "drain")))
    }

    @Test(arguments: [
        ("GET", "/info", ""), ("GET", "/services/../containers", ""), ("GET", "/services/a%2Fb", ""),
        ("GET", "//", ""), ("GET", "", ""), ("OPTIONS", "*", ""), ("GET", "cluster", ""), ("POST", "/cluster", "{}"),
        ("POST", "/", "{}"),
        ("DELETE", "/services/ab1", ""), ("POST", "/services/ab1/scale", #"{"replicas": -1}"#),
        ("POST", "/services/ab1/scale", "{}"), ("POST", "/services/ab1/scale", "5"),
        ("POST", "/services/ab1/image", #"{"image": ""}"#), ("POST", "/services/ab1/update", "{}"),
        ("POST", "/nodes/ab1/availability", #"{"availability": "gone"}"#), ("POST", "/nodes/ab1/rollback", "{}"),
    ])
    func `Other paths, methods and bodies match no route`(method: String, path: String, body: String) {
        #expect(route(method, path, body) == nil)
    }

    @Test(arguments: [
        ("127.0.0.1:0", "127.0.0.1", 0), ("[::1]:80", "::1", 80), ("0.0.0.0:8000", "0.0.0.0", 8000),
    ])
    func `A listen address is parsed into host and port`(text: String, host: String, port: Int) throws {
        let address = try #require(DashboardAddress(text))
        #expect(address.host == host && address.port == port)
    }

    @Test func `A listen address needs an IP address and a port`() {
        for text in ["localhost:80", "127.0.0.1", "127.0.0.1:x", ":80", "::1"] {
            #expect(DashboardAddress(text) == nil)
        }
        #expect(DashboardAddress("127.9.0.1:1")?.isLocal == true && DashboardAddress("0.0.0.0:1")?.isLocal == false)
        #expect(
            DashboardAddress("0.0.0.0:1")?.shownHost == "127.0.0.1" && DashboardAddress("[::]:1")?.shownHost == "::1")
    }
}

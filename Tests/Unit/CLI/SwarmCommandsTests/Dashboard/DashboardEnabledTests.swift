import ClusterModel
import NIOHTTP1
import Testing

@testable import Dashboard

/// The dashboard that managers serve after `dashboard enable`.
@Suite struct DashboardEnabledTests {
    private static let proof = String(repeating: "5a", count: 32)
    private static let door = [("X-Swarm-Door", proof), ("X-Forwarded-Proto", "https")]

    private func served(host: String) throws -> ServedDashboard {
        var served = ServedDashboard()
        let pair = try DashboardCertificate.selfSigned(host: nil)
        (served.host, served.port, served.proof) = (host, 8443, Self.proof)
        (served.certificate, served.key) = (pair.certificate, pair.key)
        return served
    }

    private func status(
        _ server: DashboardServer, _ path: String, host: String = "swarm.test", _ fields: [(String, String)] = [],
        body: String? = nil
    ) async -> UInt {
        let headers = HTTPHeaders([("Host", host), ("Origin", "https://" + host)] + fields)
        let head = HTTPRequestHead(version: .http1_1, method: body == nil ? .GET : .POST, uri: path, headers: headers)
        return await server.answer(to: DashboardRequest(head: head, body: Array((body ?? "").utf8))).status.code
    }

    @Test func `Behind the door, only requests that it has received by HTTPS are answered`() async throws {
        let server = try DashboardServer(try served(host: "swarm.test"), loginSocket: "/nonexistent/login.sock")
        #expect(await status(server, "/", Self.door) == 200)
        #expect(await status(server, "/cluster", Self.door) == 401)
        #expect(await status(server, "/", host: "other.test", Self.door) == 403)
        let refused = [
            [], [Self.door[0]], [Self.door[1]], [Self.door[0], ("X-Forwarded-Proto", "http")],
            [("X-Swarm-Door", Self.proof + "5a"), Self.door[1]], [("X-Swarm-Door", ""), Self.door[1]],
        ]
        for fields in refused { #expect(await status(server, "/", fields) == 403, "\(fields)") }
    }

    @Test func `It has no shared password and no rights of its own`() async throws {
        let server = try DashboardServer(try served(host: ""), loginSocket: "/nonexistent/login.sock")
        #expect(await status(server, "/", host: "nas.lan:8443") == 200)
        for password in ["", Self.proof] {
            #expect(await status(server, "/login", body: #"{"password":"\#(password)"}"#) == 401)
        }
        #expect(await status(server, "/cluster") == 401)
    }

    @Test func `With TLS, a cookie without the prefix does not count`() throws {
        var access = try DashboardGuard(.sample())
        var caller = DashboardCaller(isChange: false, host: "192.0.2.7:8443")
        access.admit("one", to: nil, at: .zero)
        caller.cookies = ["swarm-8443": "one", "swarm-8443-known": "a"]
        #expect(access.judge(caller) == .isOut && access.knownBrowser(of: caller) == nil)
        caller.cookies = ["__Host-swarm-8443": "one", "__Host-swarm-8443-known": "a"]
        #expect(access.judge(caller) == .admitted && access.knownBrowser(of: caller) == "a")
    }

    @Test func `A seat ends after an idle hour, and after a day of use`() {
        var sessions = DashboardSessions()
        for name in ["idle", "busy"] { sessions.open(name, seat: nil, at: .zero) }
        for seconds in stride(from: 1800, through: 24 * 3600, by: 1800) {
            let now = Duration.seconds(seconds)
            let open = ["idle", "busy"].map { sessions.entry($0, at: now) != nil }
            #expect(open == [seconds < 3600, seconds < 24 * 3600], "\(seconds)")
            sessions.noteUse(of: "busy", at: now)
            #expect(sessions.used(since: now) == ["busy"])
        }
    }
}

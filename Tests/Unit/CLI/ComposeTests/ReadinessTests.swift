import ClusterModel
import Compose
import SettingParsers
import Testing

@Suite struct ReadinessTests {
    private func readiness(_ lines: String) throws -> Readiness? { try Readiness(labels: try web(lines).spec.labels) }

    @Test func readinessBecomesLabels() throws {
        let spec = try web("x-readiness: {tcp: 5432, interval: 1s, timeout: 2s, retries: 4, start_period: 5m}").spec
        #expect(spec.labels["swarm.readiness.tcp"] == "5432" && spec.labels["swarm.readiness.start-period"] == "5m")
        #expect(
            try Readiness(labels: spec.labels)
                == Readiness(
                    .tcp(5432), interval: .seconds(1), timeout: .seconds(2), retries: 4, startPeriod: .seconds(300)))
        #expect(
            try readiness("x-readiness: {http: 8080/ready}")?.probe == .http(Readiness.HTTP(port: 8080, path: "/ready"))
        )
        #expect(
            try readiness("x-readiness: {http: {port: 80, path: /r, headers: {Host: shop}, status: [200, 401-403]}}")?
                .probe
                == .http(
                    Readiness.HTTP(
                        port: 80, path: "/r", headers: ["Host": "shop"], statuses: [200...200, 401...403])))
        #expect(try readiness("x-readiness: {}") == nil && readiness("x-readiness:") == nil)
    }

    /// A health check's `test` can be copied unchanged.
    @Test(arguments: [
        ("test -e /ready", ["CMD-SHELL", "test -e /ready"]), ("[/probe, a b]", ["CMD", "/probe", "a b"]),
        ("[CMD, /probe]", ["CMD", "/probe"]), ("[CMD-SHELL, test -e /ready]", ["CMD-SHELL", "test -e /ready"]),
    ])
    func commandsAreReadAsThoseOfHealthChecks(text: String, test: [String]) throws {
        #expect(try readiness("x-readiness: {exec: \(text)}")?.probe == .command(test))
    }

    @Test(arguments: [
        (
            "x-readiness: {tpc: 80}",
            "compose.yml:4:19: services.web.x-readiness.tpc is not one of http, tcp, exec, interval, timeout, retries, start_period"
        ),
        (
            "x-readiness: {http: {path: ready, port: 80}}",
            "compose.yml:4:32: services.web.x-readiness.http.path must begin with a slash, not \"ready\""
        ),
        (
            "x-readiness: {interval: 5s}",
            "compose.yml:4:18: services.web.x-readiness: one of the labels swarm.readiness.http, swarm.readiness.tcp, "
        ),
    ])
    func invalidProbesAreRejectedWithTheirPosition(lines: String, message: String) {
        #expect(fault(webFile(lines)).hasPrefix(message), "\(fault(webFile(lines)))")
    }

    @Test func aLaterFilesCommandTakesThePlaceOfAnEarlierOne() throws {
        let first = webFile("x-readiness: {exec: [probe, a], interval: 1s}")
        let second = webFile("x-readiness: {exec: [probe, b]}")
        let plan = try #require(try load(first, second).services.first)
        #expect(
            try Readiness(labels: plan.spec.labels)
                == Readiness(.command(["CMD", "probe", "b"]), interval: .seconds(1)))
    }
}

import ArgumentParser
import ClusterModel
import Compose
import DockerSchema
import Testing

@testable import StackClient
@testable import SwarmCommands

@Suite struct HTTPCommandTests {
    private func spec(_ name: String, _ labels: [String: String]) -> ServiceSpec {
        var docker = Docker.ServiceSpec(Name: name)
        docker.Labels = labels
        return ServiceSpec(routesOf: docker)
    }

    @Test func optionsChangeOnlyTheirLabels() throws {
        let current = ["swarm.http": "a.test", "swarm.http.auth": "users", "team": "x"]
        let changed = try HTTPOptions.parse(["--http", "b.test", "--http", "c.test"]).applied(to: current)
        #expect(changed == ["swarm.http": "b.test,c.test", "swarm.http.auth": "users", "team": "x"])
        #expect(try HTTPOptions.parse(["--no-http"]).applied(to: current) == ["team": "x"])
    }

    @Test func aKeyOfTSIGKeygenIsConverted() throws {
        let file = "key \"acme\" {\n\talgorithm hmac-sha256;\n\tsecret \"c2VjcmV0\";\n};\n"
        let request = try HTTPSet.parse(["--dns-key-file", "key", "--trusted-proxy", "none"]).request { _ in file }
        #expect(
            request.DNSKey == "hmac-sha256:acme:c2VjcmV0" && request.TrustedProxies == []
                && request.ProxyProtocol == nil)
    }

    @Test func aTokenFileHasATokenOrOptions() throws {
        #expect(try HTTPSet.credentials("c2Vj==\r\n") == ["auth_token": "c2Vj=="])
        #expect(try HTTPSet.credentials("Auth-Key = a=b\n\nauth_user=c\n") == ["auth_key": "a=b", "auth_user": "c"])
        #expect(throws: (any Error).self) { try HTTPSet.credentials("one\ntwo") }
    }

    @Test func theReportWaitsOnlyForWhatCanStillCome() {
        var status = Docker.HTTPStatus()
        status.Settings.ACMEDirectory = ACMESettings.defaultDirectory
        #expect(
            DoorReport(status: status).notices(before: spec("a", ["swarm.http": "a.example.com"]).httpClaims).count == 2
        )
        #expect(DoorReport(status: status).notices(before: spec("a", ["swarm.http": "a.test"]).httpClaims).count == 1)
        status.Routes = [
            .init(Host: "a.example.com", Path: "", Service: "a", Tasks: 1, Certificate: .init(Kind: .acme))
        ]
        status.Nodes = ["n1", "n2"].map {
            .init(ID: $0, Hostname: $0, Entry: true, Serving: false, Fault: "no haproxy")
        }
        var report = DoorReport(status: status)
        #expect(report.lines == ["https://a.example.com: waiting for its certificate, 1 task"] && !report.isPending)
        #expect(
            report.problems.first == "nodes n1, n2: no haproxy"
                && report.problems.last?.hasPrefix("no entry node") == true)
        report.status.Nodes[0].Serving = true
        #expect(report.isPending)
    }

    @Test func aTakenHostIsRefusedBeforehand() {
        let (web, other) = (spec("web", ["swarm.http": "a.test"]), spec("other", ["swarm.http": "a.test"]))
        #expect(
            RouteConflict.first(among: [web], [other], doorPorts: FrontDoor.ports)
                == "service web: a.test is already served by service 'other'")
        #expect(RouteConflict.first(among: [web], [], doorPorts: FrontDoor.ports) == nil)
    }

    @Test func servicesThatShareAHostChangeItsCertificateTogether() {
        var api = spec("api", ["swarm.http": "a.test", "swarm.http.path": "/api", "swarm.http.certificate": "old"])
        let web = spec("web", ["swarm.http": "a.test", "swarm.http.certificate": "new"])
        api.yieldRoutes(to: web, doorPorts: FrontDoor.ports)
        #expect(
            api.httpClaims.map(\.description) == ["a.test/api"]
                && web.httpConflict(with: api, doorPorts: FrontDoor.ports) == nil)
    }

    @Test(arguments: [("true", true), ("false", false), ("", false)])
    func aLabelThatIsNotUnderstoodTakesNoHostAway(enable: String, isRefused: Bool) throws {
        let text = """
            x-http: traefik
            services:
              web:
                image: web
                labels: [traefik.enable=\(enable), traefik.http.routers.a.rule=Host(`a.test`), traefik.http.routers.a.x=1]
            """
        let loader = ComposeLoader(stack: "s", environment: [:], folder: "/", readFile: { _ in [] })
        let plan = try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))])
        #expect(refusesLossOfHost(plan) == isRefused)
        #expect(RemovedPart.all(by: plan, of: []).isEmpty)
    }

    @Test(arguments: [
        ("x-htpp: a.test", true), ("deploy: {x-http: a.test}", true), ("x-htpp: a.test, x-http: []", false),
        ("x-host: a.test", false),
    ])
    func aMisspeltKeyTakesNoHostAway(settings: String, isRefused: Bool) throws {
        let text = "services: {web: {image: web, \(settings)}}"
        let loader = ComposeLoader(stack: "s", environment: [:], folder: "/", readFile: { _ in [] })
        let plan = try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))])
        #expect(refusesLossOfHost(plan) == isRefused)
    }

    private func refusesLossOfHost(_ plan: StackPlan) -> Bool {
        let deployed = Docker.ServiceSpec(spec("s_web", ["swarm.http": "a.test"]))
        return RemovedPart.all(by: plan, of: [deployed]).contains { $0.cause(in: plan) != nil }
    }
}

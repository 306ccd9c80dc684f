import ClusterModel
import Compose
import Testing

@Suite struct HTTPTests {
    private let users = "secrets:\n  users: {content: 'ann:$$5$$salt$$hash'}\n"

    private func labels(_ spec: ServiceSpec) -> [String: String] {
        spec.labels.filter { HTTPRoute.isLabel($0.key) && !$0.key.hasSuffix(".compress") }
    }

    @Test func onlyAServicesOwnRoutesAreCompressedUnasked() throws {
        let label = HTTPRoute.label(.compress, ofRoute: 1)
        #expect(try web("x-http: a.test").spec.labels[label] == "true")
        #expect(try web("x-http: {host: a.test, compress: false}").spec.labels[label] == "false")
        #expect(try traefik("").services[0].spec.labels[label] == nil)
    }

    @Test func everyFormBecomesLabels() throws {
        #expect(labels(try web("x-http: a.test").spec) == ["swarm.http": "a.test"])
        #expect(labels(try web("x-http: [a.test, b.test]").spec) == ["swarm.http": "a.test,b.test"])
        let spec = try web(
            "x-http: [a.test, {host: b.test, path: /api, strip_path: true, port: 90, certificate: false, headers: {A: b}}]"
        ).spec
        #expect(
            labels(spec) == [
                "swarm.http": "a.test", "swarm.http.2": "b.test", "swarm.http.2.path": "/api",
                "swarm.http.2.port": "90",
                "swarm.http.2.strip-path": "true", "swarm.http.2.certificate": "none",
                "swarm.http.2.headers": "[\"A: b\"]",
            ])
        #expect(spec.task.httpPorts == [0, 90])
    }

    @Test func aLoginNamesTheDeployedSecretAndSurvivesAnotherHost() throws {
        let plan = try load(webFile("x-http: {host: a.test, auth: users}") + users, webFile("x-http: b.test"))
        #expect(labels(plan.services[0].spec) == ["swarm.http": "b.test", "swarm.http.auth": plan.secrets[0].name])
        #expect(plan.secrets[0].name.hasPrefix("app_users-") && plan.services[0].secrets.isEmpty)
    }

    @Test(arguments: [
        ("{host: a.test, port: x}", "x-http.port: \"x\" is not a port"), ("{path: /a}", "x-http has no host"),
        ("{host: a.test, auth: }", "x-http.auth is empty"), ("{host: a.test, auth: nobody}", "is not declared"),
        ("{host: a.test, strip-path: true}", "is not one of host"), ("https://a.test", "leave out the scheme"),
        ("true", "must be a host"), ("{host: a.test, allow: }", "x-http.allow"),
        ("{host: a.test, allow: []}", "x-http.allow"), ("{host: a.test, forward_auth: }", "x-http.forward_auth"),
    ])
    func mistakesAreRefusedAtTheirPlace(value: String, reason: String) {
        let text = fault(webFile("x-http: \(value)"))
        #expect(text.contains("compose.yml:4") && text.contains(reason))
    }

    private func traefik(_ extra: String, asks: Bool = true) throws -> StackPlan {
        let lines = """
            labels:
              traefik.enable: "true"
              traefik.http.routers.a.rule: (Host(`a.test`) || Host(`b.test`)) && PathPrefix(`/api`)
              traefik.http.services.a.loadbalancer.server.port: 90
              \(extra)
            """
        return try load(webFile(lines) + (asks ? "x-http: traefik\n" : ""))
    }

    @Test func traefikLabelsAreTranslatedOnlyOnRequest() throws {
        #expect(
            labels(try traefik("").services[0].spec) == [
                "swarm.http": "a.test,b.test", "swarm.http.path": "/api", "swarm.http.port": "90",
            ])
        #expect(labels(try traefik("", asks: false).services[0].spec).isEmpty)
    }

    @Test(arguments: [
        "traefik.http.routers.a.middlewares: login", "traefik.http.routers.a.entrypoints: internal",
        "traefik.http.routers.a.tls.options: clients",
        "traefik.http.routers.b.rule: Host(`c.test`) && ClientIP(`10.0.0.1`)",
    ])
    func aServiceWithAnUnknownGuardIsNotPublished(label: String) throws {
        let plan = try traefik(label)
        #expect(labels(plan.services[0].spec).isEmpty)
        #expect(plan.warnings.contains { $0.description.contains("services.web is not published") })
    }
}

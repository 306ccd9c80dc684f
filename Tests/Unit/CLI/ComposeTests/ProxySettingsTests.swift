import ClusterModel
import Compose
import Testing

/// The top-level `x-http`: settings for Traefik and nginx-proxy become routes.
@Suite struct ProxySettingsTests {
    private static let login = "middlewares.m.basicauth.users=ann:$$5$$salt$$hash, bob:$$5$$salt$$other"

    private static func list(_ items: [String]) -> String {
        "[" + items.map { "'\($0)'" }.joined(separator: ", ") + "]"
    }

    /// A service with the router `a`, and further labels after `traefik.http.`.
    private static func routed(_ labels: [String], rule: String = "Host(`a.test`)") -> String {
        let all = ["traefik.enable=true"] + (["routers.a.rule=\(rule)"] + labels).map { "traefik.http." + $0 }
        return "{image: i, deploy: {labels: \(list(all))}}"
    }

    private func traefik(_ labels: [String], rule: String = "Host(`a.test`)", others: String = "") throws -> StackPlan {
        try load("x-http: traefik\nservices:\n  web: \(Self.routed(labels, rule: rule))\n  \(others)\n")
    }

    private func nginx(_ variables: [String], keys: String = "", others: String = "") throws -> StackPlan {
        let web = "{image: i, environment: \(Self.list(variables)), \(keys)}"
        return try load("x-http: nginx-proxy\nservices:\n  web: \(web)\n  \(others)\n")
    }

    private func routes(_ plan: StackPlan) throws -> [HTTPRoute] {
        try #require(plan.services.first { $0.key == "web" }).spec.httpRoutes
    }

    private func texts(_ headers: [HTTPRoute.Header]) -> [String] { headers.map { "\($0.name)=\($0.value)" } }

    private func expectRefusal(_ plan: StackPlan, _ reason: String) throws {
        #expect(try routes(plan).isEmpty && plan.secrets.isEmpty)
        let warning = try #require(plan.warnings.first { $0.message.hasPrefix("services.web is not published") })
        #expect(warning.message.contains(reason))
    }

    // MARK: Traefik

    @Test func prefixesHeadersAndProtocolsAreTranslated() throws {
        let headers = [
            "customRequestHeaders.X-User=", "customResponseHeaders.X-A=b", "frameDeny=true", "browserXssFilter=false",
            "customFrameOptionsValue=SAMEORIGIN", "contentTypeNosniff=true", "stsSeconds=60", "stsPreload=true",
        ]
        let plan = try traefik(
            headers.map { "middlewares.h.headers." + $0 } + [
                "routers.a.middlewares=s@swarm, h", "middlewares.s.stripprefix.prefixes=/other,/api",
                "services.a.loadbalancer.server.port=90", "services.a.loadbalancer.server.scheme=h2c",
            ], rule: "Host(`a.test`) && PathPrefix(`/api`, `/docs`)")
        let found = try routes(plan)
        #expect(found.map(\.path) == ["/api", "/docs"] && found.map(\.stripsPath) == [true, false])
        #expect(plan.warnings.isEmpty)
        for route in found {
            #expect(route.port == 90 && route.usesHTTP2 && texts(route.requestHeaders) == ["x-user="])
            #expect(
                texts(route.responseHeaders) == [
                    "strict-transport-security=max-age=60; preload", "x-a=b", "x-content-type-options=nosniff",
                    "x-frame-options=SAMEORIGIN",
                ])
        }
    }

    /// A service without a router, which defines the middleware `m`.
    private static func definer(_ name: String, allowing range: String, keys: String = "") -> String {
        let labels = ["traefik.enable=true", "traefik.http.middlewares.m.ipallowlist.sourcerange=\(range)"]
        return "\(name): {image: i, labels: \(list(labels)), \(keys)}"
    }

    @Test(arguments: ["m", "m@docker"], ["", "x-http: b.test"])
    func aMiddlewareServesTheOtherServices(name: String, keys: String) throws {
        let own = try traefik(["routers.a.middlewares=m", "middlewares.m.ipallowlist.sourcerange=10.0.0.0/8"])
        let others = ["a", "z"].map { Self.definer($0, allowing: "10.0.0.0/8", keys: $0 == "a" ? keys : "") }
        let plan = try traefik(["routers.a.middlewares=\(name)"], others: others.joined(separator: "\n  "))
        #expect(try routes(plan).count == 1 && routes(plan) == routes(own))
        #expect(plan.warnings.isEmpty)
    }

    @Test func aMiddlewareWithTwoDefinitionsServesOnlyTheirOwnServices() throws {
        let others = Self.definer("a", allowing: "10.0.0.0/8") + "\n  " + Self.definer("z", allowing: "0.0.0.0/0")
        try expectRefusal(traefik(["routers.a.middlewares=m"], others: others), "has different definitions")
        let own = ["routers.a.middlewares=m", "middlewares.m.ipallowlist.sourcerange=192.0.2.0/24"]
        #expect(try routes(traefik(own, others: others)) == routes(traefik(own)))
    }

    @Test(arguments: ["traefik.enable=false, ", ""])
    func theMiddlewaresOfAServiceThatIsNotEnabledServeNobody(label: String) throws {
        let other = "a: {image: i, labels: [\(label)traefik.http.middlewares.m.compress=true]}"
        try expectRefusal(traefik(["routers.a.middlewares=m"], others: other), "has traefik.enable=true")
    }

    @Test func traefikLendsItsMiddlewaresAlthoughItsDashboardIsNotPublished() throws {
        let labels = [
            "enable=true", "http.middlewares.m.ipallowlist.sourcerange=10.0.0.0/8",
            "http.routers.api.rule=Host(`t.test`)", "http.routers.api.service=api@internal",
        ]
        let other = "traefik: {image: i, labels: \(Self.list(labels.map { "traefik." + $0 }))}"
        let plan = try traefik(["routers.a.middlewares=m"], others: other)
        let own = try traefik(["routers.a.middlewares=m", "middlewares.m.ipallowlist.sourcerange=10.0.0.0/8"])
        #expect(try routes(plan).count == 1 && routes(plan) == routes(own))
    }

    @Test func whiteSpaceInAPathIsNotDropped() throws {
        try expectRefusal(traefik([], rule: "Host(`a.test`) && PathPrefix(`/a b`)"), "is not a path prefix")
    }

    @Test func aHostThatIsNamedTwiceIsRefused() {
        #expect(fault(webFile("x-http: [a.test, A.test]")).contains("a.test is already served by this service"))
    }

    @Test func aLoginBecomesASecret() throws {
        let plan = try traefik(["routers.a.middlewares=m", Self.login, "middlewares.m.basicauth.removeheader=true"])
        let (route, secret) = (try #require(try routes(plan).first), try #require(plan.secrets.first))
        #expect(route.auth == secret.name && texts(route.requestHeaders) == ["authorization="])
        let users = Array("ann:$5$salt$hash\nbob:$5$salt$other\n".utf8)
        #expect(secret.source == .created(labels: [StackLabels.namespace: "app"], data: users, isVersioned: true))
    }

    @Test(arguments: [
        (["routers.a.middlewares=m", "middlewares.m.retry.attempts=2"], "the middleware m is ignored"),
        (["services.a.loadbalancer.healthcheck.path=/up"], "loadbalancer.healthcheck is ignored"),
        (["routers.a.tls.domains[0].main=a.test"], "tls.domains of the router a is ignored"),
    ])
    func harmlessLabelsAreDroppedByName(labels: [String], warning: String) throws {
        let plan = try traefik(labels)
        #expect(try routes(plan).count == 1)
        #expect(plan.warnings.count == 1 && plan.warnings[0].message.contains(warning))
    }

    @Test(arguments: [
        (["ipallowlist.sourcerange=10.0.0.0/8", "ipallowlist.ipstrategy.depth=1"], "ipallowlist.ipstrategy.depth"),
        (["forwardauth.address=https://login.example.com"], "is not the address of a service"),
        (["forwardauth.address=http://a", "forwardauth.authrequestheaders=A"], "forwardauth.authrequestheaders"),
        (["compress=true", "forwardauth.address=http://login"], "forwardauth.address of the middleware m"),
        (["basicauth.users=ann:$$apr1$$salt$$hash"], "htpasswd -nB"),
        (["basicauth.users=ann:$$5$$salt$$hash", "basicauth.headerfield=X-User"], "basicauth.headerfield"),
        (["headers.allowedhosts=b.test"], "headers.allowedhosts"), (["headers.framedeny=maybe"], "headers.framedeny"),
        (["headers.framedeny=true", "headers.customresponseheaders.X-Frame-Options=a"], "two values"),
        (["stripprefix.prefixes=/api"], "not the router's PathPrefix"),
        (["redirectscheme.scheme=http"], "redirectscheme"),
    ])
    func otherMiddlewaresAreRefused(options: [String], reason: String) throws {
        try expectRefusal(traefik(["routers.a.middlewares=m"] + options.map { "middlewares.m." + $0 }), reason)
    }

    @Test(arguments: [
        (["routers.a.middlewares=m@file", "middlewares.m.compress=true"], "m@file of the router a is not defined"),
        (["services.a.loadbalancer.server.scheme=https"], "scheme=https"),
        (
            ["routers.b.rule=Host(`a.test`)", "routers.b.middlewares=m", "middlewares.m.headers.framedeny=true"],
            "two routes"
        ),
        (
            ["routers.b.rule=Host(`a.test`) && PathPrefix(`/b`)", "routers.b.middlewares=m", login],
            "only a part of a.test"
        ),
    ])
    func routersWithAnotherMeaningAreRefused(labels: [String], reason: String) throws {
        try expectRefusal(traefik(labels), reason)
    }

    @Test func addressesAndForwardAuthAreTranslated() throws {
        let plan = try traefik(
            [
                "routers.a.middlewares=m,n", "middlewares.m.ipAllowList.sourceRange=10.0.0.0/8, 192.0.2.7",
                "middlewares.n.forwardAuth.address=http://login:9091/verify",
                "middlewares.n.forwardAuth.trustForwardHeader=true",
                "middlewares.n.forwardAuth.authResponseHeaders=Remote-User",
            ], others: "login: {image: i, x-http: b.test}")
        let route = try #require(try routes(plan).first)
        #expect(route.allowed == ["10.0.0.0/8", "192.0.2.7"] && route.forwardAuthHeaders == ["remote-user"])
        #expect(route.forwardAuth?.description == "http://app_login:9091/verify" && plan.warnings.isEmpty)
    }

    @Test func aRouterThatOnlyRedirectsPublishesNothing() throws {
        let plan = try traefik([
            "routers.a.entrypoints=web", "routers.a.middlewares=m", "middlewares.m.redirectscheme.scheme=https",
            "routers.b.rule=Host(`a.test`) && PathPrefix(`/api`)", "routers.b.entrypoints=websecure",
        ])
        #expect(try routes(plan).map(\.path) == ["/api"])
    }

    @Test func aRefusedServiceClosesItsHostsOnly() throws {
        func admin(_ host: String) -> String {
            "admin: " + Self.routed(["routers.a.middlewares=login@file"], rule: "Host(`\(host)`) && Path(`/admin`)")
        }
        try expectRefusal(traefik([], others: admin("A.test")), "a.test that belong to services.admin")
        #expect(try routes(traefik([], others: admin("b.test"))).count == 1)
    }

    /// The service `office`, with a refused router and the middleware `tls`, which redirects.
    private static func office(_ rule: String?, _ keys: [String] = ["middlewares=login@file"], kind: String = "http")
        -> String
    {
        let router: [String] = keys + (rule.map { ["rule=\($0)"] } ?? [])
        let others = ["traefik.enable=true", "traefik.http.middlewares.tls.redirectscheme.scheme=https"]
        let labels: [String] = others + router.map { "traefik.\(kind).routers.o.\($0)" }
        return "office: {image: i, deploy: {labels: \(list(labels))}}"
    }

    @Test(arguments: [
        "PathPrefix(`/admin`)", "HostRegexp(`.+`)", "!Host(`b.test`)", "!(Host(`b.test`) && Path(`/`))",
        "Host(`b.test`) || PathPrefix(`/admin`)", "Path(`/a`) || Path(`/b`) && Host(`b.test`)", "Host(`*.test`)",
        "Header(`X-A`, `b.test`)", "Host(`b.test`",
    ])
    func aRouterWithoutAHostClosesAllHosts(rule: String) throws {
        try expectRefusal(traefik([], others: Self.office(rule)), "the router o of services.office is left out")
    }

    @Test func routersThatMayGuardCloseAllHosts() throws {
        for office in [
            Self.office(nil), Self.office("Path(`/admin`)", []), Self.office("Path(`/admin`)", ["priority=1000"]),
            Self.office("Path(`/admin`)", ["entrypoints=websecure", "middlewares=tls,login@file"]),
            Self.office("HostSNI(`*`)", ["entrypoints=websecure"], kind: "tcp"),
        ] {
            try expectRefusal(traefik(["routers.a.entrypoints=websecure"], others: office), "add Host(…) to that rule")
        }
        let named = Self.office("HostSNI(`a.test`)", [], kind: "tcp")
        try expectRefusal(traefik([], others: named), "a.test that belong to services.office")
    }

    @Test func routersThatCannotGuardCloseNoHost() throws {
        let all = "HostRegexp(`{host:.+}`)"
        for office in [
            Self.office(all, ["entrypoints=web", "middlewares=tls"]), Self.office(all, ["middlewares=tls"]),
            Self.office(all, ["priority=1", "middlewares=errors@file"]), Self.office(nil, ["tls=true"]),
            Self.office("HostSNI(`*`)", ["entrypoints=postgres"], kind: "tcp"),
            Self.office("(Path(`/a`) || !ClientIP(`10.0.0.1`)) && (Host(`b.test`) || Host(`c.test`))"),
        ] {
            #expect(try routes(traefik([], others: office)).count == 1, "\(office)")
        }
        let elsewhere = Self.office(all, ["entrypoints=web", "middlewares=redirect@file"])
        #expect(try routes(traefik(["routers.a.entrypoints=websecure"], others: elsewhere)).count == 1)
    }

    // MARK: nginx-proxy

    @Test func aServiceWithSeveralPortsClosesItsHosts() throws {
        let other = #"other: {image: i, environment: ['VIRTUAL_HOST_MULTIPORTS={"a.test": {"/admin": {"port": 81}}}']}"#
        try expectRefusal(nginx(["VIRTUAL_HOST=a.test"], others: other), "a.test that belong to services.other")
    }

    @Test func variablesAreTranslatedOnlyOnRequest() throws {
        let variables = [
            "VIRTUAL_HOST=a.org, B.org", "VIRTUAL_PORT=90", "VIRTUAL_PATH=/api/", "VIRTUAL_DEST=/",
            "VIRTUAL_PROTO=grpc",
            "LETSENCRYPT_HOST=a.org,b.org", "NETWORK_ACCESS=external", "VIRTUAL_ENV=/venv",
        ]
        let plan = try nginx(variables)
        let route = try #require(try routes(plan).first)
        #expect(route.hosts.map(\.description) == ["a.org", "b.org"] && route.certificate == .automatic)
        #expect(route.port == 90 && route.path == "/api" && route.stripsPath && route.usesHTTP2)
        #expect(texts(route.responseHeaders) == ["strict-transport-security=max-age=31536000"] && plan.warnings.isEmpty)
        #expect(try web("environment: \(Self.list(variables))").spec.httpRoutes.isEmpty)
        #expect(try routes(nginx(variables, keys: "x-http: c.test")).flatMap(\.hosts).map(\.description) == ["c.test"])
    }

    @Test func onlyNoHTTPSMeansPlainHTTP() throws {
        #expect(try routes(nginx(["VIRTUAL_HOST=a.org", "HTTPS_METHOD=nohttps"])).map(\.certificate) == [.none])
        let plan = try nginx(["VIRTUAL_HOST=a.org", "HTTPS_METHOD=noredirect", "LETSENCRYPT_EMAIL=a@a.org"])
        #expect(try routes(plan).map(\.certificate) == [.automatic])
        for text in ["LETSENCRYPT_EMAIL is ignored", "noredirect is ignored", "a.org is not in LETSENCRYPT_HOST"] {
            #expect(plan.warnings.contains { $0.message.contains(text) }, "\(text)")
        }
    }

    @Test(arguments: [
        "NETWORK_ACCESS=internal", "VIRTUAL_PROTO=https", "VIRTUAL_DEST=/b", "VIRTUAL_HOST_MULTIPORTS={}",
        "HTTPS_METHOD=nohttp", "EXTERNAL_HTTPS_PORT=8443",
    ])
    func otherVariablesAreRefusedByName(variable: String) throws {
        try expectRefusal(nginx(["VIRTUAL_HOST=a.test", variable]), String(variable.prefix { $0 != "=" }))
    }

    @Test func patternsAndClientCertificatesAreRefused() throws {
        try expectRefusal(nginx(["VIRTUAL_HOST=a.*"]), "is not a host name")
        try expectRefusal(nginx(["VIRTUAL_HOST=a.test", "VIRTUAL_PATH=~^/(a|b)/"]), "is not a path prefix")
        let label = "com.github.nginx-proxy.nginx-proxy.ssl_verify_client"
        try expectRefusal(nginx(["VIRTUAL_HOST=a.test"], keys: "labels: [\(label)=on]"), label)
    }

    @Test func theProxysFilesMayHoldRules() throws {
        func plan(_ image: String, _ target: String) throws -> StackPlan {
            try nginx(["VIRTUAL_HOST=a.test"], others: "other: {image: \(image), volumes: ['/srv/a:\(target)']}")
        }
        try expectRefusal(plan("i", "/etc/nginx/htpasswd/a.test"), "services.other mounts /etc/nginx/htpasswd/a.test")
        try expectRefusal(plan("i", "/etc/nginx/vhost.d"), "services.other mounts /etc/nginx/vhost.d")
        try expectRefusal(plan("nginxproxy/nginx-proxy", "/etc/nginx/conf.d"), "services.other mounts")
        #expect(try routes(plan("nginx", "/etc/nginx/conf.d")).count == 1)
    }
}

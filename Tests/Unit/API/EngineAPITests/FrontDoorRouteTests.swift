import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import ClusterAPI
@testable import EngineCore
@testable import EnginePorts

@Suite struct FrontDoorRouteTests {
    private let certificate = """
        -----BEGIN CERTIFICATE-----
        MIIBjDCCATKgAwIBAgIUOW7L2L8B14mm7tZiEOuu5HHPSikwCgYIKoZIzj0EAwIw
        ETEPMA0GA1UEAwwGYS50ZXN0MCAXDTI2MTIyNjAzMDAzMFoYDzIxMjYxMjAyMDMw
        MDMwWjARMQ8wDQYDVQQDDAZhLnRlc3QwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
        AARbub5/SlIzf+SGndTmvKlB7dM58bHs8uhQ9JRgnir3md93VJ3OlsekK8a97Aej
        9AGmoByIQxvuYDW3MfYgM4e3o2YwZDAdBgNVHQ4EFgQUW31Kymt8evVBFGmc3vA/
        B3ADoo4wHwYDVR0jBBgwFoAUW31Kymt8evVBFGmc3vA/B3ADoo4wDwYDVR0TAQH/
        BAUwAwEB/zARBgNVHREECjAIggZhLnRlc3QwCgYIKoZIzj0EAwIDSAAwRQIhALZk
        VTCQDvlpVDhMv91nKNMhKOkciQHYuFe5E4sjR/MiAiAMmK7rw1OOF3gaRpQTI8uY
        XgnswlUXsJSf58XTAscw+g==
        -----END CERTIFICATE-----

        """
    private let key = """
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgBpviPF9fAJULRtFH
        Wh1SSLfu419DzHYfu4MTYZxH0GOhRANCAARbub5/SlIzf+SGndTmvKlB7dM58bHs
        8uhQ9JRgnir3md93VJ3OlsekK8a97Aej9AGmoByIQxvuYDW3MfYgM4e3
        -----END PRIVATE KEY-----

        """
    private let otherKey = """
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg6z3eIiAECrkgWALw
        86JJR+V/DPg8sSS11XX6luAUr9ShRANCAAQWR/HIAybz5RWatQgeA5k+/su0RLYE
        lzLfPc4kWAe+3TRcPiGH+jnMMNL/c8pcY4E7VKSL9y5KIuHtbr8SmbzZ
        -----END PRIVATE KEY-----

        """

    private func spec(_ name: String, _ labels: [String: String], port: UInt16? = nil) -> Docker.ServiceSpec {
        var spec = ServiceSpec(name: name, labels: labels, task: TaskSpec(container: ContainerSpec(image: "web:1")))
        if let port { spec.ports = [PortConfig(targetPort: port, publishedPort: port)] }
        return Docker.ServiceSpec(spec)
    }

    private func store(_ name: String, _ text: String, _ client: TestClient) async throws {
        let secret = Docker.PayloadSpec(
            Name: name, Labels: [:], Data: DockerJSON.base64(Array(text.utf8)), isTemplate: false)
        #expect(try await client.send("POST", "/secrets/create", secret).status == 201)
    }

    @Test func settingsAreCheckedAndKeysAreNotReturned() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func post(_ json: String) async throws -> Int {
                Int(try await client.send("POST", "/swarm/http", raw: Array(json.utf8)).status)
            }
            for json in [
                #"{"TrustedProxies":["10.0.0.1\n"]}"#, #"{"ProxyProtocol":true}"#,
                #"{"ACMEDirectory":"http://ca.test"}"#, #"{"DNSHookCNAME":"yes"}"#,
                #"{"ACMECACert":"x"}"#, #"{"DNSHook":"hook"}"#, #"{"DNSServer":"ns.test"}"#, #"{"Pages":{"500":"x"}}"#,
            ] {
                #expect(try await post(json) == 400, "\(json)")
            }
            #expect(try await post(#"{"DNSServer":"ns.test","DNSKey":"hmac-sha256:acme:c2VjcmV0"}"#) == 200)
            #expect(try await post(#"{"TrustedProxies":["10.0.0.0/8"],"DNSHookCNAME":"ignore"}"#) == 200)
            let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
            #expect(status.Settings.DNSServer == "ns.test:53" && status.Settings.TrustedProxies == ["10.0.0.0/8"])
            #expect(status.Settings.DNSKey == nil && status.Settings.DNSKeyName == "acme")
            #expect(status.Settings.DNSHookCNAME == "ignore")
        }
    }

    @Test func otherPortsAreTakenInsteadOfTheStandardOnes() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func move(_ ports: String) async throws -> Int {
                Int(try await client.send("POST", "/swarm/http", raw: Array(#"{"Ports":[\#(ports)]}"#.utf8)).status)
            }
            func create(_ service: Docker.ServiceSpec) async throws -> Bool {
                try await client.send("POST", "/services/create", service).status == 201
            }
            for ports in ["8080", "8080,8080", "0,443", "30080,443"] { #expect(try await move(ports) == 400) }
            #expect(try await move("2377,443") == 409)
            #expect(try await create(spec("proxy", [:], port: 80)))
            #expect(try await move("8080,443") == 200)
            #expect(try await create(spec("web", ["swarm.http": "a.test"])))
            #expect(try await move("") == 409)
            let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
            #expect(status.Settings.Ports == [8080, 443] && status.Routes.map(\.PublishedPort) == [8080])
        }
    }

    @Test func theDashboardTakesOnlyAFreeNameOrPortAndKeepsItsKey() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func enable(host: String? = nil, port: UInt16? = nil, showing text: String = "first") async throws -> Int {
                var (settings, wish) = (Docker.HTTPSettings(), Docker.DashboardSettings(Enabled: true))
                (wish.Host, wish.Port, wish.Certificate, wish.Key) = (host, port, text, key)
                settings.Dashboard = wish
                return Int(try await client.send("POST", "/swarm/http", settings).status)
            }
            let web = spec("web", ["swarm.http": "a.test", "swarm.http.path": "/app"], port: 4101)
            #expect(try await client.send("POST", "/services/create", web).status == 201)
            for host in ["*.a.test", "192.0.2.7", "a b"] { #expect(try await enable(host: host) == 400) }
            for port: UInt16 in [0, 30080] { #expect(try await enable(port: port) == 400) }
            for port: UInt16 in [443, 2377, 4101] { #expect(try await enable(port: port) == 409) }
            #expect(try await enable(host: "A.test") == 409)
            #expect(try await enable(showing: certificate + key) == 400)
            #expect(try await enable(host: "b.test") != 200)
            let ingress = NetworkSpec(name: "ingress", isIngress: true)
            try await engine.cluster.apply([.create(.network(.init(id: NetworkID(value: 2), spec: ingress)))])
            for text in ["first", "second"] { #expect(try await enable(host: "b.test", showing: text) == 200) }
            let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
            let shown = try #require(status.Settings.Dashboard)
            #expect(shown.URL == "https://b.test" && shown.Certificate == "first" && shown.Key == nil)
            #expect(status.Routes.map(\.Service) == ["web", ServedDashboard.name])
        }
    }

    @Test func theDashboardBehindAProxyNeedsItsNameAndItsAddress() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func enable(_ address: String?, _ names: [String], _ proxies: [String]) async throws
                -> Docker.DashboardSettings?
            {
                var settings = Docker.HTTPSettings()
                var wish = Docker.DashboardSettings(Enabled: true)
                wish.Certificate = "first"
                wish.Key = key
                wish.ListenAddress = address
                wish.HostNames = names
                wish.TrustedProxies = proxies
                settings.Dashboard = wish
                guard try await client.send("POST", "/swarm/http", settings).status == 200 else { return nil }
                let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
                return status.Settings.Dashboard
            }
            let refused: [(String?, [String], [String])] = [
                (nil, ["a.test"], []), ("192.0.2.7", ["a.test"], []), ("127.0.0.1", [], ["192.0.2.5"]),
                ("localhost", [], []), ("127.0.0.1", ["https://a.test"], []), ("127.0.0.1", ["a.test:0"], []),
                ("127.0.0.1", ["*.a.test"], []), (nil, ["a.test"], ["proxy"]),
            ]
            for (address, names, proxies) in refused { #expect(try await enable(address, names, proxies) == nil) }
            let local = try await enable("127.0.0.1", ["A.test:443", "b.test"], [])
            #expect(local?.URL == "https://a.test" && local?.TrustedProxies == ["127.0.0.0/8", "::1"])
            #expect(try await enable(nil, ["a.test:444"], ["192.0.2.0/24"])?.URL == "https://a.test:444")
            let direct = try await enable("192.0.2.7", [], [])
            #expect(direct?.URL == "https://192.0.2.7:8443" && direct?.TrustedProxies == nil)
        }
    }

    /// The leader refuses these conflicts, which the fake engine does not look for.
    @Test func onlyTheDoorsPresentPortsConflictWithARoute() {
        let task = TaskSpec(container: ContainerSpec(image: "web:1"))
        var web = ServiceSpec(name: "web", labels: ["swarm.http": "a.test"], task: task)
        web.task.httpPorts = [80]
        for (port, doorPort): (UInt16, UInt16) in [(80, 80), (80, 8080), (8080, 8080), (8080, 80)] {
            var other = ServiceSpec(name: "other", labels: [:], task: task)
            other.ports = [PortConfig(targetPort: port, publishedPort: port)]
            let conflicts = [
                web.httpConflict(with: other, doorPorts: [doorPort, 443]),
                other.httpConflict(with: web, doorPorts: [doorPort, 443]),
            ]
            #expect(conflicts.compactMap { $0 }.count == (port == doorPort ? 2 : 0))
        }
    }

    @Test func oneProviderNeverGetsTheTokenOfAnother() throws {
        var (door, request) = (FrontDoor(), Docker.HTTPSettings())
        (request.DNSProvider, request.DNSZone) = ("cloudflare", "Example.com")
        request.DNSCredentials = ["auth_token": "secret"]
        try door.merge(request)
        #expect(door.acme.updatesDNS && door.acme.dnsProvider.zone == "example.com")
        func merged(_ change: (inout Docker.HTTPSettings) -> Void) -> FrontDoor? {
            var (next, request) = (door, Docker.HTTPSettings())
            change(&request)
            return (try? next.merge(request)) == nil ? nil : next
        }
        let refused = [
            merged { $0.DNSProvider = "hetzner" }, merged { $0.DNSHook = "/hook" }, merged { $0.DNSZone = "" },
            merged { $0.DNSCredentials = ["auth_token": "a\r\nb"] },
            merged { $0.DNSCredentials = ["auth_token": "secret", "api_url": "http://api.test"] },
        ]
        #expect(refused.allSatisfy { $0 == nil })
        let (renewed, removed) = (merged { $0.DNSCredentials = ["auth_token": "new"] }, merged { $0.DNSProvider = "" })
        #expect(try #require(renewed).acme.digest != door.acme.digest)
        #expect(removed == FrontDoor())
    }

    @Test func anOwnCertificateIsCheckedAndKept() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for (name, text) in [("good", certificate + key), ("mixed", certificate + otherKey), ("bare", certificate)]
            {
                try await store(name, text, client)
                let service = spec(
                    name,
                    ["swarm.http": "a.test,b.test", "swarm.http.path": "/" + name, "swarm.http.certificate": name])
                let answer = try await client.send("POST", "/services/create", service)
                #expect(answer.status == (name == "good" ? 201 : 400), "\(name)")
                guard name == "good" else { continue }
                let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
                #expect(
                    status.Routes.map(\.Certificate.Fault) == [
                        nil, "the certificate in the secret good is not for b.test",
                    ])
                #expect(try await client.send("DELETE", "/secrets/good").message.contains("is in use"))
                #expect(try await client.send("DELETE", "/services/good").status == 200)
            }
        }
    }

    @Test func servedHostsAreNotMovedToEntryNodesThatAreDown() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let lost = Node(
                id: NodeID(value: 78), spec: NodeSpec(role: .worker),
                description: NodeDescription(
                    hostname: "lost", resources: Resources(), engineVersion: EngineVersion.current.description),
                status: NodeStatus(state: .down))
            #expect(
                try await client.send("POST", "/services/create", spec("web", ["swarm.http": "a.test"])).status == 201)
            _ = try await engine.cluster.propose(Transaction([.create(.node(lost))], time: engine.cluster.now()))
            func label(_ name: String) async throws -> Int {
                var node: Docker.Node = try await client.get("/nodes/\(name)").decoded()
                node.Spec.Labels = [FrontDoor.entryLabel: "true"]
                let path = "/nodes/\(name)/update?version=\(node.Version.Index)"
                return Int(try await client.send("POST", path, node.Spec).status)
            }
            #expect(try await label("lost") == 400)
            #expect(try await label("n1") == 200)
            #expect(try await label("lost") == 200)
        }
    }

    @Test func portsAndHostsMoveInOneRequest() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.send("POST", "/services/create", spec("proxy", [:], port: 80)).status == 201)
            let web = spec("web", ["swarm.http": "a.test,b.test"])
            #expect(try await client.send("POST", "/services/create?portsFrom=proxy", web).status == 201)
            let next = spec("next", ["swarm.http": "b.test"])
            #expect(try await client.send("POST", "/services/create?portsFrom=web", next).status == 201)
            let status: Docker.HTTPStatus = try await client.send("GET", "/swarm/http").decoded()
            #expect(status.Routes.map { "\($0.Host) \($0.Service)" } == ["a.test web", "b.test next"])
        }
    }
}

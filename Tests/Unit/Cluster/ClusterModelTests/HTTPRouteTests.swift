import ClusterModel
import Primitives
import SettingParsers
import Testing

@Suite struct HTTPRouteTests {
    private func route(_ settings: [String: String], hosts: String = "shop.example.com") throws -> HTTPRoute {
        var labels = ["swarm.http": hosts]
        for (key, value) in settings { labels["swarm.http." + key] = value }
        return try #require(try HTTPRoute.all(in: labels).first)
    }

    @Test func labelsBecomeRoutesInTheOrderOfTheirNumbers() throws {
        let routes = try HTTPRoute.all(in: [
            "swarm.http.10": "*.b.example", "swarm.http.10.path": "//api/v1/", "swarm.http.10.port": "81",
            "swarm.http": "Shop.Example.com, a.example", "swarm.http.rate": "600/m", "swarm.httpd": "other",
        ])
        #expect(routes.map(\.number) == [1, 10])
        #expect(routes.flatMap(\.claims).map(\.description) == ["shop.example.com", "a.example", "*.b.example/api/v1"])
        #expect(routes.map(\.port) == [HTTPRoute.exposedPort, 81])
        #expect(routes[0].rate?.requests == 600 && routes[0].rate?.seconds == 60)
    }

    @Test(arguments: [
        ("path", "/a b"), ("path", "/a/../b"), ("path", "api"), ("path", "/a\nb"), ("port", "0"), ("protocol", "h3"),
        ("rate", "5"), ("rate", "-1/s"), ("strip-path", "true"), ("max-body", "x"), ("auth", ""), ("prot", "80"),
        ("headers", "X-A: 1\r\nX-B: 2"), ("headers", "X A: 1"), ("request-headers", "Content-Length: 0"),
        ("redirect-from", "http://a.example"), ("1.port", "80"), ("17", "a.example"),
    ])
    func anInvalidSettingIsRefusedWithItsLabel(key: String, value: String) {
        let failure = #expect(throws: Failure.self) { try route([key: value]) }
        #expect(failure?.message.hasPrefix("the label swarm.http.\(key)") == true)
    }

    /// Hosts go into the proxy's configuration without quoting.
    @Test(arguments: 0..<200 as Range<UInt64>) func anAcceptedHostHasOnlyPlainCharacters(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let pieces = ["a", "B", "0", ".", ".", "-", "*.", "*", " ", "\n", "$", "#", "\\", "'", "é", "\u{212a}"]
        let text = (0..<Int.random(in: 0..<4, using: &random)).compactMap { _ in pieces.randomElement(using: &random) }
        guard let host = try? HostName(text.joined()).description else { return }
        #expect(host.wholeMatch(of: /(\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?/.matchingSemantics(.unicodeScalar)) != nil)
    }

    @Test func onlyPublicNamesAreOrderedFromTheDefaultAuthority() throws {
        let claims = try route([:], hosts: "shop.example.com *.example.org shop.localhost web 192.0.2.1").claims
        var door = FrontDoor()
        #expect(claims.map(door.ordersCertificate) == [true, true, false, false, false])
        door.acme.directory = "https://ca.internal/directory"
        #expect(claims.map(door.ordersCertificate) == [true, true, true, true, false])
    }

    @Test func anOutdatedTaskIsReachedAtItsOnlyPort() throws {
        let route = try route(["port": "81"])
        #expect(route.port(among: [81: 81, 82: 82], besides: [route]) == 81)
        #expect(route.port(among: [HTTPRoute.exposedPort: 3000], besides: [route]) == 3000)
        #expect(route.port(among: [80: 80, 82: 82], besides: [route]) == nil)
        let guarded = try self.route(["port": "9000", "auth": "users"])
        #expect(route.port(among: [9000: 9000], besides: [route, guarded]) == nil)
    }

    @Test func theImageMustExposeExactlyOneTCPPort() throws {
        var spec = TaskSpec(container: ContainerSpec(image: "web"))
        #expect(try spec.exposedPort(among: []) == 0)
        spec.httpPorts = [HTTPRoute.exposedPort]
        #expect(try spec.exposedPort(among: ["53/udp", "8080/tcp"]) == 8080)
        let failure = #expect(throws: Failure.self) { try spec.exposedPort(among: ["443/tcp", "80"]) }
        #expect(failure?.message.contains("exposes the ports 80, 443") == true)
    }

    @Test func aPasswordFileHasOnlyHashesThatAreSafeAndQuick() throws {
        let hash = "$2y$05$" + String(repeating: "a", count: 53)
        #expect(
            try PasswordFile(Array("# users\r\nann:\(hash)\r\n\nbob:$6$s$h\n".utf8)).users.map(\.name) == [
                "ann", "bob",
            ])
        for line in [
            "ann:secret", "ann:$apr1$s$h", "ann:$2y$14$h", "ann:$6$rounds=9$s$h", "a b:\(hash)", "bob:\(hash)",
        ] {
            let failure = #expect(throws: Failure.self) { try PasswordFile(Array("bob:\(hash)\n\(line)".utf8)) }
            #expect(failure?.message.hasPrefix("line 2 ") == true)
        }
    }
}

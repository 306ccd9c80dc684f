import ClusterModel
import Primitives
import Testing

@Suite struct ProtectionTests {
    private func route(_ settings: [String: String]) throws -> HTTPRoute {
        var labels = ["swarm.http": "a.test"]
        for (key, value) in settings { labels["swarm.http." + key] = value }
        return try HTTPRoute.all(in: labels)[0]
    }

    @Test func protectionsAreStoredAsLabels() throws {
        var spec = ClusterSpec(labels: ["a": "b"])
        spec.protections = .all
        let labels = ["a": "b", "swarm.protection.ingress": "true", "swarm.protection.apparmor": "true"]
        #expect(try ClusterSpec(serialized: spec.serialized()) == spec)
        var stored = labels
        #expect(Protections(takenFrom: &stored) == .all && stored == ["a": "b"])
    }

    @Test func guardsAreReadInTheirStandardForm() throws {
        let route = try route([
            "allow": "192.0.2.7/24, 2001:DB8::1", "forward-auth": "http://shop_auth?x=1",
            "forward-auth-headers": "Remote-User,Remote-Email",
        ])
        #expect(route.allowed == ["192.0.2.0/24", "2001:db8::1"])
        #expect(route.forwardAuth?.description == "http://shop_auth:80/?x=1")
        #expect(route.forwardAuthHeaders == ["remote-user", "remote-email"])
    }

    @Test(arguments: [
        ["allow": ""], ["allow": "example.com"], ["allow": "10.0.0.0/33"], ["forward-auth": ""],
        ["forward-auth": "https://auth"], ["forward-auth": "http://auth.example.com"],
        ["forward-auth": "http://192.0.2.1"], ["forward-auth": "http://a:0"], ["forward-auth": "http://a:1@b"],
        ["forward-auth": "http://a/b c"], ["forward-auth": "http://a/\r\nb"], ["forward-auth-headers": "A"],
        ["forward-auth": "http://a", "forward-auth-headers": "Content-Length"],
    ])
    func otherGuardsAreRefused(settings: [String: String]) {
        #expect(throws: Failure.self) { try route(settings) }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func anAcceptedAddressReadsTheSameAgain(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pieces = ["a", "b_", ":", "80", "/", "?", "@", ".", " ", "#", "%", "\n", "é"]
        for _ in 0..<2000 {
            let words = (0..<Int.random(in: 0...6, using: &random)).compactMap { _ in
                pieces.randomElement(using: &random)
            }
            guard let auth = try? ForwardAuth("http://" + words.joined()) else { continue }
            #expect(try ForwardAuth(auth.description) == auth)
            #expect(auth.description.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f } && !auth.service.contains("."))
        }
    }
}

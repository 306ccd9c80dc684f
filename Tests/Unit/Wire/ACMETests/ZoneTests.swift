import Primitives
import Testing

@testable import ACME

/// The messages were exchanged with BIND 9.18.
@Suite struct ZoneTests {
    private static let key = "hmac-sha256:acme:c2VjcmV0IG9mIHRoZSBsYWIncyBuYW1lIHNlcnZlciE="

    private func signedUpdate() throws -> (message: [UInt8], mac: [UInt8]) {
        let update = try ZoneMessage.update(
            zone: "lab.test", name: "_acme-challenge.a.lab.test", text: "value", adds: true, id: 7)
        return try TransactionKey(ZoneTests.key).sign(update, seconds: 1_798_254_031)
    }

    private func response() throws -> [UInt8] {
        let text =
            "0007a8000001000000000001036c6162047465737400000600010461636d650000fa00ff00000000003d0b686d61632d736861"
            + "3235360000006b2f2dcf012c00203c34ba73b385c42f82aad98925a3d0bffc43bfd2ee76eb670a4694d7caf32f00000700000000"
        return try #require(Hexadecimal.bytes(of: text))
    }

    @Test func anUpdateIsSignedAsTheServerExpects() throws {
        let accepted =
            "000728000001000000010001036c6162047465737400000600010f5f61636d652d6368616c6c656e67650161036c616204746573"
            + "7400001000010000003c00060576616c75650461636d650000fa00ff00000000003d0b686d61632d7368613235360000006b2f"
            + "2dcf012c0020055ceb25f2081161eac2aed7733a2e4a217c5e67ebf977a90d13975eba1eb0c3000700000000"
        #expect(Hexadecimal.text(of: try signedUpdate().message) == accepted)
    }

    @Test func onlyTheServersOwnAnswerIsBelieved() throws {
        let (key, mac, bytes) = (try TransactionKey(ZoneTests.key), try signedUpdate().mac, try response())
        try key.verify(ZoneResponse(bytes), requestMAC: mac)
        var forged = bytes
        forged[13] ^= 1
        #expect(throws: Failure.self) { try key.verify(ZoneResponse(forged), requestMAC: mac) }
        for count in bytes.indices {
            #expect(throws: Failure.self) { try ZoneResponse(Array(bytes.prefix(count))) }
        }
        // No damage may trap.
        for index in bytes.indices {
            var damaged = bytes
            damaged[index] ^= 0xff
            try? key.verify(ZoneResponse(damaged), requestMAC: mac)
        }
    }

    @Test func theZoneIsReadFromANegativeAnswer() throws {
        let text =
            "0007850300010000000100000f5f61636d652d6368616c6c656e67650162036c616204746573740000060001036c616204746573"
            + "740000060001000000000020026e73c02c04726f6f74c02c000000040000003c0000003c0000003c00000001"
        let response = try ZoneResponse(try #require(Hexadecimal.bytes(of: text)))
        #expect(response.records.map(\.name) == ["lab.test"])
        #expect(response.targets(.soa, of: "lab.test") == ["ns.lab.test"])
    }

    /// Answers like a server with the zones `lab.test` and `proofs.test`.
    private func answer(for name: String) throws -> ZoneResponse {
        func record(_ owner: String, _ kind: ZoneMessage.Kind, _ target: String) throws -> ZoneResponse {
            let (label, data) = (try ZoneMessage.encoded(owner), try ZoneMessage.encoded(target))
            let fields = ZoneMessage.shorts(kind.rawValue, 1, 0, 0, UInt64(data.count))
            return try ZoneResponse(ZoneMessage.shorts(7, 0x8400, 0, 1, 0, 0) + label + fields + data)
        }
        if name == "_acme-challenge.own.lab.test" { return try record(name, .cname, "own.proofs.test") }
        if name.hasSuffix(".apps.lab.test") { return try record(name, .cname, "balancer.elsewhere.test") }
        guard let zone = ["lab.test", "proofs.test"].first(where: { name.hasSuffix($0) }) else {
            return try ZoneResponse(ZoneMessage.shorts(7, 0x8005, 0, 0, 0, 0))
        }
        return try record(zone, .soa, "ns.lab.test")
    }

    @Test func anAliasIsFollowedUnlessItIsAWildcards() async throws {
        for name in ["_acme-challenge.lab.test", "_acme-challenge.apps.lab.test", "_acme-challenge.a.apps.lab.test"] {
            let place = try await ZoneServer.locate(name) { try answer(for: $0) }
            #expect(place.zone == "lab.test" && place.name == name)
        }
        let place = try await ZoneServer.locate("_acme-challenge.own.lab.test") { try answer(for: $0) }
        #expect(place.zone == "proofs.test" && place.name == "own.proofs.test")
    }

    @Test func aLoopOfPointersIsRefused() {
        #expect(throws: Failure.self) {
            try ZoneResponse([0, 7, 0x80, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 12, 0, 6, 0, 1])
        }
    }

    @Test func aHookGetsTheTargetOfAnAlias() async {
        for (name, expected) in [("own", "own.proofs.test"), ("apps", "_acme-challenge.apps.lab.test")] {
            let target = await ZoneServer.target(of: "_acme-challenge.\(name).lab.test") { try answer(for: $0) }
            #expect(target == expected)
        }
    }
}

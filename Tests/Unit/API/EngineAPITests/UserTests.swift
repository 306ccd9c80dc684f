import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import EngineCore
@testable import EnginePorts
@testable import UserAPI

struct UserTests {
    private static let key =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICgnMWKumZkGCEmKBlWgFRNV2nsG9MufBlGqvw5EZ0kq ada@laptop"
    private let now = Timestamp(nanoseconds: 1_790_000_000_000_000_000)

    private func user(
        _ user: User = User(id: UserID(value: 1), name: "ada"), in tables: ClusterTables = ClusterTables(),
        _ edit: (inout AccessJSON.UserChange) -> Void
    ) throws -> User {
        var (user, change) = (user, AccessJSON.UserChange())
        edit(&change)
        try user.apply(change, invitation: [7], in: tables, at: now)
        return user
    }

    private func tables(_ users: User...) async throws -> ClusterTables {
        let cluster = FakeCluster()
        _ = try await cluster.propose(Transaction(users.map { .create(.user($0)) }, time: now))
        return try await cluster.tables()
    }

    @Test func aUserHasExactlyOneKindOfRole() throws {
        #expect(throws: Failure.self) { try user { _ in } }
        #expect(throws: Failure.self) { try user { ($0.Admin, $0.AddView) = (true, ["*"]) } }
        let deployer = try user { ($0.AddDeploy, $0.AddView) = (["shop*", "blog", "blog"], ["*"]) }
        #expect(deployer.rights == .limited(deploy: ["blog", "shop*"], view: ["*"]))
        let administrator = try user(deployer) { $0.Admin = true }
        #expect(administrator.rights == .administrator && administrator.deploy.isEmpty)
        #expect(throws: Failure.self) { try user(administrator) { $0.Admin = false } }
        #expect(throws: Failure.self) { try user(administrator) { $0.AddView = ["a"] } }
        #expect(throws: Failure.self) { try user(deployer) { $0.RemoveDeploy = ["shop"] } }
    }

    @Test(arguments: ["", "a,b", "a b", "sh?p", "é", String(repeating: "a", count: 101)])
    func malformedPatternsAreRefused(pattern: String) {
        #expect(throws: Failure.self) { try user { $0.AddDeploy = [pattern] } }
    }

    @Test(arguments: ["", "root", "git", "Ada", "-a", "a/b", "a b", "cn=a", "é", String(repeating: "a", count: 65)])
    func malformedAndReservedNamesAreRefused(name: String) {
        #expect(throws: Failure.self) { try User.checkName(name) }
    }

    @Test(arguments: [-1, Int64.max])
    func validitiesAreBounded(seconds: Int64) {
        #expect(throws: Failure.self) { try user { ($0.Admin, $0.ExpiresInSeconds) = (true, seconds) } }
        #expect(throws: Failure.self) { try user { ($0.Admin, $0.InviteForSeconds) = (true, seconds) } }
    }

    @Test func anInvitationNeedsTheListenerUntilItEnds() throws {
        let invited = try user { ($0.Admin, $0.InviteForSeconds) = (true, 60) }
        #expect(invited.usesTLS(at: now + .seconds(59)) && !invited.usesTLS(at: now + .seconds(60)))
        #expect(try user(invited) { $0.InviteForSeconds = 0 }.invitation == nil)
        #expect(try !user { ($0.Admin, $0.AddSSHKeys) = (true, [UserTests.key]) }.usesTLS(at: now))
    }

    @Test func aKeyIdentifiesOneUserByOneWay() async throws {
        let ada = try user { ($0.Admin, $0.AddSSHKeys) = (true, [UserTests.key, UserTests.key]) }
        // The fingerprint is that of `ssh-keygen -l`.
        #expect(
            AccessJSON.User(ada, at: now).Keys.map(\.Fingerprint) == [
                "SHA256:tpKe/Ayd0GH3YwodJUFdyfNihufEOl1/cT/ykjRJI7U"
            ])
        let (state, digest) = (try await tables(ada), ada.keys[0].digest)
        #expect(try Grant(key: digest, isSSH: true, in: state, at: now).name == "ada")
        #expect(throws: Failure.self) { try Grant(key: digest, isSSH: false, in: state, at: now) }
        var bob = User(id: UserID(value: 2), name: "bob")
        #expect(throws: Failure.self) {
            try user(bob, in: state) { ($0.Admin, $0.AddSSHKeys) = (true, [UserTests.key]) }
        }
        bob.keys = ada.keys
        let both = try await tables(ada, bob)
        #expect(throws: Failure.self) { try Grant(key: digest, isSSH: true, in: both, at: now) }
    }

    @Test func aGrantEndsWithItsUserItsKeyItsRightsOrItsTime() throws {
        let ada = try user { ($0.AddView, $0.AddSSHKeys, $0.ExpiresInSeconds) = (["a"], [UserTests.key], 60) }
        let grant = try Grant(ada, key: ada.keys[0].digest, at: now)
        try grant.check(try user(ada) { $0.InviteForSeconds = 5 }, at: now + .seconds(59))
        #expect(throws: Failure.self) { try grant.check(ada, at: now + .seconds(60)) }
        let others = [
            nil, try user(ada) { $0.AddView = ["b"] },
            try user(ada) { $0.RemoveKeys = ["SHA256:tpKe/Ayd0GH3YwodJUFdyfNihufEOl1/cT/ykjRJI7U"] },
        ]
        for other in others { #expect(throws: Failure.self) { try grant.check(other, at: now) } }
    }

    @Test(
        arguments: [
            ("Swarm.Example.com", "swarm.example.com:2374"), ("10.0.0.1:443", "10.0.0.1:443"),
            ("fd00::1", "[fd00::1]:2374"),
            ("[fd00::1]", "[fd00::1]:2374"), ("[fd00::1]:9", "[fd00::1]:9"), ("", nil), ("a:0", nil), ("a:", nil),
            ("a,b", nil), ("*.a", nil), ("a..b", nil), ("[a]:1", nil), ("tcp://a", nil), ("a:65536", nil),
        ] as [(String, String?)])
    func addresses(text: String, expected: String?) {
        #expect((try? UserAddress(text, defaultPort: 2374))?.description == expected)
    }

    @Test func damagedInvitationsAndKeysAreRefusedOrReadAsTheyAreWritten() throws {
        let invitation = Invitation(
            authorityDigest: Array(1...32), secret: String(repeating: "5e", count: 16),
            addresses: try ["my-host:1", "[fd00::1]:2"].map { try UserAddress($0, defaultPort: nil) })
        #expect(try Invitation(parsing: " \(invitation)\n") == invitation)
        var random = SeededRandom(seed: 51)
        func damaged(_ text: String) -> String {
            var letters = Array(text)
            let start = Int.random(in: letters.indices, using: &random)
            let end = min(letters.count, start + Int.random(in: 0...40, using: &random))
            letters.replaceSubrange(start..<end, with: "-,:[]= \"A0é".shuffled(using: &random).prefix(start % 3))
            return String(letters)
        }
        for _ in 0..<2000 {
            do throws(Failure) {
                let read = try Invitation(parsing: damaged(invitation.description))
                #expect((try? Invitation(parsing: read.description)) == read)
            } catch { #expect(!error.message.contains("5e5e")) }
            if let key = try? SSHPublicKey(parsing: damaged(UserTests.key)) {
                #expect(try SSHPublicKey(parsing: key.text).bytes == key.bytes && !key.text.contains("\""))
            }
        }
    }

    @Test(arguments: [
        "-----BEGIN OPENSSH PRIVATE KEY-----", "no-pty " + key, "ssh-rsa" + key.dropFirst(11), String(key.prefix(60)),
    ])
    func onlyPlainPublicKeysAreRead(line: String) {
        #expect(throws: Failure.self) { try SSHPublicKey(parsing: line) }
    }

    @Test func accountsAreFoundByTheirNumber() {
        let passwords = "root:x:0:0::/:/bin/sh\nbroken\nada:x:1000:7::/:/bin/sh\n"
        #expect(LocalPeer.account(1000, in: passwords) == "ada" && LocalPeer.account(7, in: passwords) == nil)
    }
}

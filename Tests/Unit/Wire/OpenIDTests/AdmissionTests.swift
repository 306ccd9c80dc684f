import ClusterModel
import DockerSchema
import Primitives
import Testing

@testable import OpenID

struct AdmissionTests {
    private var provider: SampleProvider
    private var users: [User] = [User(id: UserID(value: 1), name: "ada")]
    private var blocked: [BlockedPerson] = []
    private var logins: UInt8 = 10

    init() throws { provider = try SampleProvider() }

    private func admit(_ person: ProviderPerson) throws -> Admission {
        try Admission(
            of: person, by: provider.attempt, users: users, blocked: blocked, id: UserID(value: UInt128(logins)),
            isAllowed: { $0 != "root" }, at: SampleProvider.now)
    }

    /// Stores the user, as a manager does.
    @discardableResult
    private mutating func logIn(_ claims: [String: JSONValue] = [:], invitation: [UInt8] = []) throws -> Admission {
        logins += 1
        try provider.begin(logins, invitation: invitation)
        let admission: Admission = try admit(try provider.person(claims))
        users.removeAll { $0.id == admission.user.id || $0.id == admission.replaced?.id }
        users.append(admission.user)
        return admission
    }

    private mutating func invite(_ name: String, digest: [UInt8]) {
        var user: User = User(id: UserID(value: 2), name: name)
        user.view = ["blog"]
        user.provider = ProviderAccount()
        user.provider?.isInvited = true
        user.provider?.invitation = OneTimeSecret(digest: digest, expiresAt: SampleProvider.now + .seconds(1))
        users.append(user)
    }

    @Test mutating func `A person is their subject, and never another user of their name`() throws {
        let first: User = try logIn().user
        #expect(first.name == "ada-2" && first.deploy == ["shop"])
        #expect(try logIn(["preferred_username": .string("eve")]).user.id == first.id)
        #expect(try logIn(["sub": .string("u2")]).user.name == "ada-3")
        #expect(try logIn(["sub": .string("u3"), "preferred_username": .string("root")]).user.name == "root-2")
        let odd: [String: JSONValue] = [
            "sub": .string("u4"), "preferred_username": .string("李"), "email": .string("_Bo Li+x@example.com"),
        ]
        #expect(try logIn(odd).user.name == "bo-li-x@example.com")
    }

    @Test mutating func `The groups of each login give the rights`() throws {
        let both: User = try logIn(["groups": SampleProvider.list(["staff", "shop", "other"])]).user
        #expect(both.deploy == ["shop"] && both.view == ["*"] && both.provider?.groups == ["shop", "staff"])
        let promoted: User = try logIn(["groups": SampleProvider.list(["shop", "ops"])]).user
        #expect(promoted.isAdministrator && promoted.deploy.isEmpty)
        let lost: Admission = try logIn(["groups": SampleProvider.list(["other"])])
        #expect(lost.refusal != nil && !lost.user.isAdministrator && lost.user.id == both.id)
    }

    @Test mutating func `A person without a mapped group learns what to change`() throws {
        let cases: [(claims: [String: JSONValue], words: String)] = [
            (["groups": SampleProvider.list(["Ops", "ops "])], "none of your groups"),
            (["groups": SampleProvider.list(["/ops"])], "Full group path"), (["groups": .null], "--groups-claim"),
            (["groups": .null, "_claim_names": .object(["groups": .string("src1")])], "too many groups"),
        ]
        for (claims, words) in cases { expectRefusal(words) { try logIn(claims) } }
        provider = try SampleProvider(groups: ["K8s=admin"])
        expectRefusal("none of your groups") { try logIn(["groups": .string("\u{212a}8s")]) }
        #expect(users.count == 1)
    }

    @Test mutating func `Groups may be nested, or come from the userinfo of the same subject`() throws {
        provider.settings.groupsClaim = "realm_access.roles"
        let nested: [String: JSONValue] = ["realm_access": .object(["roles": SampleProvider.list(["ops"])])]
        #expect(try logIn(nested).user.isAdministrator)
        var person: ProviderPerson = try provider.person()
        #expect(person.groups == nil)
        expectRefusal("another person") { try person.add(userInfo: try SampleProvider.answer(nested)) }
        try person.add(userInfo: try SampleProvider.answer(nested.merging(["sub": .string("u1")]) { $1 }))
        #expect(person.groups == ["ops"])
    }

    @Test mutating func `An attempt works once, and a person has a limited number`() throws {
        try logIn()
        expectRefusal("used already") { try admit(try provider.person()) }
        for _ in 1..<OpenIDLimits.loginsPerValidity { try logIn() }
        expectRefusal("the limit") { try logIn() }
    }

    @Test mutating func `An invitation binds one person, whose groups then count for nothing`() throws {
        invite("bob", digest: [5])
        try logIn(["sub": .string("u2")])
        expectRefusal("is the user ada-2 already") { try logIn(["sub": .string("u2")], invitation: [5]) }
        expectRefusal("invitation was used") { try logIn(invitation: [6]) }
        #expect(try logIn(["groups": .null], invitation: [5]).user.name == "bob")
        expectRefusal("invitation was used") { try logIn(["sub": .string("u3")], invitation: [5]) }
        let again: User = try logIn(["groups": .string("ops")]).user
        #expect(again.name == "bob" && !again.isAdministrator && again.view == ["blog"])
    }

    @Test mutating func `An invitation replaces a user who has lost all groups`() throws {
        invite("bob", digest: [5])
        try logIn()
        try logIn(["groups": .array([])])
        #expect(try logIn(invitation: [5]).replaced?.name == "ada-2")
    }

    @Test mutating func `A removed person stays out, also with an invitation`() throws {
        invite("bob", digest: [5])
        blocked = [BlockedPerson(issuer: provider.settings.issuerKey, subject: "u1", name: "ada-2")]
        expectRefusal("unblock ada-2") { try logIn() }
        expectRefusal("unblock ada-2") { try logIn(invitation: [5]) }
        blocked[0].issuer = "https://other.example.com"
        #expect(try logIn().user.name == "ada-3")
    }

    @Test mutating func `A change of the mapping takes rights away at once, and ends the sessions`() throws {
        var user: User = try logIn(["groups": SampleProvider.list(["ops", "staff"])]).user
        user.sessions = [LoginSession(id: 1, digest: [], beganAt: .zero, expiresAt: .zero)]
        user.follow(["ops", "staff"], at: provider.settings)
        #expect(user.sessions.count == 1)
        user.follow(["ops", "staff"], at: try SampleProvider(groups: ["staff=viewer:blog"]).settings)
        #expect(!user.isAdministrator && user.view == ["blog"] && user.sessions.isEmpty)
        #expect(user.provider?.groups == ["staff"])
    }
}

import Access
import AccessSchema
import ClusterModel
import ClusterState
import EngineFakes
import Glibc
import Primitives
import Synchronization
import Testing

@testable import EngineAPI
@testable import EngineCore
@testable import EnginePorts
@testable import Problems
@testable import UserAPI

private let factorKey = Array("12345678901234567890".utf8)
private let password = "plum orbit lantern nine"

private func time(_ seconds: Int64) -> Timestamp { Timestamp(nanoseconds: seconds * 1_000_000_000) }

private func code(at time: Timestamp, steps: Int64 = 0) -> String {
    TimeCode.code(of: factorKey, at: TimeCode.step(at: time + .seconds(30 * steps)))
}

struct LoginProofTests {
    private let now = time(1_111_111_111)
    private var login: PersonalLogin {
        var login = PersonalLogin(passwordHash: "", browserKey: [1], stamp: 1)
        login.factorKey = factorKey
        return login
    }

    /// Appendix B. Its codes have eight digits, of which ours are the last six.
    @Test(
        arguments: [
            (59, "94287082"), (1_111_111_109, "07081804"), (1_111_111_111, "14050471"), (1_234_567_890, "89005924"),
            (2_000_000_000, "69279037"), (20_000_000_000, "65353130"),
        ] as [(UInt64, String)])
    func `The codes are those of RFC 6238`(seconds: UInt64, expected: String) {
        #expect(TimeCode.code(of: factorKey, at: seconds / 30) == String(expected.suffix(6)))
    }

    @Test func `A code works for one step before and after its own`() {
        for steps in Int64(-3)...3 {
            var login = login
            let isAccepted = (try? login.use(code: code(at: now, steps: steps), at: now)) != nil
            #expect(isAccepted == (abs(steps) <= 1), "\(steps)")
        }
    }

    @Test func `Neither a used code nor an earlier one is accepted`() throws {
        var login = login
        try login.use(code: "050 471", at: now)
        for wrong in ["050471", code(at: now, steps: -1), "50471", "0504710", "abcdef"] {
            #expect(throws: PasswordRefusal.wrongCode) { try login.use(code: wrong, at: now) }
        }
        #expect(throws: PasswordRefusal.needsCode) { try login.use(code: " ", at: now) }
        try login.use(code: code(at: now, steps: 1), at: now)
    }

    @Test func `A recovery code works once, and new ones end the old ones`() throws {
        var login = login
        let old = login.renewRecoveryCodes()
        let codes = login.renewRecoveryCodes()
        #expect(Set(codes).count == 10 && codes.allSatisfy { $0.count(where: \.isNumber) == 16 })
        try login.use(code: codes[3].filter(\.isNumber), at: now)
        for wrong in [codes[3], old[0], String(codes[4].dropLast())] {
            #expect(throws: PasswordRefusal.wrongCode) { try login.use(code: wrong, at: now) }
        }
        try login.use(code: codes[4], at: now)
        #expect(login.recoveryCodes.count == 8)
    }

    @Test func `A password matches in each of Unicode's forms, and so does an older hash`() async throws {
        let (composed, decomposed) = ("caf\u{e9} au lait for nine", "cafe\u{301} au lait for nine")
        let queue = HashQueue()
        #expect(try await queue.verify(composed, against: queue.hash(decomposed)))
        #expect(try await queue.verify(decomposed, against: queue.hash(composed)))
        let older = "$argon2id$v=19$m=8,t=1,p=1$zRPaFWYr+HY8W4ZmWknG6w$LFF/GTChnxwlBX7Meh8veKi/xC/8IOJJAh7+pQLUG8c"
        #expect(try await queue.verify(decomposed, against: older))
        #expect(try await !queue.verify("cafe au lait for nine", against: queue.hash(composed)))
    }

    @Test func `A browser's token holds only unchanged, and for its own login`() {
        let token = login.token(of: [7, 8])
        #expect(login.browser(of: token) == [7, 8])
        #expect(PersonalLogin(passwordHash: "", browserKey: [2], stamp: 1).browser(of: token) == nil)
        var random = SeededRandom(seed: 118)
        for _ in 0..<500 {
            var letters = Array(token)
            let index = Int.random(in: letters.indices, using: &random)
            letters.replaceSubrange(index...index, with: "0af.é".shuffled(using: &random).prefix(index % 3))
            #expect(String(letters) == token || login.browser(of: String(letters)) == nil, "\(String(letters))")
        }
    }

    @Test(arguments: [
        "", "plum orbit lan", "123456789012345", "passwordpassword", "Password12345678!", "aaaaaaaaaaaaaaaaaaaa",
        "qwertyuiopasdfgh", "1q2w3e4r5t6y7u8i", "zyxwvutsrqponmlk", "correct horse battery staple",
        "ada.lovelace1234", "blueblueblueblue", String(repeating: password, count: 12),
    ])
    func `Short, endless and foreseeable passwords are refused`(text: String) {
        #expect(throws: Failure.self) { try PasswordRules.check(text, of: "ada.lovelace") }
    }

    @Test(arguments: ["plum orbit lant", "739104628503917", "съешь же ещё этих булок", " my password is a plum tree "])
    func `No kind of character is demanded`(text: String) throws { try PasswordRules.check(text, of: "ada") }

    @Test func `Generated passwords pass`() throws {
        var random = SeededRandom(seed: 119)
        for _ in 0..<200 {
            let bytes = (0..<8).map { _ in UInt8.random(in: 0...255, using: &random) }
            try PasswordRules.check(Hexadecimal.text(of: bytes), of: "ada")
        }
    }
}

struct GuessLimitTests {
    private let start = Instant(nanoseconds: 0)
    private let name = GuessLimits.Account.strangers(name: [1])

    @Test func `Many addresses get fewer than 100 guesses at a name in an hour`() {
        var limits = GuessLimits()
        let guesses = (0..<3600).count { second in
            (try? limits.begin([.address("\(second)"), name], at: start + .seconds(second))) != nil
        }
        #expect(guesses == 49 && limits.ends.count < 10)
    }

    @Test func `One address never uses up a name's attempts`() throws {
        var limits = GuessLimits()
        for second in 0..<3600 {
            let now = start + .seconds(second)
            try? limits.begin([.address("guesser"), name], at: now)
            try limits.begin([.address("owner"), name], at: now)
            limits.takeBack([.address("owner"), name], at: now)
        }
        #expect(limits.ends[.address("owner")] == nil)
    }

    @Test func `The stated wait is enough`() throws {
        var limits = GuessLimits()
        for _ in 0..<10 { try limits.begin([.address("a")], at: start) }
        #expect(throws: PasswordRefusal.wait(seconds: 180)) {
            try limits.begin([.address("a")], at: start + .milliseconds(1))
        }
        try limits.begin([.address("a")], at: start + .seconds(180))
    }

    @Test func `An IPv6 network counts as one address`() {
        let texts = ["2001:db8::1", "2001:db8::2:1", "2001:db8:0:1::1", "::ffff:192.0.2.1", "::ffff:192.0.2.2"]
        #expect(Set(texts.map { GuessLimits.Account(address: $0) }).count == 4)
    }

    @Test func `One hash runs at a time, and a full queue refuses`() async {
        let queue = HashQueue()
        let state = Mutex((running: 0, most: 0, isHeld: true))
        let refusals = await withTaskGroup(of: Bool.self) { group in
            for _ in 0..<UserLimits.waitingHashes + 3 {
                group.addTask { @Sendable in
                    let done: Void? = try? await queue.run {
                        state.withLock { $0 = ($0.running + 1, max($0.most, $0.running + 1), $0.isHeld) }
                        while state.withLock({ $0.isHeld }) { usleep(1000) }
                        state.withLock { $0.running -= 1 }
                    }
                    return done == nil
                }
            }
            var refusals = 0
            for await isRefused in group where isRefused {
                refusals += 1
                if refusals == 3 { state.withLock { $0.isHeld = false } }
            }
            return refusals
        }
        #expect(refusals == 3 && state.withLock { $0.most } == 1)
    }
}

struct PersonalLoginTests {
    private let api: EngineAPI
    private var now: Timestamp { api.cluster.now() }

    private var ada: User { get async throws { try #require(try await api.cluster.tables().user(named: "ada")) } }

    /// Ada has the link "secret". The manager's own state never gets further than that.
    init() async throws {
        let (cluster, images) = (FakeCluster(), FakeImages())
        var user = User(id: UserID(value: 1), name: "ada")
        user.view = ["shop"]
        try user.setLink(UserSecret.digest(of: "secret".utf8), for: 60, at: cluster.now())
        _ = try await cluster.propose(Transaction([.create(.user(user))], time: cluster.now()))
        let tables = try await cluster.tables()
        api = Self.manager(of: cluster, images: images) { tables }
    }

    static func manager(
        of cluster: any ClusterPort, images: FakeImages = FakeImages(),
        applied: @escaping @Sendable () -> ClusterTables?
    ) -> EngineAPI {
        EngineAPI(
            cluster: cluster, images: images, volumes: FakeVolumes(), node: FakeNode(),
            containers: FakeContainers(images: images), files: FakeFiles(), networks: FakeNetworks(),
            builds: FakeBuilds(), registry: FakeRegistry(), appliedTables: applied, endContainers: { [] })
    }

    private func welcome(_ text: String = password) async throws -> Grant {
        var request = AccessJSON.LoginRequest()
        request.Password = text
        return try await api.userAPI.setPassword(byLink: "secret", request, at: "192.0.2.1", from: "a").0
    }

    private func logIn(
        _ text: String = password, as name: String = "ada", code: String? = nil, browser: String? = nil,
        at address: String = "192.0.2.1"
    ) async throws -> Grant {
        var request = AccessJSON.LoginRequest()
        (request.Password, request.Code) = (text, code)
        request.Browser = browser
        return try await api.userAPI.logIn(name, request, at: address, from: address).0
    }

    @discardableResult
    private func change(_ grant: Grant, _ edit: (inout AccessJSON.LoginChange) -> Void) async throws
        -> AccessJSON.ChangedLogin
    {
        var change = AccessJSON.LoginChange(Password: password)
        edit(&change)
        return try await api.acting(under: grant, from: "a").userAPI.changeLogin(change)
    }

    private func addFactor(_ grant: Grant) async throws -> [String] {
        let answer = try await change(grant) { change in
            change.FactorKey = Hexadecimal.text(of: factorKey)
            change.Code = code(at: now, steps: -1)
        }
        return try #require(answer.RecoveryCodes)
    }

    /// Each comes from another address, as the limits for one address would refuse the eleventh.
    private func guessCodes(_ count: Int) async {
        for number in 0..<count {
            await #expect(throws: PasswordRefusal.wrongCode) { try await logIn(code: "1", at: "198.51.100.\(number)") }
        }
    }

    private func problems(after seconds: Int = 0) async throws -> [String] {
        ProblemSurvey.problems(in: try await api.cluster.tables(), managers: [:], now: now + .seconds(seconds))
            .map(\.id.kind.name).filter { $0 == "wrong-codes" }
    }

    private func holds(_ grant: Grant) async throws -> Bool {
        let user = try await ada
        return (try? grant.check(user, at: now)) != nil
    }

    @Test func `A link sets a password once, even at a manager that lags`() async throws {
        await #expect(throws: Failure.self) { try await welcome("short") }
        await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn("") }
        #expect(try await welcome().rights == .limited(deploy: [], view: ["shop"]))
        await #expect(throws: Failure.self) { try await welcome() }
        #expect(try await ada.login?.passwordHash.hasPrefix("$argon2id$v=19$m=32768,t=3,p=1$") == true)
        #expect(try await logIn().session != nil)
        for wrong in [password + " ", password + "\0x", password.uppercased()] {
            await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn(wrong) }
        }
        await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn(as: "bob") }
    }

    @Test func `A link expires`() async throws {
        var user = try await ada
        user.link?.expiresAt = now
        _ = try await api.cluster.propose(Transaction([.update(.user(user), bySpec: true)], time: now))
        await #expect(throws: Failure.self) { try await welcome() }
    }

    @Test func `A change ends all sessions but its own, and a reset ends that too`() async throws {
        let (own, other) = (try await welcome(), try await logIn())
        try await change(own) { _ in }
        await #expect(throws: Failure.self) {
            try await change(own) { ($0.Password, $0.NewPassword) = ("x", password) }
        }
        #expect(try await holds(other))
        try await change(own) { $0.NewPassword = "ferry walnut cobalt six" }
        #expect(try await holds(own))
        #expect(try await !holds(other))
        await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn() }
        #expect(try await holds(logIn("ferry walnut cobalt six")))
        var (user, reset) = (try await ada, AccessJSON.UserChange())
        reset.RemoveLogin = true
        try user.apply(reset, invitation: [], in: ClusterTables(), at: now)
        #expect(throws: Failure.self) { try own.check(user, at: now) }
    }

    @Test func `A second factor is added, used and removed only with its codes`() async throws {
        let (own, key) = (try await welcome(), Hexadecimal.text(of: factorKey))
        for (key, code) in [(key, nil), (key, "000000"), ("0102", "000000"), ("", nil)] as [(String, String?)] {
            await #expect(throws: Failure.self) { try await change(own) { ($0.FactorKey, $0.Code) = (key, code) } }
        }
        try await change(own) { ($0.FactorKey, $0.Code) = (key, code(at: now, steps: -1)) }
        await #expect(throws: PasswordRefusal.needsCode) { try await logIn() }
        await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn("x", code: code(at: now)) }
        _ = try await logIn(code: code(at: now))
        await #expect(throws: PasswordRefusal.wrongCode) { try await logIn(code: code(at: now)) }
        await #expect(throws: Failure.self) { try await change(own) { $0.FactorKey = "" } }
        await #expect(throws: Failure.self) {
            try await change(own) { ($0.FactorKey, $0.Code) = (key, code(at: now, steps: 1)) }
        }
        try await change(own) { ($0.FactorKey, $0.Code) = ("", code(at: now, steps: 1)) }
        _ = try await logIn()
    }

    @Test func `Three wrong codes are a problem at once, one after a while, and a right one ends it`() async throws {
        _ = try await addFactor(try await welcome())
        await #expect(throws: PasswordRefusal.wrongLogin) { try await logIn("x", code: "1") }
        #expect(try await problems(after: 300).isEmpty)
        await guessCodes(1)
        #expect(try await problems(after: 299).isEmpty)
        #expect(try await problems(after: 300).count == 1)
        await guessCodes(2)
        #expect(try await problems().count == 1)
        _ = try await logIn(code: code(at: now))
        #expect(try await problems(after: 300).isEmpty)
    }

    @Test func `After ten wrong codes only a known browser gets in, until the password is changed`() async throws {
        let recovery = try await addFactor(try await welcome())
        let browser = try await ada.login?.token()
        await guessCodes(10)
        for right in [code(at: now), recovery[0]] {
            await #expect(throws: PasswordRefusal.locked) { try await logIn(code: right) }
        }
        let own = try await logIn(code: recovery[0], browser: browser)
        await #expect(throws: PasswordRefusal.locked) { try await logIn(code: code(at: now)) }
        #expect(try await problems().count == 1)

        let next = "ferry walnut cobalt six"
        await #expect(throws: Failure.self) { try await change(own) { $0.NewPassword = next } }
        let answer = try await change(own) { change in
            change.NewPassword = next
            change.Code = recovery[1]
        }
        let login = try #require(try await ada.login)
        #expect(login.browser(of: browser) == nil && login.browser(of: answer.Browser) != nil)
        #expect(try await problems().isEmpty)
        _ = try await logIn(next, code: code(at: now))
    }

    @Test func `Another manager continues a session, until its user ends it`() async throws {
        let first = try await welcome()
        var request = AccessJSON.LoginRequest()
        let secret = String(repeating: "a", count: 64)
        request.Password = password
        request.Session = secret
        let second = try await api.userAPI.logIn("ada", request, at: "192.0.2.2", from: "a").0
        let other = Self.manager(of: api.cluster) { nil }.userAPI
        #expect(try await other.resumeSession(secret, from: "a") == second)
        for wrong in ["", secret + "a"] {
            await #expect(throws: PasswordRefusal.sessionEnded) { try await other.resumeSession(wrong, from: "a") }
        }

        let own = api.acting(under: first, from: "a").userAPI
        let listed = try await own.ownSessions()
        #expect(listed.map(\.Address) == ["192.0.2.2", "192.0.2.1"] && listed.map(\.IsCurrent) == [false, true])
        await #expect(throws: Failure.self) { try await own.endOwnSession(listed[1].ID) }
        try await own.endOwnSession(listed[0].ID)
        #expect(try await holds(first))
        #expect(try await !holds(second))
        await #expect(throws: PasswordRefusal.sessionEnded) { try await other.resumeSession(secret, from: "a") }
        let actions = try await api.cluster.tables().auditRecords { _ in true }.map(\.action)
        #expect(actions == ["user update", "dashboard login", "dashboard logout"])
    }
}

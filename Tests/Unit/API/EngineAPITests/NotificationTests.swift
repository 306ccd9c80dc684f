import ClusterModel
import DockerSchema
import Primitives
import Testing

@testable import EnginePorts
@testable import Problems

private func receiver(
    _ name: String = "ops", _ url: String = "http://hook.test/key", format: String? = nil, ping: String? = nil
) throws -> NotificationReceiver {
    var settings = Docker.ReceiverSettings()
    (settings.Name, settings.URL, settings.Format, settings.Ping) = (name, url, format, ping)
    return try NotificationReceiver(settings)
}

private func problem(_ kind: String, _ name: String, causing: [Docker.ClusterProblem] = []) -> Docker.ClusterProblem {
    var problem = Docker.ClusterProblem(
        Kind: kind, isFailure: true, Object: "node", ObjectID: name, Name: name, Summary: "\(name) has \(kind)")
    problem.Consequences = causing
    return problem
}

/// A leader that surveys every five seconds, and the receivers `ops` and `chat`.
private struct NotifiedWorld {
    var stored = Notifications()
    var watch = IncidentWatch()
    var schedule = DeliverySchedule()
    var seconds = 0
    var refusals: [String: NotificationOutcome] = [:]
    var canStoreReceipts = true
    var requestTimes: [String: [Int]] = [:]
    var accepted: [String: [Incident]] = [:]

    init() throws { for name in ["ops", "chat"] { try stored.add(try receiver(name)) } }

    mutating func elect() { (watch, schedule) = (IncidentWatch(), DeliverySchedule()) }

    mutating func survey(_ problems: [Docker.ClusterProblem], times: Int = 1) {
        for _ in 0..<times {
            seconds += 5
            let (time, now) = (Timestamp.zero + .seconds(seconds), Instant(nanoseconds: 0) + .seconds(seconds))
            watch.observe(problems, stored)
            watch.update(&stored, now: time)
            for attempt in schedule.start(stored, interval: .seconds(5), now: now) {
                let name = attempt.receiver.name
                requestTimes[name, default: []].append(seconds)
                if refusals[name] == nil { accepted[name, default: []] += attempt.incidents }
                schedule.finish(attempt, refusals[name] ?? .accepted, interval: .seconds(5), now: now)
            }
            guard canStoreReceipts else { continue }
            for receipt in schedule.receipts { stored.record(receipt, now: time) }
            schedule.onStored()
        }
    }

    /// `+node-down -node-down`: the beginnings and ends that a receiver has accepted.
    func told(_ name: String = "ops") -> String {
        (accepted[name] ?? []).map { ($0.endedAt == nil ? "+" : "-") + $0.kind }.joined(separator: " ")
    }
}

@Suite struct NotificationTests {
    private let missing = problem("replicas-missing", "web")

    @Test func `A further loss of data is reported while the first is still listed`() throws {
        var world = try NotifiedWorld()
        var loss = problem("data-lost", "db")
        world.survey([loss], times: 10)
        loss.Summary = "db has gone on with a later standby copy"
        world.survey([loss], times: 10)
        #expect(world.told() == "+data-lost +data-lost")
    }

    @Test func `A problem is reported once it lasts, and once it is over`() throws {
        var world = try NotifiedWorld()
        for _ in 0..<3 {
            world.survey([missing], times: 5)
            world.survey([], times: 6)
        }
        #expect(world.told() == "")
        world.survey([missing], times: 6)
        world.survey([], times: 5)
        #expect(world.told() == "+replicas-missing")
        world.survey([])
        #expect(world.told() == "+replicas-missing -replicas-missing")
        world.survey([], times: 1440)
        #expect(world.stored.incidents.isEmpty)
    }

    @Test(arguments: [(1, 1), (4, 1), (10, 3), (60, 5), (240, 7)])
    func `Flapping for ten hours gives few messages`(surveys: Int, messages: Int) throws {
        var world = try NotifiedWorld()
        while world.seconds < 36_000 {
            world.survey([missing], times: surveys)
            world.survey([], times: surveys)
        }
        #expect(world.requestTimes["ops"]?.count == messages)
    }

    @Test(arguments: [(20, "+node-down -node-down"), (30, "+node-down +replicas-missing -node-down -replicas-missing")])
    func `Consequences count only if they long outlast their cause`(surveys: Int, expected: String) throws {
        var world = try NotifiedWorld()
        world.survey([missing], times: 3)
        world.survey([problem("node-down", "n3", causing: [missing])], times: 50)
        world.elect()
        world.survey([missing], times: surveys)
        world.survey([], times: 6)
        #expect(world.told() == expected)
    }

    @Test(arguments: [("crash-loop", "replicas-missing"), ("replicas-missing", "crash-loop")])
    func `A failing replica is one problem in both of its forms`(first: String, second: String) throws {
        var world = try NotifiedWorld()
        world.survey([problem(first, "x")], times: 6)
        world.survey([problem(second, "x")], times: 50)
        #expect(world.told() == "+\(first)")
        // Both at once are about different replicas.
        world.survey([problem(first, "x"), problem(second, "x")])
        #expect(world.told() == "+\(first) +\(second)")
    }

    @Test(arguments: [("node-copied", "node-down"), ("node-disk", "node-down")])
    func `A problem that another hides is not resolved`(hidden: String, hiding: String) throws {
        var world = try NotifiedWorld()
        world.survey([problem(hidden, "x")], times: 6)
        world.survey([problem(hiding, "x")], times: 50)
        #expect(world.told() == "+\(hidden) +\(hiding)")
    }

    @Test func `A suspended manager reports itself only without a leader, and never pings`() throws {
        var (watch, seconds) = (SuspensionWatch(), 0)
        func told(isSuspended: Bool, hasLeader: Bool) -> [String] {
            var messages: [String] = []
            for _ in 0..<20 {
                seconds += 5
                let (time, now) = (Timestamp.zero + .seconds(seconds), Instant(nanoseconds: 0) + .seconds(seconds))
                watch.survey(isSuspended ? problem("manager-unavailable", "n1") : nil, hasLeader: hasLeader, now: time)
                for attempt in watch.start(interval: .seconds(5), at: time, now: now) {
                    messages.append((attempt.incidents.first?.endedAt == nil ? "+" : "-") + attempt.receiver.name)
                    watch.finish(attempt, .accepted, interval: .seconds(5), now: now)
                }
            }
            return messages
        }
        try watch.adopt([try receiver("alive", ping: "10s"), try receiver("chat"), try receiver("ops")])
        #expect(told(isSuspended: true, hasLeader: true) == [])
        #expect(told(isSuspended: true, hasLeader: false) == ["+chat", "+ops"])
        #expect(told(isSuspended: true, hasLeader: true) == [])
        #expect(!watch.isSettled)
        try watch.adopt([try receiver("ops")])
        #expect(told(isSuspended: false, hasLeader: true) == ["-ops"])
        #expect(watch.isSettled)
    }

    @Test func `A warning is repeated once when it turns into a failure`() throws {
        var (world, warning) = (try NotifiedWorld(), missing)
        warning.Severity = "warning"
        for listed in [warning, missing, warning, missing] { world.survey([listed], times: 10) }
        #expect(world.accepted["ops"]?.map(\.isFailure) == [false, true])
    }

    @Test func `Discord's milliseconds do not silence its receiver`() throws {
        var world = try NotifiedWorld()
        try world.stored.add(try receiver("chat", format: "discord"))
        world.refusals["chat"] = .failed(reason: "busy", retryAfter: .seconds(2000))
        world.survey([missing], times: 20)
        #expect(world.requestTimes["chat"] == [30, 90])
    }

    @Test func `A failing receiver backs off alone, and a test ends its backoff`() throws {
        var world = try NotifiedWorld()
        world.refusals["chat"] = .failed(reason: "busy", retryAfter: .seconds(30))
        world.survey([missing], times: 400)
        #expect(world.requestTimes["ops"] == [30])
        #expect(world.requestTimes["chat"] == [30, 60, 90, 120, 160, 240, 400, 720, 1320, 1920])
        #expect(world.stored.receivers.map(\.fault) == ["busy", ""])
        world.refusals = [:]
        world.stored.record(DeliveryReceipt(receiver: try receiver("chat"), finding: .delivered(event: 0)), now: .zero)
        world.survey([missing])
        #expect(world.told("chat") == "+replicas-missing")
    }

    @Test func `A new receiver gets what lasts, and a pinged one only pings`() throws {
        var world = try NotifiedWorld()
        world.survey([missing], times: 6)
        for added in [try receiver("ops"), try receiver("late"), try receiver("alive", ping: "1m")] {
            try world.stored.add(added)
        }
        world.survey([missing], times: 24)
        #expect(["ops", "late", "alive"].map(world.told) == ["+replicas-missing", "+replicas-missing", ""])
        #expect(world.requestTimes["alive"] == [35, 90, 145])
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `New leaders neither repeat nor forget nor falsely resolve`(seed: UInt64) throws {
        var (world, random) = (try NotifiedWorld(), SeededRandom(seed: seed))
        func oneIn(_ count: UInt64) -> Bool { random.next() % count == 0 }
        var (down, blindSurveys) = (Set<String>(), 0)
        func truth() -> [Docker.ClusterProblem] { down.sorted().map { problem("node-down", $0) } }
        for _ in 0..<1000 {
            for node in ["a", "b", "c"] where oneIn(40) { down.formSymmetricDifference([node]) }
            if oneIn(30) { world.refusals["chat"] = oneIn(2) ? nil : .failed(reason: "gone", retryAfter: nil) }
            world.canStoreReceipts = !oneIn(4)
            if oneIn(25), world.schedule.receipts.isEmpty {
                world.elect()
                blindSurveys = Int(random.next() % 6)
            }
            let last = world.stored.lastEvent
            world.survey(blindSurveys > 0 ? [problem("node-down", "healthy")] : truth())
            blindSurveys -= 1
            for incident in world.stored.incidents where incident.event > last {
                #expect(down.contains(incident.name) == (incident.endedAt == nil))
            }
        }
        (world.refusals, world.canStoreReceipts) = ([:], true)
        world.survey(truth(), times: 1600)
        for name in ["ops", "chat"] {
            let all = try #require(world.accepted[name])
            #expect(all.map(\.event) == Set(all.map(\.event)).sorted())
            let latest = Dictionary(all.map { ($0.name, $0) }) { $1 }
            #expect(Set(latest.filter { $0.value.endedAt == nil }.keys) == down)
        }
    }

    // MARK: Settings and formats

    @Test(arguments: [
        ("https://ntfy.example/ops", "ntfy"), ("HTTPS://:tk_1@My-Ntfy.example:8443/ops", "ntfy"),
        ("https://hooks.slack.com/services/T/B/x", "slack"), ("https://discord.com/api/webhooks/1/x", "discord"),
        ("https://discord.com/api/webhooks/1/x/slack?wait=true", "discord"), ("http://[fd00::1]:80/ntfy", "json"),
        ("https://slack.com@slack.com.example/", "json"), ("SMTPS://ntfy.example?from=a@b.c&to=d@e.f", "mail"),
        ("https://api.telegram.org/bot1:x/sendMessage?chat_id=-1", "telegram"),
        ("https://api.telegram.org/bot1:x/sendMessage?chat_id=-1&text=alarm", "json"),
    ])
    func `The host decides the format`(url: String, format: String) throws {
        #expect(try receiver("ops", url).target.format.name == format)
    }

    @Test(arguments: [
        "smtp://m.test?from=a@b.c", "smtp://m.test?from=a@b.c&to=d@e.f%0D%0ABcc:g",
        "smtp://m.test?from=a..b@b.c&to=d@e.f",
        "smtp://m.test/x?from=a@b.c&to=d@e.f", "smtp://m.test?from=a@b.c&to=d@e.f&to=g@e.f",
        "smtp://u:p@m.test?from=a@b.c&to=d@e.f&tls=none", "smtp://u:p%0Ainsecure@m.test?from=a@b.c&to=d@e.f",
        "smtp://u@m.test?from=a@b.c&to=d@e.f", "smtps://u:@m.test?from=a@b.c&to=d@e.f",
    ])
    func `A mail's addresses and account are checked`(url: String) {
        #expect(throws: Failure.self) { try receiver("ops", url) }
    }

    @Test func `A mail server's refusal has its recipient, and no command`() throws {
        let envelope = try MailEnvelope(try receiver("ops", "smtp://u:p@m.test?from=a@b.c&to=d@e.f,g@e.f").target)
        let login = "< 220 m.test\r\n> AUTH PLAIN AHUAcA==\r\n"
        let trace = """
            \(login)< 235 OK\r\n> RCPT TO:<d@e.f>\r\n< 250 OK\r\n> RCPT TO:<g@e.f>\r\n< 550-No such\r\n< 550 user\r
            * RCPT failed: 550\n> QUIT\r\n< 221 Bye\r\ncurl: (55) RCPT failed: 550
            """
        let refused = envelope.refusal(in: trace, reply: 550)
        #expect(refused.answer == "550-No such 550 user" && refused.recipient == "g@e.f")
        let denied = envelope.refusal(in: login + "< 535 Denied\r\ncurl: (67) Login denied\n", reply: 535)
        #expect(denied.answer == "535 Denied" && denied.recipient == nil)
        #expect(envelope.refusal(in: login + "curl: (28) Timeout\n", reply: 220).answer == "curl: (28) Timeout")
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `Any text stays text in a mail and its subject`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pieces = ["\r\nBcc: x@y.z", "\n.\n", " \n", "🐝", "=?UTF-8?Q?a?=", "=41", "\u{301}", "%", "abcdefgh"]
        let text = "é" + (0...seed * 9).compactMap { _ in pieces.randomElement(using: &random) }.joined()
        let envelope = try MailEnvelope(try receiver("ops", "smtp://m.test?from=a@b.c&to=d+x@e.f").target)
        let bytes = envelope.message(subject: text, text: text)
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\r\n", omittingEmptySubsequences: false)
        #expect(lines.allSatisfy { $0.utf8.count <= 76 && $0.utf8.allSatisfy { (0x20...0x7e).contains($0) } })
        let head = lines.prefix { !$0.isEmpty }
        #expect(head.count(where: { $0.first != " " }) == 7 && head.contains("To: d+x@e.f"))
        let words = head.map { $0.split(separator: "?") }.filter { $0.count == 5 }
        let subject = words.map {
            String(validating: DockerJSON.bytes(base64: String($0[3])) ?? [], as: UTF8.self) ?? ""
        }
        #expect(subject.joined() == text)
        let body = lines.dropFirst(head.count + 1).dropLast().map { $0.last == "=" ? String($0.dropLast()) : $0 + "\n" }
        let escaped = body.joined().replacing("%", with: "=25").replacing("=", with: "%")
        let decoded = try #require(PercentCoding.decode(escaped[...], plusIsSpace: false))
        #expect(Array(decoded.utf8) == Array((text + "\n").utf8))
    }

    @Test func `No refusal quotes the URL, and no accepted URL keeps its account`() throws {
        var (random, accepted) = (SeededRandom(seed: 1), 0)
        let pieces = ["SECRET", "SECRET", ":", "@", "/", "?", "#", "[", "]", "%", "80", ".", " ", "\r\n", "é"]
        for _ in 0..<3000 {
            let url =
                "http://" + (0..<random.next() % 7).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            do {
                let server = try receiver("ops", url).target.url.dropFirst(7).prefix { $0 != "/" && $0 != "?" }
                #expect(!server.isEmpty && !server.contains("@"), "\(url)")
                accepted += 1
            } catch let failure as Failure { #expect(!failure.description.contains("SECRET")) }
        }
        #expect(accepted > 100)
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `Any names stay text within each service's limit`(seed: UInt64) throws {
        struct Chat: Decodable { var text, content: String? }
        var random = SeededRandom(seed: seed)
        let pieces = ["<!channel>", "@everyone", "```", "&", "\r\n", "🐝", "=?UTF-8?Q?a?=", "\u{301}", "a"]
        func text() -> String {
            (0...random.next() % 150).compactMap { _ in pieces.randomElement(using: &random) }.joined()
        }
        let incidents = (0...seed * seed / 8).map { _ in
            Incident(problem("node-down", text(), causing: (0..<8).map { _ in problem("other", text()) }), now: .zero)
        }
        func request(_ format: String) throws -> NotificationRequest {
            try NotificationMessage(
                cluster: ClusterID(value: 1), receiver: receiver(format: format), incidents: incidents
            )
            .request()
        }
        func chat(_ format: String) throws -> [UInt8] {
            let body = try DockerJSON.decode(Chat.self, from: try request(format).body ?? [])
            return Array((body.text ?? body.content ?? "").utf8)
        }
        let (slack, discord, ntfy) = (try chat("slack"), try chat("discord"), try request("ntfy"))
        #expect(slack.starts(with: "FAILURE: ".utf8) && slack.count <= 4000 && !slack.contains(UInt8(ascii: "<")))
        #expect(discord.starts(with: "```\nFAILURE: ".utf8) && discord.count <= 2000)
        #expect(discord.count(where: { $0 == UInt8(ascii: "`") }) == 6)
        #expect(try #require(ntfy.body).count < 4096)
        #expect(ntfy.headers.values.joined().utf8.allSatisfy { (0x20...0x7e).contains($0) })
    }
}

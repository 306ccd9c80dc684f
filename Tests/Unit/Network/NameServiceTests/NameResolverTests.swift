import Primitives
import Testing

@testable import NameService

@Suite struct NameResolverTests {
    private let now = Instant(nanoseconds: 1_000_000_000)
    private var random = SeededRandom(seed: 1)
    private let client = NameClient(.udp(IPv4Address(127, 0, 0, 1), port: 5000))

    private static func query(_ name: String, type: UInt16 = 1, id: UInt16 = 7, suffix: [UInt8] = []) -> [UInt8] {
        let question = (DNSName.encode(name) ?? []) + [UInt8(type >> 8), UInt8(type & 0xff), 0, 1]
        let head: [UInt8] = [UInt8(id >> 8), UInt8(id & 0xff), 1, 0, 0, 1, 0, 0, 0, 0, 0, suffix.isEmpty ? 0 : 1]
        return head + question + suffix
    }

    private static func entry(_ host: UInt8, isServing: Bool = true) -> NameTable.Entry {
        NameTable.Entry(
            address: IPv4Address(10, 0, 0, host), service: "web", task: "web.\(host).x", aliases: ["www"],
            isServing: isServing)
    }

    private func resolver(_ entries: [NameTable.Entry], upstreams: [String] = ["192.0.2.1", "192.0.2.2"])
        -> NameResolver
    {
        NameResolver(tables: [NameTable(entries, networkName: "shop")], upstreams: upstreams)
    }

    private func answer(_ directives: [NameDirective]) throws -> [UInt8] {
        guard case .answer(let bytes, _) = try #require(directives.first) else {
            Issue.record("no answer but \(directives)")
            return []
        }
        return bytes
    }

    private func addresses(_ message: [UInt8], question: [UInt8]) -> [UInt8] {
        stride(from: question.count, to: message.count, by: 16).map { message[$0 + 15] }
    }

    @Test mutating func `A known name is answered byte for byte`() throws {
        var resolver = resolver([Self.entry(5)])
        let message = Self.query("WEB")
        let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
        #expect(
            reply == [0, 7, 0x85, 0x80, 0, 1, 0, 1, 0, 0, 0, 0] + message[12...]
                + [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 10, 0, 0, 5])
    }

    @Test func `A dual-stack network answers AAAA queries for tasks and virtual IPs, and IPv6 PTR queries`() throws {
        var random = SeededRandom(seed: 1)
        let subnet = DualSubnet(
            try #require(IPv4Network("10.0.0.0/24")), try #require(IPv6Network("fd00:1::/64")))
        var service = Self.entry(6)
        (service.sharedNames, service.virtualIPs) = (["shop"], [IPv4Address(10, 0, 0, 99)])
        let idle = NameTable.Service(name: "idle", virtualIPs: [IPv4Address(10, 0, 0, 98)])
        let table = NameTable([Self.entry(5), service], services: [idle], networkName: "net", dualSubnet: subnet)
        var resolver = NameResolver(tables: [table], upstreams: [])
        func records(_ name: String, _ type: UInt16) throws -> [UInt8] {
            let message = Self.query(name, type: type)
            let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
            #expect(reply[3] & 15 == 0)
            return Array(reply[message.count...])
        }
        for (name, host) in [("web", 5), ("shop", 99), ("idle", 98)] as [(String, UInt64)] {
            let address = IPv6Address(high: 0xfd00_0001 << 32, low: host).bytes
            #expect(try records(name, 28) == [0xc0, 12, 0, 28, 0, 1, 0, 0, 0, 1, 0, 16] + address, "\(name)")
        }
        let reverse = "5" + String(repeating: ".0", count: 23) + ".1.0.0.0.0.0.d.f.ip6.arpa"
        #expect(try String(decoding: records(reverse, 12), as: UTF8.self).contains("net"))
    }

    @Test mutating func `r10 Answers rotate and contain only serving tasks`() throws {
        var resolver = resolver([Self.entry(5), Self.entry(6), Self.entry(7, isServing: false)])
        let message = Self.query("web")
        var seen: [[UInt8]] = []
        for _ in 0..<3 {
            seen.append(
                addresses(
                    try answer(resolver.onQuery(message, from: client, now: now, using: &random)), question: message))
        }
        #expect(seen == [[5, 6], [6, 5], [5, 6]] || seen == [[6, 5], [5, 6], [6, 5]])
    }

    @Test mutating func `r10 Every answer lists both tasks, and each is first half of the time`() throws {
        let other = NameTable.Entry(
            address: IPv4Address(10, 0, 0, 9), service: "db", task: "db.1.x", aliases: [], isServing: true)
        var resolver = resolver([Self.entry(5), Self.entry(6), other])
        let message = Self.query("tasks.web")
        var first: [UInt8: Int] = [:]
        for _ in 0..<2_000 {
            let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
            let found = addresses(reply, question: message)
            #expect(found == [5, 6] || found == [6, 5])
            first[found.first ?? 0, default: 0] += 1
        }
        #expect(first == [5: 1_000, 6: 1_000])
    }

    @Test mutating func `r10 Interleaved AAAA queries do not disturb the rotation of A records`() throws {
        var resolver = resolver([Self.entry(5), Self.entry(6)])
        var first: [UInt8] = []
        for _ in 0..<4 {
            let message = Self.query("web")
            let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
            first += addresses(reply, question: message).prefix(1)
            _ = resolver.onQuery(Self.query("web", type: 28), from: client, now: now, using: &random)
        }
        #expect(first == [5, 6, 5, 6] || first == [6, 5, 6, 5])
    }

    /// A container's networks are searched in the order that the user gave them.
    @Test func `r11 A name in several networks resolves in the first one with a serving task`() throws {
        let (front, back) = (NameTable([Self.entry(5), Self.entry(6)]), NameTable([Self.entry(7)]))
        let idle = NameTable([Self.entry(8, isServing: false)])
        #expect(try found("web", in: [front, back]) == [5, 6])
        #expect(try found("web", in: [back, front]) == [7])
        #expect(try found("web", in: [idle, back, front]) == [7])
        #expect(try found("web", in: [idle]) == [])
    }

    @Test(arguments: ["tasks.web", "tasks.www", "Tasks.WWW.shop", "www", "web.5.x", "web.shop"])
    func `Service, alias, task and network-qualified names resolve to the task`(name: String) throws {
        var (resolver, random) = (resolver([Self.entry(5)]), random)
        let message = Self.query(name)
        #expect(
            addresses(try answer(resolver.onQuery(message, from: client, now: now, using: &random)), question: message)
                == [5])
    }

    @Test(arguments: [("web", UInt16(28)), ("web", UInt16(15)), ("web", UInt16(1))])
    func `A known name without matching records gets NODATA, not NXDOMAIN`(name: String, type: UInt16) throws {
        var (resolver, random) = (resolver([Self.entry(5, isServing: false)]), random)
        let reply = try answer(resolver.onQuery(Self.query(name, type: type), from: client, now: now, using: &random))
        #expect(reply[3] & 15 == 0)
        #expect(reply[7] == 0)
    }

    /// Returns the last byte of each address found in these tables; nil if the query goes upstream.
    private func found(_ name: String, in tables: [NameTable], stack: String = "") throws -> [UInt8]? {
        var (resolver, random) = (NameResolver(tables: tables, upstreams: ["192.0.2.1"], stack: stack), random)
        let message = Self.query(name)
        let directives = resolver.onQuery(message, from: client, now: now, using: &random)
        if case .ask = try #require(directives.first) { return nil }
        return addresses(try answer(directives), question: message).sorted()
    }

    /// Members of a clustered application must find each other before any of them is serving.
    @Test func `A container's own names resolve while it runs, its service's names only while it serves`() throws {
        func entry(_ host: UInt8, isServing: Bool, _ names: [String]) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: "kafka", task: "kafka.\(host).x", aliases: [],
                isServing: isServing, ownNames: names)
        }
        let table = NameTable(
            [
                entry(5, isServing: true, ["0123456789ab", "Kafka-1"]), entry(6, isServing: false, ["kafka-2", "web"]),
                entry(7, isServing: false, []), Self.entry(8),
            ], networkName: "shop")
        for (name, addresses) in [
            ("kafka", [5]), ("tasks.kafka", [5]), ("0123456789ab", [5]), ("kafka-1", [5]), ("kafka-1.shop", [5]),
            ("kafka-2", [6]), ("kafka.6.x", [6]), ("kafka.6.x.shop", [6]), ("kafka.7.x", []), ("kafka.7.x.shop", []),
            ("web", [8]),
        ] as [(String, [UInt8])] {
            #expect(try found(name, in: [table]) == addresses, "\(name)")
        }
        #expect(try found("kafka.other", in: [table]) == nil)
    }

    @Test(arguments: [("pg", true, 1), ("pg", false, 2), ("team", true, 2), ("", true, 2)] as [(String, Bool, UInt8)])
    func `Only a member's host name wins over another stack's service`(stack: String, isMember: Bool, host: UInt8)
        throws
    {
        let member = NameTable.Entry(
            address: IPv4Address(10, 0, 0, 1), service: "pg_db", task: "pg_db.1.x", aliases: [], isServing: true,
            ownNames: ["db1"], stack: "pg", isMember: isMember)
        let other = NameTable.Service(
            name: "team_db1", aliases: ["db1"], stack: "team", virtualIPs: [IPv4Address(10, 0, 0, 2)])
        #expect(try found("db1", in: [NameTable([member], services: [other])], stack: stack) == [host])
    }

    /// A task that bootstraps from its peers' names, and is ready only after reaching them, must be able to start.
    @Test func `r41 An unready task is in the tasks name of its service, but not in the service name`() throws {
        func entry(_ host: UInt8, isServing: Bool) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: "etcd", task: "etcd.\(host).x", aliases: ["store"],
                isServing: isServing, ownNames: ["etcd-\(host)"] + (isServing ? [] : ["tasks.etcd"]))
        }
        let first = NameTable([entry(5, isServing: false), entry(6, isServing: false)])
        for (name, addresses) in [
            ("etcd", []), ("store", []), ("tasks.etcd", [5, 6]), ("tasks.store", [5, 6]), ("etcd-5", [5]),
            ("etcd.6.x", [6]),
        ] as [(String, [UInt8])] {
            #expect(try found(name, in: [first]) == addresses, "\(name)")
        }
        let later = NameTable([entry(5, isServing: true), entry(6, isServing: false)])
        #expect(try found("etcd", in: [later]) == [5] && found("tasks.etcd", in: [later]) == [5, 6])
    }

    @Test func `r11 An ambiguous name resolves to the service of the client's stack, in any network`() throws {
        func entry(_ host: UInt8, _ stack: String, isServing: Bool = true) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: "\(stack)_nginx", task: "t\(host)", aliases: ["nginx"],
                isServing: isServing, stack: stack)
        }
        let shared = NameTable([entry(1, "a"), entry(2, "a"), entry(3, "b")], networkName: "shared")
        let own = NameTable([entry(9, "b")], networkName: "own")
        #expect(try found("nginx", in: [shared], stack: "a") == [1, 2])
        #expect(try found("nginx", in: [shared], stack: "b") == [3])
        #expect(try found("tasks.nginx", in: [shared], stack: "b") == [3])
        #expect(try found("nginx", in: [shared], stack: "c") == [1, 2, 3])
        #expect(try found("nginx", in: [shared]) == [1, 2, 3])
        let others = NameTable([entry(1, "a")], networkName: "shared")
        #expect(try found("nginx", in: [others, own], stack: "b") == [9])
        #expect(try found("nginx", in: [others, own], stack: "a") == [1])
        let resting = NameTable([entry(1, "a", isServing: false), entry(3, "b")])
        #expect(try found("nginx", in: [resting], stack: "a") == [], "nobody else's instead")
        let gone = NameTable([entry(3, "b")], services: [.init(name: "a_nginx", aliases: ["nginx"], stack: "a")])
        for name in ["nginx", "tasks.nginx", "a_nginx"] { #expect(try found(name, in: [gone], stack: "a") == []) }
        #expect(try found("nginx", in: [gone, others], stack: "a") == [1], "its own in another network")
        #expect(try found("nginx", in: [gone], stack: "b") == [3] && found("nginx", in: [gone]) == [3])
    }

    @Test func `Service names resolve to the virtual IP, and task names to task addresses`() throws {
        func entry(_ host: UInt8, isServing: Bool) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: "web", task: "web.\(host)", aliases: ["www"],
                isServing: isServing, virtualIPs: [IPv4Address(10, 0, 0, 99)])
        }
        let table = NameTable([entry(1, isServing: true), entry(2, isServing: true), entry(3, isServing: false)])
        for (name, addresses) in [
            ("web", [99]), ("www", [99]), ("tasks.web", [1, 2]), ("tasks.www", [1, 2]), ("web.1", [1]),
        ] as [(String, [UInt8])] {
            #expect(try found(name, in: [table]) == addresses, "\(name)")
        }
        #expect(try found("web", in: [NameTable([entry(3, isServing: false)])]) == [])
        #expect(table.name(of: IPv4Address(10, 0, 0, 99)) == "web")
    }

    @Test func `A name has both virtual IPs, in turn, only if its service has several replicas`() throws {
        func pair(_ first: UInt8) -> [IPv4Address] { [first, first + 1].map { IPv4Address(10, 0, 0, $0) } }
        func task(_ host: UInt8, _ service: String, slot: Int, _ first: UInt8) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: service, task: "\(service).\(slot).t\(host)",
                aliases: service == "web" ? ["www"] : [], isServing: true, virtualIPs: pair(first))
        }
        // The two tasks of db are one replica during a start-first update.
        let tasks = [
            task(1, "web", slot: 1, 98), task(2, "web", slot: 2, 98), task(3, "db", slot: 1, 94),
            task(4, "db", slot: 1, 94),
        ]
        let table = NameTable(tasks, services: [NameTable.Service(name: "idle", virtualIPs: pair(96))])
        var resolver = NameResolver(tables: [table], upstreams: [])
        var random = SeededRandom(seed: 1)
        for (name, addresses) in [("web", [98, 99]), ("www", [98, 99]), ("db", [94]), ("idle", [96])]
            as [(String, Set<UInt8>)]
        {
            var first: Set<UInt8> = []
            for _ in 0..<20 {
                let reply = try answer(resolver.onQuery(Self.query(name), from: client, now: now, using: &random))
                #expect(Int(reply[7]) == addresses.count, "\(name)")
                first.insert(reply[reply.count - 1 - 16 * (addresses.count - 1)])
            }
            #expect(first == addresses, "\(name)")
        }
        #expect(try found("tasks.web", in: [table]) == [1, 2])
        #expect(pair(98).allSatisfy { table.name(of: $0) == "web" })
    }

    @Test func `A host name resolves while its task stops, and a sticky replica's also without a task`() throws {
        let stopping = NameTable.Entry(
            address: IPv4Address(10, 0, 0, 1), service: "db", task: "db.1.x", aliases: [], isServing: false,
            ownNames: ["m1"], isStopping: true)
        let service = NameTable.Service(
            name: "db", slotNames: ["m2": IPv4Address(10, 0, 0, 2), "m3": IPv4Address(10, 0, 0, 3)])
        let table = NameTable([stopping, Self.entry(3)], services: [service])
        #expect(try found("m1", in: [table]) == [1] && found("m2", in: [table]) == [2])
        #expect(table.destination(of: "m3", .container) == nil, "another service has its address")
        var destination = try #require(table.destination(of: "tasks.db"))
        table.addUnready(to: &destination, of: "tasks.db", for: .init(ownService: "db", services: ["db"]))
        #expect(destination.addresses.isEmpty)
    }

    @Test func `Only clients with access find unready tasks by their service's names`() throws {
        func task(_ host: UInt8, _ service: String, isServing: Bool, hostname: String) -> NameTable.Entry {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: service, task: "\(service).\(host).x", aliases: [],
                isServing: isServing, ownNames: [hostname], stack: "shop")
        }
        let table = NameTable([
            task(1, "etcd", isServing: false, hostname: "m1"), task(2, "etcd", isServing: false, hostname: "m2"),
            task(3, "web", isServing: true, hostname: "site"), task(4, "web", isServing: false, hostname: "site"),
        ])
        func found(_ name: String, by service: String?, of stack: String = "shop") throws -> [UInt8] {
            var resolver = NameResolver(tables: [table], upstreams: [], stack: stack)
            resolver.unreadyAccess = service.map {
                NameTable.UnreadyAccess(ownService: $0, services: stack == "shop" ? ["etcd", "web"] : [$0])
            }
            var random = SeededRandom(seed: 1)
            let message = Self.query(name)
            let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
            return addresses(reply, question: message).sorted()
        }
        for name in ["etcd", "tasks.etcd"] {
            #expect(try found(name, by: "etcd") == [1, 2] && found(name, by: "web") == [1, 2], "\(name)")
            #expect(try found(name, by: nil) == [] && found(name, by: "guest", of: "other") == [], "\(name)")
        }
        #expect(try found("m2", by: nil) == [2])
        #expect(try found("site", by: nil) == [3] && found("web", by: "web") == [3])
        #expect(try found("tasks.web", by: "web") == [3, 4] && found("tasks.web", by: "etcd") == [3])
    }

    /// A program that resolves a name once at startup must not fail because the service's tasks start later.
    @Test func `A virtual IP resolves without tasks, unless a serving service has the same alias`() throws {
        func service(_ name: String, _ host: UInt8, stack: String = "") -> NameTable.Service {
            NameTable.Service(name: name, aliases: ["API"], stack: stack, virtualIPs: [IPv4Address(10, 0, 0, host)])
        }
        let green = NameTable.Entry(
            address: IPv4Address(10, 0, 0, 1), service: "green", task: "green.1", aliases: ["api"], isServing: true,
            virtualIPs: [IPv4Address(10, 0, 0, 98)])
        let idle = NameTable([], services: [service("Blue", 99)], networkName: "shop")
        for (name, addresses) in [
            ("blue", [99]), ("blue.shop", [99]), ("api", [99]), ("tasks.blue", []), ("tasks.api", []),
        ] as [(String, [UInt8])] {
            #expect(try found(name, in: [idle]) == addresses, "\(name)")
        }
        #expect(idle.name(of: IPv4Address(10, 0, 0, 99)) == "Blue.shop")
        let both = NameTable([green], services: [service("blue", 99), service("green", 98)])
        #expect(try found("api", in: [both]) == [98] && found("blue", in: [both]) == [99])
        #expect(try found("api", in: [idle, NameTable([green])]) == [98], "also in another network")
        let own = NameTable([green], services: [service("blue", 99, stack: "a")])
        #expect(try found("api", in: [own], stack: "a") == [99], "nobody else's instead")
    }

    @Test mutating func `A PTR query returns the task name with its network`() throws {
        var resolver = resolver([Self.entry(5)])
        let message = Self.query("5.0.0.10.in-addr.arpa", type: 12)
        let reply = try answer(resolver.onQuery(message, from: client, now: now, using: &random))
        #expect(Array(reply[(message.count + 12)...]) == DNSName.encode("web.5.x.shop"))
    }

    @Test mutating func `r11 UDP answers are truncated at 512 bytes, or 1232 with EDNS, but not TCP answers`() throws {
        var resolver = resolver((1...100).map { Self.entry(UInt8($0)) })
        let plain = try answer(resolver.onQuery(Self.query("web"), from: client, now: now, using: &random))
        #expect(plain.count <= 512 && plain[2] & 2 != 0)
        let options: [UInt8] = [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]
        let wide = try answer(
            resolver.onQuery(Self.query("web", suffix: options), from: client, now: now, using: &random))
        #expect(wide.count > 512 && wide.count <= 1_232 && wide[2] & 2 != 0 && wide[11] == 1)
        let stream = NameClient(.tcp(connection: 1))
        let all = try answer(resolver.onQuery(Self.query("web"), from: stream, now: now, using: &random))
        #expect(all[2] & 2 == 0 && all[7] == 100)
    }

    @Test mutating func `An unknown name is forwarded under a new ID and answered under the client's ID`() throws {
        var resolver = resolver([])
        let directives = resolver.onQuery(Self.query("example.com", id: 99), from: client, now: now, using: &random)
        guard case .ask(let sent, "192.0.2.1", let exchange, false) = try #require(directives.first) else {
            Issue.record("not asked: \(directives)")
            return
        }
        var reply = sent
        reply[2] |= 0x80
        var forged = reply
        forged[0] ^= 1
        #expect(resolver.onUpstreamAnswer(forged, exchange: exchange, now: now, using: &random).isEmpty)
        let answers = resolver.onUpstreamAnswer(reply, exchange: exchange, now: now, using: &random)
        #expect(answers.first == .close(exchange: exchange))
        guard case .answer(let bytes, client) = try #require(answers.last) else {
            Issue.record("the client gets no answer")
            return
        }
        #expect(bytes[0] == 0 && bytes[1] == 99)
        #expect(resolver.nextDeadline == nil)
    }

    @Test mutating func `Upstreams that time out are tried in turn, then the client gets SERVFAIL`() throws {
        var resolver = resolver([])
        var directives = resolver.onQuery(Self.query("example.com"), from: client, now: now, using: &random)
        var asked: [String] = []
        var time = now
        while let last = directives.last, case .ask(_, let upstream, _, _) = last {
            asked.append(upstream)
            time = time + .seconds(2)
            directives = resolver.onTick(now: time, using: &random)
        }
        #expect(asked == ["192.0.2.1", "192.0.2.2", "192.0.2.1"])
        #expect(directives.isEmpty && resolver.nextDeadline == now + .seconds(9), "any of them may still answer")
        directives = resolver.onTick(now: now + .seconds(9), using: &random)
        #expect(directives.count == 4 && resolver.nextDeadline == nil, "their sockets are closed")
        guard case .answer(let bytes, client) = try #require(directives.last) else {
            Issue.record("the client gets no answer")
            return
        }
        #expect(bytes[3] & 15 == 2)
        #expect(Array(bytes[12...]) == Array(Self.query("example.com")[12...]), "glibc takes no answer without")
    }

    @Test mutating func `An upstream's answer after 7 s is accepted and also serves the client's retries`() throws {
        var resolver = NameResolver(tables: [], upstreams: ["192.0.2.1"])
        func ask(_ id: UInt16, at seconds: Int64) -> [NameDirective] {
            resolver.onQuery(
                Self.query("example.com", id: id), from: client, now: now + .seconds(seconds), using: &random)
        }
        var directives = ask(1, at: 0)
        guard case .ask(var reply, _, let exchange, _) = try #require(directives.first) else {
            Issue.record("no upstream is asked")
            return
        }
        for second in 1...4 { _ = resolver.onTick(now: now + .seconds(Int64(second)), using: &random) }
        guard case .ask = try #require(ask(2, at: 5).first) else {
            Issue.record("no upstream is asked")
            return
        }
        _ = resolver.onTick(now: now + .seconds(6), using: &random)
        reply[2] |= 0x80
        directives = resolver.onUpstreamAnswer(reply, exchange: exchange, now: now + .seconds(7), using: &random)
        let told = directives.compactMap { directive -> UInt8? in
            if case .answer(let bytes, client) = directive { bytes[1] } else { nil }
        }
        #expect(told == [1, 2] && resolver.nextDeadline == nil)
        #expect(try answer(ask(3, at: 16))[1] == 3, "its client may have given up before")
        guard case .ask = try #require(ask(4, at: 17).first) else {
            Issue.record("an old answer")
            return
        }
    }

    /// Runs a query and returns the upstreams asked, in order. `says` gives an upstream's response code, or nil for no
    /// response.
    private mutating func asked(
        _ resolver: inout NameResolver, at time: inout Instant, _ says: (String) -> UInt8?
    ) throws -> (upstreams: [String], code: UInt8) {
        var directives = resolver.onQuery(Self.query("example.com"), from: client, now: time, using: &random)
        var upstreams: [String] = []
        while case .ask(var message, let upstream, let exchange, _) = try #require(directives.last) {
            upstreams.append(upstream)
            if let code = says(upstream) {
                message[2] |= 0x80
                message[3] = code
                directives = resolver.onUpstreamAnswer(message, exchange: exchange, now: time, using: &random)
            } else {
                time = time + .seconds(2)
                directives = resolver.onTick(now: time, using: &random)
            }
        }
        guard case .answer(let bytes, client) = try #require(directives.last) else { return (upstreams, 255) }
        #expect(Array(bytes[12...]) == Array(Self.query("example.com")[12...]))
        return (upstreams, bytes[3] & 15)
    }

    @Test(arguments: [2, 4, 5] as [UInt8])
    func `SERVFAIL, NOTIMP and REFUSED fall through to the next upstream`(code: UInt8) throws {
        var (test, time, resolver) = (self, now, resolver([]))
        let found = try test.asked(&resolver, at: &time) { $0 == "192.0.2.1" ? code : 0 }
        #expect(found == (["192.0.2.1", "192.0.2.2"], 0))
        let none = try test.asked(&resolver, at: &time) { _ in code }
        #expect(none == (["192.0.2.1", "192.0.2.2"], code))
        #expect(try test.asked(&resolver, at: &time) { _ in 3 } == (["192.0.2.1"], 3), "unknown is an answer")
    }

    /// Servers that predate EDNS answer like this; the client then retries without EDNS.
    @Test mutating func `A FORMERR without a question section is accepted and returned with the question`() throws {
        var resolver = resolver([])
        let query = Self.query("example.com", suffix: [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0])
        var directives = resolver.onQuery(query, from: client, now: now, using: &random)
        for server in ["192.0.2.1", "192.0.2.2"] {
            guard case .ask(let sent, server, let exchange, _) = try #require(directives.last) else {
                Issue.record("\(server) is not asked: \(directives)")
                return
            }
            let refusal = Array(sent[..<2]) + [0x81, 0x81, 0, 0, 0, 0, 0, 0, 0, 0]
            directives = resolver.onUpstreamAnswer(refusal, exchange: exchange, now: now, using: &random)
        }
        guard case .answer(let bytes, client) = try #require(directives.last) else {
            Issue.record("the client gets no answer")
            return
        }
        #expect(bytes[3] & 15 == 1 && bytes[5] == 1)
    }

    @Test mutating func `One silent upstream delays one lookup, not each`() throws {
        var (resolver, time) = (resolver([]), now)
        let says: (String) -> UInt8? = { $0 == "192.0.2.1" ? nil : 0 }
        #expect(try asked(&resolver, at: &time, says) == (["192.0.2.1", "192.0.2.2"], 0))
        #expect(try asked(&resolver, at: &time, says) == (["192.0.2.2"], 0))
        time = time + .seconds(60)
        #expect(try asked(&resolver, at: &time, says) == (["192.0.2.1", "192.0.2.2"], 0), "it may be back")
    }

    @Test mutating func `An upstream that refuses is asked once`() throws {
        var resolver = resolver([])
        var directives = resolver.onQuery(Self.query("example.com"), from: client, now: now, using: &random)
        var asked: [String] = []
        while let last = directives.last, case .ask(_, let upstream, let exchange, _) = last {
            asked.append(upstream)
            directives = resolver.onUpstreamFailure(exchange: exchange, now: now, using: &random)
        }
        #expect(asked == ["192.0.2.1", "192.0.2.2"])
        guard case .answer(let bytes, client) = try #require(directives.last) else {
            Issue.record("nobody is told")
            return
        }
        #expect(bytes[3] & 15 == 2)
    }

    @Test mutating func `Queries get SERVFAIL until the name tables have arrived`() throws {
        var resolver = NameResolver(tables: nil, upstreams: ["192.0.2.1"])
        let reply = try answer(resolver.onQuery(Self.query("web"), from: client, now: now, using: &random))
        #expect(reply[3] & 15 == 2)
        let outside = resolver.onQuery(Self.query("example.com"), from: client, now: now, using: &random)
        #expect(try answer(outside)[3] & 15 == 2, "nor is it known whether there is a way outside")
    }

    @Test(arguments: [("example.com", UInt16(1)), ("4.3.2.1.in-addr.arpa", 12), ("nosuch", 1), ("example.com", 16)])
    func `Queries are not forwarded for a container with only internal networks`(name: String, type: UInt16) throws {
        var random = random
        let inner = NameTable([Self.entry(5)], networkName: "inner", isInternal: true)
        let outer = NameTable([Self.entry(6)], networkName: "outer")
        func replies(_ tables: [NameTable], upstreams: [String] = ["192.0.2.1"]) -> [NameDirective] {
            var resolver = NameResolver(tables: tables, upstreams: upstreams)
            return resolver.onQuery(Self.query(name, type: type), from: client, now: now, using: &random)
        }
        for tables in [[inner], [inner, inner]] { #expect(try answer(replies(tables))[3] & 15 == 3) }
        for tables in [[inner, outer], [outer], []] {
            guard case .ask = try #require(replies(tables).first) else {
                Issue.record("not asked")
                return
            }
        }
    }

    @Test(arguments: [("192.0.2.1", false), ("10.0.0.5", true), ("10.0.0.6", false)])
    func `A configured DNS server inside an internal network is queried`(server: String, isAsked: Bool)
        throws
    {
        var random = random
        let inner = NameTable([Self.entry(5)], networkName: "inner", isInternal: true)
        for inside in [[server], []] {
            var resolver = NameResolver(
                tables: [inner], upstreams: ["192.0.2.9", server], askedInside: Set(inside + ["192.0.2.9"]))
            let found = resolver.onQuery(Self.query("example.com"), from: client, now: now, using: &random)
            if case .ask(_, let upstream, _, _) = try #require(found.first) {
                #expect(isAsked && inside == [server] && upstream == server)
            } else {
                #expect(try answer(found)[3] & 15 == 3 && !(isAsked && inside == [server]))
            }
        }
    }

    @Test func `A network with hidden names has no PTR records`() throws {
        let table = NameTable([Self.entry(5)], networkName: "ingress", isHidden: true)
        #expect(try found("5.0.0.10.in-addr.arpa", in: [table]) == nil)
    }

    @Test func `Malformed messages get an error or nothing, and never a crash`() throws {
        var (resolver, random) = (resolver([Self.entry(5)]), random)
        let message = Self.query("web", suffix: [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0])
        for length in 0..<message.count {
            _ = resolver.onQuery(Array(message.prefix(length)), from: client, now: now, using: &random)
        }
        for _ in 0..<2_000 {
            var broken = message
            broken[Int.random(in: 0..<broken.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
            _ = resolver.onQuery(broken, from: client, now: now, using: &random)
        }
        // Compression pointers to themselves, and into the header, which has no names.
        for target in [12, 4] as [UInt8] {
            let pointer: [UInt8] = [0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, target, 0, 1, 0, 1]
            let reply = try answer(resolver.onQuery(pointer, from: client, now: now, using: &random))
            #expect(reply[3] & 15 == 1, "\(target)")
        }
    }

    @Test func `A resolv.conf is read and one for the container written`() {
        let read = ResolverConfiguration("# x\nnameserver 10.0.0.2\nnameserver fe80::1%eth0\nsearch a.org b.org\n")
        #expect(read.nameservers == ["10.0.0.2"])
        #expect(read.search == ["a.org", "b.org"] && read.options.isEmpty)
        #expect(
            ResolverConfiguration("options edns0 trust-ad\noptions rotate\n").options == [
                "edns0", "trust-ad", "rotate",
            ])
        #expect(
            ResolverConfiguration.forContainer(search: read.search)
                == "nameserver 127.0.0.11\nsearch a.org b.org\noptions ndots:0\n")
    }

    @Test(arguments: [
        (["timeout:1"], "timeout:1 ndots:0"), (["ndots:2", "use-vc"], "ndots:2 use-vc"),
        (["use-vc ndots:1"], "use-vc ndots:1"),
    ])
    func `The container's resolv.conf gets ndots 0 unless ndots is set`(options: [String], line: String) {
        let text = ResolverConfiguration.forContainer(search: ["."], options: options)
        #expect(text == "nameserver 127.0.0.11\noptions \(line)\n")
    }
}

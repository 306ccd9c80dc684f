import Primitives
import Testing

@testable import NameService

/// Single-label names that are not in the container's networks. musl queries them as they are; glibc applies the search
/// list itself.
@Suite struct SearchListTests {
    private static let start = Instant(nanoseconds: 1_000_000_000)
    private static let client = NameClient(.udp(IPv4Address(127, 0, 0, 1), port: 5000))
    private static let options: [UInt8] = [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]

    private static func query(_ name: String, type: UInt8, hasOptions: Bool = false) -> [UInt8] {
        [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, hasOptions ? 1 : 0] + (DNSName.encode(name) ?? []) + [0, type, 0, 1]
            + (hasOptions ? options : [])
    }

    /// An upstream's reply: a response code, and the records after the question.
    private struct Reply {
        var code: UInt8 = 0
        var count: UInt8 = 0
        var records: [UInt8] = []
        /// Whether the reply is truncated (TC bit).
        var isCut = false
    }

    /// Runs a query, with `known` supplying the upstream's replies (nil for no reply). Returns the names that the
    /// upstream was asked for, and the final answer to the client.
    private func lookUp(
        _ name: String, type: UInt8 = 1, hasOptions: Bool = false, search: [String], in tables: [NameTable] = [],
        stack: String = "", _ known: (String) -> Reply?
    ) throws -> (asked: [String], answer: [UInt8]) {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: tables, upstreams: ["192.0.2.1"], stack: stack, search: search)
        var now = Self.start
        var asked: [String] = []
        let message = Self.query(name, type: type, hasOptions: hasOptions)
        var directives = resolver.onQuery(message, from: Self.client, now: now, using: &random)
        while true {
            if case .ask(let sent, _, let exchange, _)? = directives.last {
                let (name, end) = try #require(DNSName.read(sent, at: 12))
                #expect(Array(sent[end...]) == [0, type, 0, 1] + (hasOptions ? Self.options : []))
                if asked.last != name { asked.append(name) }
                if let reply = known(name) {
                    var bytes = Array(sent[..<(end + 4)])
                    (bytes[2], bytes[3], bytes[7], bytes[11]) = (reply.isCut ? 0x83 : 0x81, reply.code, reply.count, 0)
                    directives = resolver.onUpstreamAnswer(
                        bytes + reply.records, exchange: exchange, now: now, using: &random)
                    continue
                }
            } else if case .answer(let bytes, Self.client)? = directives.last {
                #expect(resolver.nextDeadline == nil)
                #expect(
                    Array(bytes[..<2]) == [0, 7]
                        && Array(bytes[12..<(message.count - (hasOptions ? 11 : 0))])
                            == Array(message[12..<(message.count - (hasOptions ? 11 : 0))]),
                    "the question is the client's")
                return (asked, bytes)
            }
            now = try #require(resolver.nextDeadline)
            directives = resolver.onTick(now: now, using: &random)
        }
    }

    /// `intranet.corp.example` is a CNAME for a host with two addresses.
    private static let records: [UInt8] =
        [0xc0, 12, 0, 5, 0, 1, 0, 0, 0, 9, 0, 4, 1, 0x68, 0xc0, 12] + [
            0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 10, 1, 1, 5,
        ]
        + [1, 0x68, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 10, 1, 1, 6]

    @Test(arguments: [false, true]) func `An unknown single-label name uses the search list`(hasOptions: Bool)
        throws
    {
        let found = try lookUp("Intranet", hasOptions: hasOptions, search: ["lan", "Corp.Example."]) {
            $0 == "intranet.corp.example" ? Reply(count: 3, records: Self.records) : Reply(code: 3)
        }
        #expect(found.asked == ["intranet", "intranet.lan", "intranet.corp.example"])
        #expect(found.answer[3] & 15 == 0 && found.answer[7] == 2)
        let records = Array(found.answer[26...].prefix(32))
        let head: [UInt8] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4]
        #expect(records == head + [10, 1, 1, 5] + head + [10, 1, 1, 6])
        // The name has no IPv6 address, which is not the same as NXDOMAIN.
        let other = try lookUp("intranet", type: 28, search: ["corp.example"]) { Reply(code: $0 == "intranet" ? 3 : 0) }
        #expect(other.answer[3] & 15 == 0 && other.answer[7] == 0)
        let cut = try lookUp("intranet", search: ["lan"]) { $0 == "intranet" ? Reply(code: 3) : Reply(isCut: true) }
        #expect(cut.answer[2] & 2 != 0 && other.answer[2] & 2 == 0, "the client is to ask by TCP")
    }

    @Test func `If no search domain matches, the client gets the bare name's result, or SERVFAIL on timeout`() throws {
        #expect(try lookUp("intranet", search: ["lan"]) { _ in Reply(code: 3) }.answer[3] & 15 == 3)
        let refused = try lookUp("intranet", search: ["lan"]) { Reply(code: $0 == "intranet" ? 5 : 3) }
        #expect(refused.asked == ["intranet", "intranet.lan"] && refused.answer[3] & 15 == 5)
        // Without a reply, the resolver cannot claim that the name does not exist.
        let silent = try lookUp("intranet", search: ["lan"]) { $0 == "intranet" ? Reply(code: 3) : nil }
        #expect(silent.answer[3] & 15 == 2)
    }

    @Test func `The search list applies only to single-label names, up to a domain limit`() throws {
        func asked(_ name: String, type: UInt8 = 1, _ code: UInt8 = 3) throws -> Int {
            try lookUp(name, type: type, search: (1...20).map { "d\($0)" }) { _ in Reply(code: code) }.asked.count
        }
        #expect(try asked("intranet") == 1 + NameLimits.searchedDomains)
        #expect(try asked("intranet", 0) == 1 && asked("intranet.lan") == 1 && asked("intranet", type: 15) == 1)
        let long = String(repeating: "a.", count: 125)
        #expect(try lookUp("intranet", search: [long]) { _ in Reply(code: 3) }.asked == ["intranet"])
        let records = Self.records
        for length in 0..<records.count {
            let cut = Reply(count: 3, records: Array(records.prefix(length)))
            _ = try lookUp("intranet", search: ["lan"]) { $0 == "intranet" ? Reply(code: 3) : cut }
        }
    }

    /// The stack `my-shop`, whose `web-app` has one replica and whose `worker` has two.
    private static func shop(isInternal: Bool = false) -> NameTable {
        let tasks: [(key: String, slot: Int, host: UInt8, shared: UInt8)] = [
            ("web-app", 1, 5, 100), ("worker", 1, 6, 101), ("worker", 2, 7, 101),
        ]
        let entries = tasks.map { task in
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, task.host), service: "my-shop_\(task.key)",
                task: "my-shop_\(task.key).\(task.slot).x", aliases: [task.key], isServing: true,
                ownNames: ["host\(task.host)"], stack: "my-shop", virtualIPs: [IPv4Address(10, 0, 0, task.shared)])
        }
        return NameTable(entries, networkName: "edge", isInternal: isInternal)
    }

    @Test(
        arguments: [
            ("my-shop-web-app-1", 100), ("my-shop-web-app-1.edge", 100), ("my-shop-worker-1", 6),
            ("my-shop-worker-2", 7), ("my-shop-worker-3", nil), ("my-shop-web-app-2", nil), ("my-shop-1", nil),
            ("other-worker-1", nil), ("my-shop-worker-1.lan", nil), ("--1", nil),
        ] as [(String, UInt8?)])
    func `Compose's name of a container resolves if no upstream knows it`(name: String, host: UInt8?) throws {
        let cases: [(isInternal: Bool, reply: Reply?)] = [
            (false, Reply(code: 3)), (false, Reply(code: 2)), (false, nil), (true, nil),
        ]
        for (isInternal, reply) in cases {
            let found = try lookUp(name, search: ["lan"], in: [Self.shop(isInternal: isInternal)]) { _ in reply }
            #expect((found.answer[3] & 15 == 0 ? found.answer.last : nil) == host)
        }
    }

    @Test func `A name of Compose waits only once for a silent upstream`() {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: [Self.shop()], upstreams: ["192.0.2.1"], search: ["lan"])
        let (query, later) = (Self.query("my-shop-worker-1", type: 1), Self.start + .seconds(2))
        _ = resolver.onQuery(query, from: Self.client, now: Self.start, using: &random)
        let first = resolver.onTick(now: later, using: &random)
        let second = resolver.onQuery(query, from: Self.client, now: later, using: &random)
        let hosts = (first + second).map { if case .answer(let bytes, _) = $0 { bytes.last } else { UInt8?.none } }
        #expect(hosts == [nil, 6, 6] && resolver.nextDeadline == nil)
    }

    @Test(arguments: ["my-shop-worker-1", "my-shop-worker-1.lan"])
    func `A machine of the LAN keeps a name that Compose would give a container`(known: String) throws {
        let record: [UInt8] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 9]
        let found = try lookUp("my-shop-worker-1", search: ["lan"], in: [Self.shop()]) {
            $0 == known ? Reply(count: 1, records: record) : Reply(code: 3)
        }
        #expect(Array(found.answer.suffix(4)) == [192, 0, 2, 9])
    }

    /// The upstream has no records, except one of the type `known`.
    @Test(arguments: [1, 28] as [UInt8], [nil, 1, 28] as [UInt8?])
    func `A reply without records hides a name of Compose only if it has the other address`(type: UInt8, known: UInt8?)
        throws
    {
        var random = SeededRandom(seed: 1)
        let entry = NameTable.Entry(
            address: IPv4Address(10, 0, 0, 5), service: "shop_db", task: "shop_db.1.x", aliases: [], isServing: true,
            ownNames: ["h"], stack: "shop")
        let subnet = DualSubnet(try #require(IPv4Network("10.0.0.0/16")), try #require(IPv6Network("fd00:1::/64")))
        let table = NameTable([entry], dualSubnet: subnet)
        var resolver = NameResolver(tables: [table], upstreams: ["192.0.2.1"])
        var directives = resolver.onQuery(
            Self.query("shop-db-1", type: type), from: Self.client, now: Self.start, using: &random)
        for _ in 0..<2 {
            guard case .ask(var reply, _, let exchange, _)? = directives.last else { break }
            reply[2] = 0x81
            if let known, reply[reply.count - 3] == known {
                let size: UInt8 = known == 1 ? 4 : 16
                reply[7] = 1
                reply += [0xc0, 12, 0, known, 0, 1, 0, 0, 0, 9, 0, size]
                reply += [UInt8](repeating: 9, count: Int(size))
            }
            directives = resolver.onUpstreamAnswer(reply, exchange: exchange, now: Self.start, using: &random)
        }
        guard case .answer(let answer, _)? = directives.last else { throw Failure(.internal, "no answer") }
        let expected: UInt8? = known == nil ? 5 : known == type ? 9 : nil
        #expect(answer[3] & 15 == 0 && Array(answer[23..<25]) == [0, type])
        #expect((answer[7] == 0 ? nil : answer.last) == expected)
    }

    @Test(arguments: [("shop", 5), ("shop-prod", 6), ("other", 5)] as [(String, UInt8)], [false, true])
    func `The asker's stack has a name of Compose first`(asker: (stack: String, host: UInt8), isOneNetwork: Bool) throws
    {
        let services: [(stack: String, name: String, host: UInt8)] = [
            ("shop", "shop_prod-db", 5), ("shop-prod", "shop-prod_db", 6),
        ]
        let entries = services.map {
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, $0.host), service: $0.name, task: $0.name + ".1.x", aliases: [],
                isServing: true, ownNames: ["h"], stack: $0.stack)
        }
        let tables = isOneNetwork ? [NameTable(entries)] : entries.map { NameTable([$0]) }
        let found = try lookUp("shop-prod-db-1", search: [], in: tables, stack: asker.stack) { _ in Reply(code: 3) }
        #expect(found.answer.last == asker.host)
    }

    @Test func `Container names and queries from internal networks are not forwarded`() throws {
        let entry = NameTable.Entry(address: IPv4Address(10, 0, 0, 5), names: ["db"])
        for (name, table) in [("db", NameTable([entry])), ("intranet", NameTable([entry], isInternal: true))] {
            #expect(try lookUp(name, search: ["lan"], in: [table]) { _ in Reply(code: 3) }.asked.isEmpty)
        }
    }

    @Test(
        arguments: [([], ["lan"]), (["ndots:0"], ["lan"]), (["use-vc ndots:1"], []), (["ndots:2"], [])]
            as [([String], [String])])
    func `The resolver skips the search list if the client applies it`(options: [String], search: [String]) {
        #expect(ResolverConfiguration.searchedByResolver(search: ["lan"], options: options) == search)
        #expect(ResolverConfiguration.searchedByResolver(search: [".", "lan"], options: options) == search)
    }
}

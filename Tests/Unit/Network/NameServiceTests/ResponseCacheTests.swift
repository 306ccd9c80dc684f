import Primitives
import TestSupport
import Testing

@testable import NameService

/// The cache of encoded answers for repeated queries.
@Suite struct ResponseCacheTests {
    private let now = Instant(nanoseconds: 1_000_000_000)
    private let client = NameClient(.udp(IPv4Address(127, 0, 0, 1), port: 5000))

    private static func query(_ name: String, type: UInt16 = 1, id: UInt16 = 7, suffix: [UInt8] = []) -> [UInt8] {
        [UInt8(id >> 8), UInt8(id & 0xff), 1, 0, 0, 1, 0, 0, 0, 0, 0, suffix.isEmpty ? 0 : 1]
            + (DNSName.encode(name) ?? []) + [UInt8(type >> 8), UInt8(type & 0xff), 0, 1] + suffix
    }

    private static func table(_ services: [String: Int]) throws -> NameTable {
        let entries = services.sorted { $0.key < $1.key }.enumerated().flatMap { index, service in
            (0..<service.value).map { task in
                NameTable.Entry(
                    address: IPv4Address(10, 0, UInt8(index), UInt8(task + 1)), service: service.key,
                    task: "\(service.key).\(task)", aliases: [], isServing: true)
            }
        }
        let subnet = DualSubnet(try #require(IPv4Network("10.0.0.0/16")), try #require(IPv6Network("fd00:1::/64")))
        return NameTable(entries, networkName: "shop", dualSubnet: subnet)
    }

    private func repeated(_ message: [UInt8], _ resolver: inout NameResolver, after delay: Duration = .zero) -> [UInt8]?
    {
        var room = [UInt8](repeating: 0, count: NameLimits.greatestDatagramBytes)
        let count = message.withUnsafeBytes { query in
            room.withUnsafeMutableBytes { resolver.onRepeatedQuery(query, into: $0, now: now + delay) }
        }
        return count.map { Array(room.prefix($0)) }
    }

    private func answer(
        _ message: [UInt8], _ resolver: inout NameResolver, _ random: inout SeededRandom
    ) throws -> [UInt8] {
        let directives = resolver.onQuery(message, from: client, now: now, using: &random)
        guard case .answer(let bytes, client) = try #require(directives.first) else {
            Issue.record("no answer but \(directives)")
            return []
        }
        return bytes
    }

    @Test(arguments: [UInt16(1), 28]) func `An address is recent for a minute after its last answer`(type: UInt16)
        throws
    {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: [try Self.table(["db": 1, "web": 1])], upstreams: [])
        let message: [UInt8] = Self.query("tasks.web", type: type)
        _ = try answer(message, &resolver, &random)
        #expect(resolver.recentAddresses(now: now + .seconds(59)) == [IPv4Address(10, 0, 1, 1)])
        #expect(repeated(message, &resolver, after: .seconds(59)) != nil)
        resolver.tables = [try Self.table(["db": 1])]
        #expect(resolver.recentAddresses(now: now + .seconds(118)) == [IPv4Address(10, 0, 1, 1)])
        #expect(resolver.recentAddresses(now: now + .seconds(119)).isEmpty)
    }

    @Test func `An address that was given by TCP is recent too`() throws {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: [try Self.table(["web": 1])], upstreams: [])
        _ = resolver.onQuery(Self.query("tasks.web"), from: NameClient(.tcp(connection: 1)), now: now, using: &random)
        #expect(resolver.recentAddresses(now: now) == [IPv4Address(10, 0, 0, 1)])
    }

    private static let options: [UInt8] = [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]

    /// 40 addresses fit in a datagram only with EDNS.
    @Test(arguments: [
        (query("web"), 3), (query("WEB.shop"), 3), (query("web", type: 28), 3), (query("web", type: 15), 1),
        (query("many"), 40), (query("many", suffix: options), 40), (query("1.1.0.10.in-addr.arpa", type: 12), 1),
    ])
    func `Cached answers rotate through the same variants as uncached ones`(message: [UInt8], turns: Int) throws {
        var random = SeededRandom(seed: 1)
        let table = try Self.table(["many": 40, "web": 3])
        let fresh = NameResolver(tables: [table], upstreams: [])
        var possible: Set<[UInt8]> = []
        for _ in 0..<800 {
            var resolver = fresh
            possible.insert(try answer(message, &resolver, &random))
        }
        #expect(possible.count == turns)

        var resolver = fresh
        #expect(repeated(message, &resolver) == nil)
        var seen: Set<[UInt8]> = [try answer(message, &resolver, &random)]
        for number in 1..<UInt8(turns) {
            var again = message
            again[1] = number
            var reply = try #require(repeated(again, &resolver))
            #expect(reply[..<2] == again[..<2])
            reply[1] = message[1]
            seen.insert(reply)
        }
        #expect(seen == possible)
    }

    @Test func `Changing the tables or links invalidates the cache`() throws {
        var random = SeededRandom(seed: 1)
        let message = Self.query("web")
        var resolver = NameResolver(tables: [try Self.table(["web": 1])], upstreams: [])
        #expect(try answer(message, &resolver, &random)[7] == 1)
        resolver.tables = [try Self.table(["web": 2])]
        #expect(repeated(message, &resolver) == nil)
        #expect(try answer(message, &resolver, &random)[7] == 2)
        resolver.links = ["web": "nobody"]
        #expect(repeated(message, &resolver) == nil)
    }

    /// A program may alternate between its database and its cache, or ask for IPv4 and IPv6 each time.
    @Test func `r10 Interleaved queries rotate independently`() throws {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: [try Self.table(["cache": 2, "web": 2])], upstreams: [])
        let questions = [Self.query("web"), Self.query("web", type: 28), Self.query("cache")]
        var firsts = questions.map { _ in Set<[UInt8]>() }
        for round in 0..<20 {
            for (index, question) in questions.enumerated() {
                let reply = try answer(question, &resolver, &random)
                let length = Int(reply[question.count + 11])
                firsts[index].insert(Array(reply[(question.count + 12)..<(question.count + 12 + length)]))
                if round == 1 { #expect(firsts[index].count == 2, "the second time it is the other one") }
            }
        }
        #expect(firsts.map(\.count) == [2, 2, 2])
    }

    /// Many containers start at once, and each asks once.
    @Test func `r10 The first answers of new resolvers are spread over the tasks`() throws {
        var random = SeededRandom(seed: 1)
        let table = try Self.table(["web": 2])
        let message = Self.query("web")
        var firsts: [UInt8: Int] = [:]
        for _ in 0..<200 {
            var resolver = NameResolver(tables: [table], upstreams: [])
            firsts[try answer(message, &resolver, &random)[message.count + 15], default: 0] += 1
        }
        #expect(firsts.count == 2 && firsts.values.allSatisfy { $0 > 50 }, "\(firsts)")
    }

    /// Queries with per-client cookies would evict answers that other clients need.
    @Test func `Queries with an EDNS cookie are not cached`() throws {
        var random = SeededRandom(seed: 1)
        var resolver = NameResolver(tables: [try Self.table(["web": 1])], upstreams: [])
        let cookie: [UInt8] = [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 12, 0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8]
        let message = Self.query("web", suffix: cookie)
        #expect(try answer(message, &resolver, &random)[7] == 1)
        #expect(repeated(message, &resolver) == nil)
    }

    @Test func `Cached answers match uncached ones across hundreds of names`() throws {
        let services = Dictionary(uniqueKeysWithValues: (0..<250).map { ("s\($0)", 1) })
        let table = try Self.table(services)
        var resolver = NameResolver(tables: [table], upstreams: [])
        try Fuzzing.play(rounds: 20) { random, seed in
            for _ in 0..<400 {
                let name = "s\(Int.random(in: 0..<250, using: &random))"
                let message = Self.query(name, type: [1, 28, 15][Int.random(in: 0..<3, using: &random)])
                var fresh = NameResolver(tables: [table], upstreams: [])
                let expected = try answer(message, &fresh, &random)
                #expect(try answer(message, &resolver, &random) == expected, "seed \(seed): \(name)")
            }
        }
    }
}

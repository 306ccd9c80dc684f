import Primitives
import TestSupport
import Testing

@testable import NameService

/// Corrupt and random queries from containers, and answers from upstreams.
@Suite struct NameFuzzTests {
    private let now = Instant(nanoseconds: 1_000_000_000)

    private static func message(_ name: String, type: UInt16 = 1, additional: [UInt8] = []) -> [UInt8] {
        [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, additional.isEmpty ? 0 : 1] + (DNSName.encode(name) ?? [])
            + [UInt8(type >> 8), UInt8(type & 0xff), 0, 1] + additional
    }

    private static func lowercase(_ byte: UInt8) -> UInt8 { (65...90).contains(byte) ? byte + 32 : byte }

    private static let edns: [UInt8] = [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]

    private static func resolver() -> NameResolver {
        let entries = (1...60).map { host in
            NameTable.Entry(
                address: IPv4Address(10, 0, 0, host), service: "web", task: "web.\(host).x", aliases: ["www"],
                isServing: true)
        }
        return NameResolver(tables: [NameTable(entries, networkName: "shop")], upstreams: ["192.0.2.1"])
    }

    @Test func `A fuzzed query gets at most one answer, with its ID and within the size limit`() throws {
        let valid = [
            Self.message("web"), Self.message("tasks.web", additional: Self.edns),
            Self.message("example.com", type: 28),
            Self.message("5.0.0.10.in-addr.arpa", type: 12),
        ]
        var resolver = Self.resolver()
        let clients = [NameClient(.udp(IPv4Address(127, 0, 0, 1), port: 5000)), NameClient(.tcp(connection: 1))]
        try Fuzzing.play(rounds: 600) { random, seed in
            let made = random.bytes(Int.random(in: 0...80, using: &random))
            for message in [random.damaged(valid[Int.random(in: valid.indices, using: &random)]), made] {
                let client = clients[Int.random(in: 0...1, using: &random)]
                let directives = resolver.onQuery(message, from: client, now: now, using: &random)
                #expect(directives.count <= 1, "seed \(seed)")
                guard let directive = directives.first else { continue }
                switch directive {
                case .answer(let answer, let receiver):
                    #expect(receiver == client && answer.count >= 12 && answer[2] & 0x80 != 0, "seed \(seed)")
                    #expect(answer[..<2] == message[..<2], "seed \(seed)")
                    #expect(client == clients[1] || answer.count <= NameLimits.greatestDatagramBytes, "seed \(seed)")
                case .ask(let question, _, let exchange, _):
                    #expect(question.dropFirst(2) == message.dropFirst(2), "seed \(seed)")
                    _ = resolver.onUpstreamFailure(exchange: exchange, now: now, using: &random)
                case .close: Issue.record("seed \(seed): nothing was open")
                }
            }
        }
    }

    /// Only an answer to the exact question is forwarded to the client.
    @Test func `An upstream's answer is taken if it repeats the question`() throws {
        let client = NameClient(.udp(IPv4Address(127, 0, 0, 1), port: 5000))
        let (question, unasked) = (Self.message("example.com"), Self.resolver())
        try Fuzzing.play(rounds: 600) { random, seed in
            var resolver = unasked
            let asked = resolver.onQuery(question, from: client, now: now, using: &random)
            guard case .ask(var answer, _, let exchange, _) = try #require(asked.first) else {
                Issue.record("no upstream is asked")
                return
            }
            answer[2] |= 0x80
            answer[7] = 1
            answer += [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 9, 9, 9, 9]
            let damaged = random.damaged(answer)
            let directives = resolver.onUpstreamAnswer(damaged, exchange: exchange, now: now, using: &random)
            // Some servers change the case of names.
            let isOwn =
                damaged.starts(with: answer[..<2]) && damaged.count > 12 && damaged[2] & 0x80 != 0
                && damaged.dropFirst(12).map(Self.lowercase).starts(with: question[12...])
            // For an error without a question section, the resolver builds its own answer for the client.
            let isBare = damaged.count >= 12 && DNSCode.isBare(damaged)
            for case .answer(let told, _) in directives where !isBare && !DNSCode.isOfServer(told[3] & 0x0f) {
                #expect(isOwn && told.dropFirst(2) == damaged.dropFirst(2), "seed \(seed): \(damaged)")
            }
        }
    }

    /// Each record's name is a compression pointer to 120 labels.
    @Test func `A 64 KiB query full of compression pointers gets one response`() throws {
        var message = Self.message("web")
        message[10...11] = [0xff, 0xff]
        // First the labels, then records whose names point to the first label.
        let start = message.count
        message += (0..<120).flatMap { _ in [1, 97] as [UInt8] } + [0]
        message += [0, 1, 0, 1, 0, 0, 0, 0, 0, 0]
        while message.count < 65_500 {
            message += [0xc0 | UInt8(start >> 8), UInt8(start & 0xff), 0, 1, 0, 1, 0, 0, 0, 0, 0, 0]
        }
        var resolver = Self.resolver()
        let client = NameClient(.tcp(connection: 1))
        try Fuzzing.play(rounds: 1) { random, _ in
            #expect(resolver.onQuery(message, from: client, now: now, using: &random).count == 1)
        }
    }

    @Test func `A fuzzed stream is split at its length prefixes for any read size`() throws {
        try Fuzzing.play(rounds: 200) { random, seed in
            let bytes = (0..<6).flatMap { _ in
                let length = Int.random(in: 0...40, using: &random)
                return [0, UInt8(length)] + random.bytes(length)
            }
            let damaged = random.damaged(bytes)
            var (stream, rest) = (MessageStream(patience: .seconds(10), now: now), damaged[...])
            var (expected, found): ([[UInt8]], [[UInt8]]) = ([], [])
            while rest.count >= 2 {
                let length = Int(rest[rest.startIndex]) << 8 | Int(rest[rest.startIndex + 1])
                guard rest.count >= 2 + length else { break }
                expected.append(Array(rest.dropFirst(2).prefix(length)))
                rest = rest.dropFirst(2 + length)
            }
            var offset = 0
            while offset < damaged.count {
                let end = min(damaged.count, offset + Int.random(in: 1...30, using: &random))
                stream.received(Array(damaged[offset..<end]))
                offset = end
                while let message = stream.nextQuery(now: now) {
                    found.append(message)
                    stream.answered()
                }
            }
            #expect(found == expected, "seed \(seed)")
        }
    }
}

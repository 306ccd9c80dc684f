import Primitives
import Testing

@Suite struct TimeZoneTests {
    private static func time(_ text: String) throws -> Timestamp { try #require(Timestamp(rfc3339: text)) }

    @Test(arguments: [
        ("CET-1CEST,M3.5.0,M10.5.0/3", "2026-03-29T00:59:59Z", 3600),
        ("CET-1CEST,M3.5.0,M10.5.0/3", "2026-03-29T01:00:00Z", 7200),
        ("CET-1CEST,M3.5.0,M10.5.0/3", "2026-10-25T00:59:59Z", 7200),
        ("CET-1CEST,M3.5.0,M10.5.0/3", "2026-10-25T01:00:00Z", 3600),
        // Daylight saving time that spans the new year.
        ("AEST-10AEDT,M10.1.0,M4.1.0/3", "2026-01-01T00:00:00Z", 39600),
        ("AEST-10AEDT,M10.1.0,M4.1.0/3", "2026-07-01T00:00:00Z", 36000),
        // Negative daylight saving time: an hour less in winter.
        ("IST-1GMT0,M10.5.0,M3.5.0/1", "2026-01-01T00:00:00Z", 0),
        ("IST-1GMT0,M10.5.0,M3.5.0/1", "2026-07-01T00:00:00Z", 3600),
        ("<+0330>-3:30", "2026-07-01T00:00:00Z", 12600), ("EST5", "2026-07-01T00:00:00Z", -18000),
        // 1 March in every year; the 61st day of a leap year.
        ("AAA0BBB,J60/0,J300", "2028-02-29T23:59:59Z", 0), ("AAA0BBB,J60/0,J300", "2028-03-01T00:00:00Z", 3600),
        ("AAA0BBB,60/0,300", "2028-02-29T23:59:59Z", 0), ("AAA0BBB,60/0,300", "2028-03-01T00:00:00Z", 3600),
    ])
    func aPOSIXRuleGivesTheUTCOffset(rule: String, time: String, offset: Int64) throws {
        #expect(try #require(TimeZoneRules(rule: rule)).offset(at: Self.time(time)) == offset)
    }

    @Test(arguments: ["", "CE-1", "CET", "CET-1CEST", "CET-1CEST,M13.1.0,M10.5.0", "CET-1CEST,M3.5.0,M10.5.0/3x"])
    func malformedRulesAreRejected(rule: String) {
        #expect(TimeZoneRules(rule: rule) == nil)
    }

    /// A TZif file: UTC until 1990, UTC+1 until 2000, then a rule. The version 1 data block is empty.
    private static func file() -> [UInt8] {
        func number(_ value: Int64, bytes: Int) -> [UInt8] {
            (0..<bytes).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * Int64($0))) }
        }
        func header(_ counts: [Int64]) -> [UInt8] {
            Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15) + counts.flatMap { number($0, bytes: 4) }
        }
        var bytes = header([0, 0, 0, 0, 0, 0]) + header([0, 0, 0, 2, 3, 4])
        bytes += number(631_152_000, bytes: 8) + number(946_684_800, bytes: 8)
        bytes += [1, 2]
        for offset: Int64 in [0, 3600, -7200] { bytes += number(offset, bytes: 4) + [0, 0] }
        return bytes + Array("UTC\0\nXXX2\n".utf8)
    }

    @Test func aTZifFileGivesOffsetsFromItsTransitionsAndItsRule() throws {
        let rules = try #require(TimeZoneRules(file: Self.file()))
        let offsets = try [
            "1980-01-01T00:00:00Z", "1990-01-01T00:00:00Z", "1999-12-31T23:59:59Z", "2030-01-01T00:00:00Z",
        ]
        .map { rules.offset(at: try Self.time($0)) }
        #expect(offsets == [0, 3600, 3600, -7200])
    }

    @Test func aTruncatedTZifFileIsRejected() {
        let file = Self.file()
        for length in 0..<file.count { #expect(TimeZoneRules(file: Array(file.prefix(length))) == nil) }
    }
}

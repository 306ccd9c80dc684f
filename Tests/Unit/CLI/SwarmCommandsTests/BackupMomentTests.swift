import Primitives
import Testing

@testable import Operations
@testable import StackClient
@testable import SwarmClient

@Suite struct BackupMomentTests {
    /// Two hours east of UTC, where it is already 11 March.
    private func moment(_ text: String) throws -> BackupMoment {
        try BackupMoment(text, now: try #require(Timestamp(rfc3339: "2026-03-10T23:00:00Z"))) { _ in 7200 }
    }

    @Test(arguments: [
        ("yesterday", "2026-03-10T21:59:59.999999999Z"), ("yesterday 14:00", "2026-03-10T12:00:59.999999999Z"),
        ("2026-03-01", "2026-03-01T21:59:59.999999999Z"), ("2026-03-01 14:00:05", "2026-03-01T12:00:05.999999999Z"),
        ("2026-03-01T14:00:00Z", "2026-03-01T14:00:00.000000000Z"), ("90m ago", "2026-03-10T21:30:00.000000000Z"),
        ("2 days ago", "2026-03-08T23:00:00.000000000Z"),
        ("today", "2026-03-11T21:59:59.999999999Z"), ("0:30", "2026-03-10T22:30:59.999999999Z"),
        ("Yesterday 9:00", "2026-03-10T07:00:59.999999999Z"), ("20260301", "2026-03-01T21:59:59.999999999Z"),
        ("3 hours ago", "2026-03-10T20:00:00.000000000Z"), ("an hour ago", "2026-03-10T22:00:00.000000000Z"),
        ("1d 30 minutes ago", "2026-03-09T22:30:00.000000000Z"),
    ])
    func timesAreLocalAndIncludeTheirEnd(text: String, expected: String) throws {
        #expect(try moment(text).query.1 == expected)
    }

    @Test(arguments: ["2026-02-31", "2026-02-29 14:00", "2026-04-31T00:00:00Z"])
    func aDayThatItsMonthLacksIsRefused(text: String) {
        #expect(throws: CommandFailure.self) { try moment(text) }
    }

    @Test func otherTextsAreIDsOrRefused() throws {
        #expect(try moment("A1e6767b") == .snapshot("a1e6767b"))
        #expect(try moment("20269999") == .snapshot("20269999"))
        for text in ["2d", "tomorrow", "-3h ago", "25:00", "3 parsecs ago", ""] {
            #expect(throws: CommandFailure.self) { try moment(text) }
        }
    }
}

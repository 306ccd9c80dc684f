import ClusterModel
import Primitives
import Testing

@Suite struct CronExpressionTests {
    private func next(_ text: String, after time: String, in zone: String = "UTC0") throws -> String? {
        let expression = try CronExpression(text)
        let rules = try #require(TimeZoneRules(rule: zone))
        let found = expression.next(after: try #require(Timestamp(rfc3339: time)), in: rules)
        return found.map { String($0.rfc3339.prefix(16)) }
    }

    @Test(arguments: [
        ("* * * * *", "2026-01-01T00:00:00Z", "2026-01-01T00:01"),
        ("0 3 * * *", "2026-01-01T02:59:59Z", "2026-01-01T03:00"),
        ("0 3 * * *", "2026-01-01T03:00:00Z", "2026-01-02T03:00"),
        ("*/15 9-17 * * mon-fri", "2026-01-02T17:45:00Z", "2026-01-05T09:00"),
        ("5/20 * * * *", "2026-01-01T00:05:00Z", "2026-01-01T00:25"),
        ("0 0 1,15 * *", "2026-01-02T00:00:00Z", "2026-01-15T00:00"),
        ("0 0 31 * *", "2026-01-31T00:00:00Z", "2026-03-31T00:00"),
        ("0 0 29 2 *", "2026-01-01T00:00:00Z", "2028-02-29T00:00"),
        ("30 4 * JAN,jul sun", "2026-02-01T00:00:00Z", "2026-07-05T04:30"),
        ("0 0 * * 7", "2026-01-01T00:00:00Z", "2026-01-04T00:00"),
        // If day of month and weekday are both restricted, either may match. If one has a star, both must match.
        ("0 0 13 * 5", "2026-01-01T00:00:00Z", "2026-01-02T00:00"),
        ("0 0 */2 * 5", "2026-01-03T00:00:00Z", "2026-01-09T00:00"),
        ("*/60 * * * *", "2026-01-01T00:00:00Z", "2026-01-01T01:00"),
        ("0 */24 * * *", "2026-01-01T00:00:00Z", "2026-01-02T00:00"),
        ("0 0 ? March Saturday-Sunday", "2026-01-01T00:00:00Z", "2026-03-01T00:00"),
        ("@monthly", "2026-01-01T00:00:00Z", "2026-02-01T00:00"),
    ])
    func theNextTimeIsFound(text: String, after: String, expected: String) throws {
        #expect(try next(text, after: after) == expected)
    }

    /// In Berlin the hour from 02:00 to 03:00 is skipped on 29 March 2026, and repeated on 25 October.
    @Test(arguments: [
        ("0 3 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00", "2026-03-30T01:00"]),
        ("30 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:30", "2026-03-30T00:30"]),
        ("30 2 * * *", "2026-10-24T12:00:00Z", ["2026-10-25T00:30", "2026-10-26T01:30"]),
        ("0 * * * *", "2026-10-25T00:00:00Z", ["2026-10-25T01:00", "2026-10-25T02:00"]),
        ("0 * * * *", "2026-03-29T00:00:00Z", ["2026-03-29T01:00", "2026-03-29T02:00"]),
        ("0 12 1 1,7 *", "2026-02-01T00:00:00Z", ["2026-07-01T10:00", "2027-01-01T11:00"]),
    ])
    func daylightSavingChangesNeitherSkipNorRepeatARun(text: String, after: String, expected: [String]) throws {
        var (found, time) = ([] as [String], after)
        for _ in expected {
            let due = try #require(try next(text, after: time, in: "CET-1CEST,M3.5.0,M10.5.0/3"))
            found.append(due)
            time = due + ":00Z"
        }
        #expect(found == expected)
    }

    /// Santiago skips the first hour of 5 September 2027.
    @Test func aSkippedMidnightStaysOnItsDay() throws {
        let santiago = "<-04>4<-03>,M9.1.6/24,M4.1.6/24"
        #expect(try next("0 0 5 9 *", after: "2027-01-01T00:00:00Z", in: santiago) == "2027-09-05T04:00")
    }

    @Test(arguments: [
        ("0 3 * *", "\"0 3 * *\" is not a schedule: it has 4 parts"),
        ("0 0 3 * * *", "\"0 0 3 * * *\" is not a schedule: it has 6 parts"),
        ("60 * * * *", "\"60 * * * *\" is not a schedule: \"60\" is not a valid minute, which is 0 to 59"),
        ("0 5-3 * * *", "\"0 5-3 * * *\" is not a schedule: \"5-3\" is not a valid hour"),
        ("*/0 * * * *", "\"*/0 * * * *\" is not a schedule: \"*/0\" is not a valid minute"),
        ("*/90 * * * *", "\"*/90 * * * *\" is not a schedule: \"*/90\" is not a valid minute: a step starts again"),
        ("0 0 0 * *", "\"0 0 0 * *\" is not a schedule: \"0\" is not a valid day of the month"),
        ("0 0 * sept *", "\"0 0 * sept *\" is not a schedule: \"sept\" is not a valid month"),
        ("0,,5 * * * *", "\"0,,5 * * * *\" is not a schedule: \"\" is not a valid minute"),
        ("0 0 30 2 *", "\"0 0 30 2 *\" is not a schedule: there is no such day"),
        ("@often", "\"@often\" is not a schedule: it is not one of @annually, @daily"),
    ])
    func anInvalidScheduleIsRejectedWithTheReason(text: String, message: String) {
        let failure = #expect(throws: Failure.self) { try CronExpression(text) }
        #expect(failure?.message.hasPrefix(message) == true, "\(failure?.message ?? "")")
    }

    @Test(arguments: [
        (
            ["swarm.job.schedule": "@daily", "swarm.job.colour": "red"],
            "the label swarm.job.colour is not one of swarm.job."
        ),
        (["swarm.job.timezone": "UTC"], "swarm.job.timezone needs the label swarm.job.schedule"),
        (["swarm.job.schedule": "often"], "the label swarm.job.schedule: \"often\" is not a schedule"),
        (
            ["swarm.job.schedule": "@daily", "swarm.job.concurrency": "two"],
            "the label swarm.job.concurrency: \"two\" is not one of allow, forbid, replace"
        ),
        (
            ["swarm.job.schedule": "@daily", "swarm.job.history": "-1"],
            "the label swarm.job.history: \"-1\" is not a number"
        ),
    ])
    func anInvalidJobLabelIsRejectedByName(labels: [String: String], message: String) {
        let failure = #expect(throws: Failure.self) { try JobSchedule(labels: labels) }
        #expect(failure?.message.hasPrefix(message) == true, "\(failure?.message ?? "")")
    }
}

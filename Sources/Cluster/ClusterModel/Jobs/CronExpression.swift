public import Primitives

/// A schedule in crontab(5) format: minute, hour, day of the month, month, day of the week.
public struct CronExpression: Hashable, Sendable {
    private static let shorthands = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
        "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
    ]

    /// The original text.
    public let text: String
    // Bit sets, one bit per value.
    private let minutes: UInt64
    private let hours: UInt64
    private let days: UInt64
    private let months: UInt64
    private let weekdays: UInt64
    /// False if both the day of the month and the day of the week are restricted: then either match suffices.
    private let needsBothDays: Bool

    /// - Throws: ``Failure`` `invalidArgument`, naming the invalid part. Also thrown for a schedule that is never due.
    public init(_ text: String) throws(Failure) {
        self.text = text
        let written = CronExpression.shorthands[text.stripped.lowercased()] ?? text
        let parts = written.split(whereSeparator: \.isWhitespace)
        guard parts.count == CronField.all.count else {
            let hint =
                text.hasPrefix("@")
                ? "it is not one of \(CronExpression.shorthands.keys.sorted().joined(separator: ", "))"
                : "it has \(parts.count) parts"
            throw Failure(
                .invalidArgument,
                "\"\(text)\" is not a schedule: \(hint); give minute, hour, day of the month, month and day of the week, such as 0 3 * * *"
            )
        }
        var sets: [UInt64] = []
        for (part, field) in zip(parts, CronField.all) {
            do throws(Failure) {
                sets.append(try field.values(of: part))
            } catch { throw Failure(.invalidArgument, "\"\(text)\" is not a schedule: \(error.message)") }
        }
        minutes = sets[0]
        hours = sets[1]
        days = sets[2]
        months = sets[3]
        weekdays = sets[4] | (sets[4] >> 7 & 1)
        needsBothDays = [parts[2], parts[4]].contains { $0.hasPrefix("*") || $0.hasPrefix("?") }
        // Any start date will do for this check, because the calendar repeats.
        guard nextMinute(behind: 0) != nil else {
            throw Failure(.invalidArgument, "\"\(text)\" is not a schedule: there is no such day")
        }
    }

    // MARK: Time

    private static let minutesPerDay: Int64 = 1440
    /// Search limit: 29 February falls on the same day of the week again after at most 40 years.
    private static let daysMax: Int64 = 41 * 366

    /// Returns the next due time.
    ///
    /// A time skipped by the daylight saving change in spring is shifted forward by the gap, and a time repeated in
    /// autumn counts once. A schedule that covers every hour keeps firing through both changes.
    public func next(after time: Timestamp, in zone: TimeZoneRules) -> Timestamp? {
        func offset(_ minute: Int64) -> Int64 { zone.offset(at: Timestamp(minute: minute)).flooredQuotient(60) }
        // No zone is a day away from UTC, or changes its offset twice in two days.
        func offsets(around minute: Int64) -> (before: Int64, after: Int64) {
            (offset(minute - CronExpression.minutesPerDay), offset(minute + CronExpression.minutesPerDay))
        }
        let start = time.nanoseconds.flooredQuotient(Timestamp.nanosecondsPerMinute)
        let present = offsets(around: start)
        var local = start + min(present.before, present.after)
        var earliest: Int64?
        // Around a change, local times and their instants differ in order, so several are compared.
        while let due = nextMinute(behind: local) {
            let (before, after) = offsets(around: due)
            let (existsBefore, existsAfter) = (offset(due - before) == before, offset(due - after) == after)
            var instants = existsBefore || !existsAfter ? [due - before] : []
            if existsAfter && (!existsBefore || coversEveryHour) { instants.append(due - after) }
            for instant in instants where instant > start { earliest = min(instant, earliest ?? instant) }
            if let earliest, earliest <= due - max(before, after) { break }
            local = due
        }
        return earliest.map(Timestamp.init(minute:))
    }

    private var coversEveryHour: Bool { hours == (1 << 24) - 1 }

    /// Returns the first due minute after `minute`. Minutes and days count from 1970, in local time.
    private func nextMinute(behind minute: Int64) -> Int64? {
        let first = (minute + 1).flooredQuotient(CronExpression.minutesPerDay)
        for day in first..<first + CronExpression.daysMax where isDue(day: day) {
            let start = day * CronExpression.minutesPerDay
            if let time = firstTime(from: max(0, minute + 1 - start)) { return start + time }
        }
        return nil
    }

    private func firstTime(from time: Int64) -> Int64? {
        for hour in time / 60..<24 where hours >> hour & 1 == 1 {
            let first = hour == time / 60 ? time % 60 : 0
            let rest = minutes >> first
            if rest != 0 { return hour * 60 + first + Int64(rest.trailingZeroBitCount) }
        }
        return nil
    }

    private func isDue(day: Int64) -> Bool {
        let date = Timestamp.civilDate(daysSinceEpoch: day)
        guard months >> date.month & 1 == 1 else { return false }
        let isDay = days >> date.day & 1 == 1
        // 1 January 1970 was a Thursday.
        let isWeekday = weekdays >> (((day + 4) % 7 + 7) % 7) & 1 == 1
        return needsBothDays ? isDay && isWeekday : isDay || isWeekday
    }
}

extension Timestamp {
    fileprivate static let nanosecondsPerMinute: Int64 = 60_000_000_000

    fileprivate init(minute: Int64) {
        let (nanoseconds, isTooFar) = minute.multipliedReportingOverflow(by: Timestamp.nanosecondsPerMinute)
        self.init(nanoseconds: isTooFar ? (minute < 0 ? .min : .max) : nanoseconds)
    }
}

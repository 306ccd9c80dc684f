public import Primitives

/// A schedule in crontab(5) format: minute, hour, day of the month, month, day of the week.
public struct CronExpression: Hashable, Sendable {
    private struct Field {
        var name: String
        var range: ClosedRange<Int>
        /// Aliases for the numbers, starting at the lower bound of the range.
        var names: [Substring] = []
    }

    private static let fields = [
        Field(name: "minute", range: 0...59), Field(name: "hour", range: 0...23),
        Field(name: "day of the month", range: 1...31),
        Field(
            name: "month", range: 1...12,
            names: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]),
        // 7 is Sunday, too.
        Field(name: "day of the week", range: 0...7, names: ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]),
    ]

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
        let written = CronExpression.shorthands[text] ?? text
        let parts = written.split(whereSeparator: \.isWhitespace)
        guard parts.count == CronExpression.fields.count else {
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
        for (part, field) in zip(parts, CronExpression.fields) {
            sets.append(try CronExpression.numbers(part, field, in: text))
        }
        minutes = sets[0]
        hours = sets[1]
        days = sets[2]
        months = sets[3]
        weekdays = sets[4] | (sets[4] >> 7 & 1)
        needsBothDays = parts[2].hasPrefix("*") || parts[4].hasPrefix("*")
        // Any start date will do for this check, because the calendar repeats.
        guard nextMinute(behind: 0) != nil else {
            throw Failure(.invalidArgument, "\"\(text)\" is not a schedule: there is no such day")
        }
    }

    private static func numbers(_ part: Substring, _ field: Field, in text: String) throws(Failure) -> UInt64 {
        func refuse(_ item: Substring) -> Failure {
            Failure(
                .invalidArgument,
                "\"\(text)\" is not a schedule: \"\(item)\" is not a valid \(field.name), which is \(field.range.lowerBound) to "
                    + "\(field.range.upperBound), *, or several as 1,5 or 1-5 or */5")
        }
        func number(_ word: Substring) -> Int? {
            if let index = field.names.firstIndex(of: Substring(word.lowercased())) {
                return field.range.lowerBound + index
            }
            guard word.utf8.allSatisfy({ (48...57).contains($0) }), let number = Int(word) else { return nil }
            return field.range.contains(number) ? number : nil
        }
        var set: UInt64 = 0
        for item in part.split(separator: ",", omittingEmptySubsequences: false) {
            let halves = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            var step = 1
            if halves.count == 2 {
                guard let given = Int(halves[1]), given > 0, given <= field.range.upperBound else { throw refuse(item) }
                step = given
            }
            var range = field.range
            if halves[0] != "*" {
                let ends = halves[0].split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
                guard let first = ends.first.flatMap(number), let last = ends.last.flatMap(number), first <= last else {
                    throw refuse(item)
                }
                // `5/15` runs from 5 to the end of the range.
                range = first...(ends.count == 1 && halves.count == 2 ? field.range.upperBound : last)
            }
            for value in stride(from: range.lowerBound, through: range.upperBound, by: step) { set |= 1 << value }
        }
        return set
    }

    // MARK: Time

    private static let minutesPerDay: Int64 = 1440
    /// Search limit: 29 February falls on the same day of the week again after at most 40 years.
    private static let daysMax: Int64 = 41 * 366
    /// How many minutes are tried one by one for a schedule that covers every hour; longer than any backward clock
    /// change.
    private static let minutesInStep: Int64 = 180

    /// Returns the next due time.
    ///
    /// A time skipped by the daylight saving change in spring is shifted forward by the gap, and a time repeated in
    /// autumn counts once. A schedule that covers every hour keeps firing through both changes.
    public func next(after time: Timestamp, in zone: TimeZoneRules) -> Timestamp? {
        func offset(_ minute: Int64) -> Int64 { zone.offset(at: Timestamp(minute: minute)).flooredQuotient(60) }
        var minute = time.nanoseconds.flooredQuotient(Timestamp.nanosecondsPerMinute)
        if hours == (1 << 24) - 1 {
            for _ in 0..<CronExpression.minutesInStep {
                minute += 1
                if isDue(minute + offset(minute)) { return Timestamp(minute: minute) }
            }
        }
        let before = offset(minute)
        guard let local = nextMinute(behind: minute + before) else { return nil }
        let found = local - before
        // The UTC offset may change before the due time.
        let after = offset(found)
        let changed = local - after
        return Timestamp(minute: offset(changed) == after ? changed : found)
    }

    private func isDue(_ minute: Int64) -> Bool {
        let day = minute.flooredQuotient(CronExpression.minutesPerDay)
        let time = minute - day * CronExpression.minutesPerDay
        return minutes >> (time % 60) & 1 == 1 && hours >> (time / 60) & 1 == 1 && isDue(day: day)
    }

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

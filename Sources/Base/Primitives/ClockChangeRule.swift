/// A time zone's yearly daylight saving rule in `TZ` format (POSIX, with the extensions of RFC 8536):
/// `CET-1CEST,M3.5.0,M10.5.0/3`.
struct ClockChangeRule: Hashable, Sendable {
    private enum Day: Hashable, Sendable {
        /// The `week`th occurrence of `day` in the month. Week 5 is the last one; day 0 is Sunday.
        case weekday(month: Int64, week: Int64, day: Int64)
        /// Day of the year from 1, not counting 29 February.
        case julian(Int64)
        /// Day of the year from 0.
        case ordinal(Int64)
    }

    private struct Change: Hashable, Sendable {
        var day: Day
        /// Seconds since midnight, in the local time in effect before the change.
        var time: Int64

        /// Seconds since 1970, in the local time in effect before the change.
        func seconds(in year: Int64) -> Int64 {
            let start = Timestamp.daysSinceEpoch(year: year, month: 1, day: 1)
            let days: Int64
            switch day {
            case .ordinal(let number): days = start + number
            case .julian(let number):
                let isLeap = Timestamp.daysSinceEpoch(year: year, month: 3, day: 1) - start == 60
                days = start + number - 1 + (isLeap && number >= 60 ? 1 : 0)
            case .weekday(let month, let week, let day):
                let first = Timestamp.daysSinceEpoch(year: year, month: month, day: 1)
                let next =
                    month == 12
                    ? Timestamp.daysSinceEpoch(year: year + 1, month: 1, day: 1)
                    : Timestamp.daysSinceEpoch(year: year, month: month + 1, day: 1)
                // 1 January 1970 was a Thursday.
                let weekday = ((first + 4) % 7 + 7) % 7
                var found = first + (day - weekday + 7) % 7 + (week - 1) * 7
                while found >= next { found -= 7 }
                days = found
            }
            return days * 86_400 + time
        }
    }

    private struct Summer: Hashable, Sendable {
        var offset: Int64
        var start: Change
        var end: Change
    }

    /// Seconds east of UTC.
    private let standard: Int64
    private var summer: Summer?

    init?(_ text: String) {
        var scanner = Scanner(text)
        guard scanner.skipName(), let west = scanner.offset(hours: 24) else { return nil }
        standard = -west
        if scanner.isAtEnd { return }
        guard scanner.skipName() else { return nil }
        var offset = standard + 3600
        if !scanner.isNext(",") {
            guard let west = scanner.offset(hours: 24) else { return nil }
            offset = -west
        }
        guard scanner.skip(","), let start = ClockChangeRule.change(&scanner), scanner.skip(","),
            let end = ClockChangeRule.change(&scanner), scanner.isAtEnd
        else { return nil }
        summer = Summer(offset: offset, start: start, end: end)
    }

    /// The offset in seconds east of UTC; `time` is in seconds since 1970.
    func offset(at time: Int64) -> Int64 {
        guard let summer else { return standard }
        let year = Timestamp.civilDate(daysSinceEpoch: (time + standard).flooredQuotient(86_400)).year
        let start = summer.start.seconds(in: year) - standard
        let end = summer.end.seconds(in: year) - summer.offset
        // In the southern hemisphere, summer spans the new year.
        let isSummer = start < end ? start <= time && time < end : !(end <= time && time < start)
        return isSummer ? summer.offset : standard
    }

    private static func change(_ scanner: inout Scanner) -> Change? {
        let day: Day
        if scanner.skip("M") {
            guard let month = scanner.number(1...12), scanner.skip("."), let week = scanner.number(1...5),
                scanner.skip("."), let weekday = scanner.number(0...6)
            else { return nil }
            day = .weekday(month: month, week: week, day: weekday)
        } else if scanner.skip("J") {
            guard let number = scanner.number(1...365) else { return nil }
            day = .julian(number)
        } else {
            guard let number = scanner.number(0...365) else { return nil }
            day = .ordinal(number)
        }
        guard scanner.skip("/") else { return Change(day: day, time: 7200) }
        guard let time = scanner.offset(hours: 167) else { return nil }
        return Change(day: day, time: time)
    }

    private struct Scanner {
        private var rest: Substring.UTF8View

        init(_ text: String) { rest = text[...].utf8 }

        var isAtEnd: Bool { rest.isEmpty }
        func isNext(_ character: Unicode.Scalar) -> Bool { rest.first == UInt8(ascii: character) }

        mutating func skip(_ character: Unicode.Scalar) -> Bool {
            guard isNext(character) else { return false }
            rest = rest.dropFirst()
            return true
        }

        /// `CET`, or `<+0330>`.
        mutating func skipName() -> Bool {
            if skip("<") {
                rest = rest.drop { $0 != UInt8(ascii: ">") }
                return skip(">")
            }
            let letters = rest.prefix { (65...90).contains($0 & 0xdf) }
            rest = rest.dropFirst(letters.count)
            return letters.count >= 3
        }

        mutating func number(_ range: ClosedRange<Int64>) -> Int64? {
            let digits = rest.prefix { (48...57).contains($0) }
            guard let value = Int64(String(decoding: digits, as: UTF8.self)), range.contains(value) else { return nil }
            rest = rest.dropFirst(digits.count)
            return value
        }

        /// Parses hours with optional minutes and seconds, and returns seconds.
        mutating func offset(hours: Int64) -> Int64? {
            let sign: Int64 = skip("-") ? -1 : 1
            if sign == 1 { _ = skip("+") }
            guard var value = number(0...hours) else { return nil }
            value *= 3600
            for unit in [60, 1] as [Int64] where skip(":") {
                guard let part = number(0...59) else { return nil }
                value += part * unit
            }
            return sign * value
        }
    }
}

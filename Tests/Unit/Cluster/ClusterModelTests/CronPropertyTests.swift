import ClusterModel
import Primitives
import Testing

/// A schedule's text, generated together with the values that it means.
private struct RandomSchedule {
    private static let ranges = [0...59, 0...23, 1...31, 1...12, 0...7]
    private static let names = [
        3: "January February March April May June July August September October November December",
        4: "Sunday Monday Tuesday Wednesday Thursday Friday Saturday Sunday",
    ].mapValues { $0.split(separator: " ") }

    var fields = Array(repeating: "*", count: 5)
    var values = ranges.map { Set($0) }
    var text: String { fields.joined(separator: " ") }

    /// - Parameter restricted: the numbers of the fields that may be other than `*`.
    init(restricted: Range<Int>, _ random: inout SeededRandom) {
        for field in restricted where Int.random(in: 0..<4, using: &random) > 0 {
            let items = (0..<Int.random(in: 1...3, using: &random)).map { _ in Self.item(of: field, &random) }
            fields[field] = items.map(\.text).joined(separator: ",")
            values[field] = Set(items.flatMap(\.values))
        }
    }

    private static func item(of field: Int, _ random: inout SeededRandom) -> (text: String, values: [Int]) {
        let range = ranges[field]
        let first = Int.random(in: range, using: &random)
        let last = Int.random(in: first...range.upperBound, using: &random)
        let longest = field == 4 ? 7 : range.count
        let step = Int.random(in: 0..<5, using: &random) == 0 ? longest : Int.random(in: 1...longest, using: &random)
        func spelled(_ value: Int) -> String {
            // `0-sun` is Sunday alone.
            guard let name = names[field]?[value - range.lowerBound], (field, first, value) != (4, 0, 7) else {
                return "\(value)"
            }
            return ["\(value)", String(name), name.prefix(3).lowercased()][Int.random(in: 0..<3, using: &random)]
        }
        func stepped(_ from: Int, _ through: Int) -> [Int] { (from...through).filter { ($0 - from) % step == 0 } }
        switch Int.random(in: 0..<5, using: &random) {
        case 0: return (spelled(first), [first])
        case 1 where first < last: return ("\(spelled(first))-\(spelled(last))", Array(first...last))
        case 2 where first < last: return ("\(spelled(first))-\(spelled(last))/\(step)", stepped(first, last))
        case 3: return ("\(first)/\(step)", stepped(first, range.upperBound))
        default: return ("*/\(step)", stepped(range.lowerBound, range.upperBound))
        }
    }

    /// - Parameter day: days since 1970, which began with a Thursday.
    func isDue(day: Int64) -> Bool {
        let date = Timestamp.civilDate(daysSinceEpoch: day)
        let (isDay, weekday) = (values[2].contains(Int(date.day)), Int(day + 4) % 7)
        let isWeekday = values[4].contains { $0 % 7 == weekday }
        let needsBoth = fields[2].hasPrefix("*") || fields[4].hasPrefix("*")
        return values[3].contains(Int(date.month)) && (needsBoth ? isDay && isWeekday : isDay || isWeekday)
    }

    func isDue(minute: Int64) -> Bool {
        values[0].contains(Int(minute % 60)) && values[1].contains(Int(minute / 60 % 24)) && isDue(day: minute / 1440)
    }

    /// Watches a zone's clock minute by minute, and returns the minutes of UTC in which a run starts.
    func runs(during minutes: Range<Int64>, in zone: TimeZoneRules) -> [Int64] {
        var found: Set<Int64> = []
        var latest = zone.local(minutes.lowerBound - 1)
        for minute in minutes {
            let local = zone.local(minute)
            for skipped in stride(from: latest + 1, to: local, by: 1) where isDue(minute: skipped) {
                found.insert(minute + skipped - latest - 1)
            }
            if isDue(minute: local), local > latest || values[1].count == 24 { found.insert(minute) }
            latest = max(latest, local)
        }
        return found.sorted()
    }
}

extension TimeZoneRules {
    fileprivate func local(_ minute: Int64) -> Int64 { minute + offset(at: time(minute)) / 60 }
}

private func time(_ minute: Int64, second: Int64 = 0) -> Timestamp {
    Timestamp(nanoseconds: (minute * 60 + second) * 1_000_000_000)
}

/// Compares the parser and the planner with a model that tries every day or minute.
@Suite struct CronPropertyTests {
    /// Berlin, New York, Santiago, Havana, Beirut, Nuuk, Lord Howe, Chatham and Troll: changes at midnight and just before
    /// it, by half an hour and by two, on both sides of UTC.
    private static let zones = [
        "CET-1CEST,M3.5.0,M10.5.0/3", "EST5EDT,M3.2.0,M11.1.0", "<-04>4<-03>,M9.1.6/24,M4.1.6/24",
        "CST5CDT,M3.2.0/0,M11.1.0/1", "EET-2EEST,M3.5.0/0,M10.5.0/0", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0",
        "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "<+1245>-12:45<+1345>,M9.5.0/2:45,M4.1.0/3:45",
        "<+00>0<+02>-2,M3.5.0/1,M10.5.0/3",
    ]
    /// 2026 to 2036, in days since 1970.
    private static let days: Range<Int64> = 20_454..<24_106

    @Test(arguments: 0..<4 as Range<UInt64>) func aTextMeansItsValues(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        for _ in 0..<50 {
            let schedule = RandomSchedule(restricted: 0..<5, &random)
            let start = Int64.random(in: Self.days, using: &random)
            var days: [Int64] = []
            for day in start..<start + 41 * 366 where schedule.isDue(day: day) {
                days.append(day)
                if days.count == 2 { break }
            }
            let times = schedule.values[1].flatMap { hour in schedule.values[0].map { Int64(hour * 60 + $0) } }.sorted()
            let expected = days.flatMap { day in times.map { day * 1440 + $0 } }
            guard !expected.isEmpty else {
                #expect(throws: Failure.self, "\(schedule.text)") { try CronExpression(schedule.text) }
                continue
            }
            let expression = try CronExpression(schedule.text)
            let found = ([start * 1440 - 1] + expected.dropLast()).map { expression.next(after: time($0), in: .utc) }
            try #require(found == expected.map { time($0) }, "\(schedule.text)")
        }
    }

    @Test(arguments: zones.indices) func eachRunAroundAClockChangeIsFoundFromAnyTime(number: Int) throws {
        var random = SeededRandom(seed: UInt64(number))
        let zone = try #require(TimeZoneRules(rule: Self.zones[number]))
        func changes(after minute: Int64, within length: Int64) -> Bool {
            zone.local(minute + length) - zone.local(minute) != length
        }
        let days = Self.days.filter { changes(after: $0 * 1440, within: 1440) }
        try #require(days.count == 20)
        for day in days {
            let change = try #require((day * 1440..<(day + 1) * 1440).first { changes(after: $0, within: 1) }) + 1
            var schedule = RandomSchedule(restricted: 0..<2, &random)
            // One run is skipped or repeated, and the schedule may have no other day.
            let local = min(zone.local(change - 1) + 1, zone.local(change)) + Int64.random(in: 0..<30, using: &random)
            let date = Timestamp.civilDate(daysSinceEpoch: local / 1440)
            let parts = [Int(local % 60), Int(local / 60 % 24), Int(date.day), Int(date.month)]
            let hasOneDay = Bool.random(using: &random)
            for (field, value) in parts.prefix(hasOneDay ? 4 : 2).enumerated() {
                schedule.fields[field] = field < 2 ? "\(schedule.fields[field]),\(value)" : "\(value)"
                schedule.values[field] = field < 2 ? schedule.values[field].union([value]) : [value]
            }
            let expression = try CronExpression(schedule.text)
            let runs = schedule.runs(during: change - 1600..<change + 1600, in: zone)
            var starts = (0..<20).map { _ in change + Int64.random(in: -150...150, using: &random) }
            if hasOneDay { starts += [change - 1600, change - 100 * 1440, change - 300 * 1440] }
            for start in starts {
                let found = try #require(expression.next(after: time(start, second: 30), in: zone))
                let expected = runs.first { $0 > start }.map { time($0) }
                try #require(
                    expected.map { found == $0 } ?? (found >= time(change + 1600)),
                    "\(schedule.text) after \(time(start).rfc3339): \(found.rfc3339)")
            }
        }
    }

    @Test(arguments: 0..<4 as Range<UInt64>) func aDamagedTextIsRefusedByNameOrHasANextTime(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pieces = ["", "-", "/", ",", "*", "?", " ", "0", "64", "99999999999999999999", "é", "@", "+", "sun"]
        for _ in 0..<200 {
            var characters = RandomSchedule(restricted: 0..<5, &random).text.map(String.init)
            characters[Int.random(in: characters.indices, using: &random)] = pieces.randomElement(using: &random) ?? ""
            let text = characters.joined()
            do throws(Failure) {
                let due = try CronExpression(text).next(after: time(1), in: .utc)
                #expect(due.map { $0 > time(1) } == true, "\(text)")
            } catch { #expect(error.message.hasPrefix("\"\(text)\" is not a schedule: ")) }
        }
    }
}

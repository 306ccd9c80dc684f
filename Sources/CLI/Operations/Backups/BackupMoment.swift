package import Primitives
import SwarmClient

/// The value of `volume restore --at`.
package enum BackupMoment: Hashable {
    /// The last backup up to this time.
    case until(Timestamp)
    /// A snapshot's id, or its beginning.
    case snapshot(String)

    private static let day = Duration.seconds(86_400)
    /// Greater ages would leave the range of timestamps.
    private static let oldest = day * 36_500
    /// Fewer hexadecimal digits are more likely a mistyped time than an id.
    package static let idCharacters = 8

    /// A day or a minute includes its end. Times without an offset are local.
    ///
    /// - Parameter offset: the local time zone's seconds east of UTC at a given time.
    package init(_ text: String, option: String = "--at", now: Timestamp, offset: (Timestamp) -> Int) throws {
        func local(_ text: String) -> Timestamp? {
            Timestamp(rfc3339: text + ".999999999Z").map { $0 - .seconds(offset($0 - .seconds(offset($0)))) }
        }
        let dated = BackupMoment.dated(text, today: now + .seconds(offset(now)))
        let date = String(dated.prefix(10))
        // The parser takes 31 February for a day in March.
        if let midnight = Timestamp(rfc3339: date + "T00:00:00Z"), !midnight.rfc3339.hasPrefix(date) {
            throw CommandFailure("invalid \(option) \"\(text)\": that month has no day \(date.suffix(2))")
        }
        if let time = Timestamp(rfc3339: dated) ?? local(dated) ?? local(dated + ":59") ?? local(dated + " 23:59:59") {
            self = .until(time)
        } else if text.lowercased().hasSuffix(" ago"), let age = BackupMoment.duration(text.dropLast(4).lowercased()) {
            self = .until(now - age)
        } else if text.count >= BackupMoment.idCharacters, text.allSatisfy({ $0.isASCII && $0.isHexDigit }) {
            self = .snapshot(text.lowercased())
        } else {
            throw CommandFailure(
                "invalid \(option) \"\(text)\": use yesterday, 14:00, 2026-03-01, '2026-03-01 14:00', '3 hours ago', or an ID from "
                    + "`swarmctl volume ls --backups`")
        }
    }

    package static func isNewest(_ text: String) -> Bool {
        ["latest", "newest", "last", "now"].contains(text.lowercased())
    }

    /// Rewrites a day and a time of day, of which one may be missing, as `2026-03-01 14:00`. Other texts stay.
    private static func dated(_ text: String, today: Timestamp) -> String {
        var words = text.split(separator: " ").map(String.init)
        if let time = words.last?.wholeMatch(of: /(\d\d?)(:\d\d(?::\d\d)?)/) {
            words[words.count - 1] = (time.output.1.count == 1 ? "0" : "") + String(time.output.0)
            if words.count == 1 { words.insert("today", at: 0) }
        }
        guard let first = words.first else { return text }
        for (word, time) in [("today", today), ("yesterday", today - day)] where first.lowercased().hasPrefix(word) {
            words[0] = String(time.rfc3339.prefix(10) + first.dropFirst(word.count))
        }
        if let date = first.wholeMatch(of: /(20\d\d)\/?(0[1-9]|1[0-2])\/?(0[1-9]|[12]\d|3[01])/)?.output {
            words[0] = "\(date.1)-\(date.2)-\(date.3)"
        }
        return words.joined(separator: " ")
    }

    private static let units: [(names: [String], length: Duration)] = [
        (["s", "sec", "second"], .seconds(1)), (["m", "min", "minute"], .seconds(60)),
        (["h", "hr", "hour"], .seconds(3600)), (["d", "day"], day), (["w", "week"], day * 7), (["month"], day * 30),
        (["y", "year"], day * 365),
    ]

    /// Go's notation, or counts with units, such as `1 day 3 hours`.
    package static func duration(_ text: String) -> Duration? {
        var rest = text.replacing(/^an?\s/, with: "1").filter { $0 != " " }[...]
        if let age = Duration(goNotation: String(rest)) { return age < .zero ? nil : age }
        var age = Duration.zero
        repeat {
            let number = rest.prefix(while: \.isNumber)
            let word = String(rest.dropFirst(number.count).prefix(while: \.isLetter))
            let name = word.count > 2 && word.hasSuffix("s") ? String(word.dropLast()) : word
            guard let count = UInt16(number), let unit = units.first(where: { $0.names.contains(name) }) else {
                return nil
            }
            age += unit.length * Int(count)
            rest = rest.dropFirst(number.count + word.count)
        } while !rest.isEmpty
        return min(age, oldest)
    }

    package var query: (String, String) {
        switch self {
        case .until(let time): ("until", time.rfc3339)
        case .snapshot(let id): ("snapshot", id)
        }
    }
}

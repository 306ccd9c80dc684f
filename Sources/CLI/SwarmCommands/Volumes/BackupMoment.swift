import Primitives

/// The value of `volume restore --at`.
enum BackupMoment: Hashable {
    /// The last backup up to this time.
    case until(Timestamp)
    /// A snapshot's id, or its beginning.
    case snapshot(String)

    private static let day = Duration.seconds(86_400)
    /// Fewer hexadecimal digits are more likely a mistyped time than an id.
    private static let idCharacters = 8

    /// A day or a minute includes its end. Times without an offset are local.
    ///
    /// - Parameter offset: the local time zone's seconds east of UTC at a given time.
    init(_ text: String, now: Timestamp, offset: (Timestamp) -> Int) throws {
        func local(_ text: String) -> Timestamp? {
            Timestamp(rfc3339: text + ".999999999Z").map { $0 - .seconds(offset($0 - .seconds(offset($0)))) }
        }
        let yesterday = (now + .seconds(offset(now)) - BackupMoment.day).rfc3339.prefix(10)
        let dated = text.hasPrefix("yesterday") ? String(yesterday + text.dropFirst("yesterday".count)) : text
        let date = String(dated.prefix(10))
        // The parser takes 31 February for a day in March.
        if let midnight = Timestamp(rfc3339: date + "T00:00:00Z"), !midnight.rfc3339.hasPrefix(date) {
            throw CommandFailure("invalid --at \"\(text)\": that month has no day \(date.suffix(2))")
        }
        if let time = Timestamp(rfc3339: dated) ?? local(dated) ?? local(dated + ":59") ?? local(dated + " 23:59:59") {
            self = .until(time)
        } else if text.hasSuffix(" ago"), let age = BackupMoment.duration(text.dropLast(4).filter { $0 != " " }) {
            self = .until(now - age)
        } else if text.count >= BackupMoment.idCharacters, text.allSatisfy({ $0.isASCII && $0.isHexDigit }) {
            self = .snapshot(text.lowercased())
        } else {
            throw CommandFailure(
                "invalid --at \"\(text)\": use yesterday, 2026-03-01, '2026-03-01 14:00', '3h ago', '2d ago', or an ID from "
                    + "`swarmctl volume ls --backups`")
        }
    }

    /// Go's notation, or a number of days or weeks.
    private static func duration(_ text: String) -> Duration? {
        let number = text.prefix(while: \.isNumber)
        let days = ["d": 1, "day": 1, "days": 1, "w": 7, "week": 7, "weeks": 7][String(text.dropFirst(number.count))]
        if let days, let count = UInt16(number) { return day * (days * Int(count)) }
        return Duration(goNotation: text).flatMap { $0 < .zero ? nil : $0 }
    }

    var query: (String, String) {
        switch self {
        case .until(let time): ("until", time.rfc3339)
        case .snapshot(let id): ("snapshot", id)
        }
    }
}

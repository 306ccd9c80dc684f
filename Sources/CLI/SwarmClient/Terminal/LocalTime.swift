import FoundationEssentials
import Glibc
package import Primitives

/// Times of day in the local time zone.
package enum LocalTime {
    package static var now: Timestamp { Timestamp(nanoseconds: Int64(Date().timeIntervalSince1970 * 1e9)) }

    /// `14:03:20`, after the date if that is not today's. A text that is no RFC 3339 time is returned unchanged.
    package static func text(_ rfc3339: String, now: Timestamp) -> String {
        guard let time = Timestamp(rfc3339: rfc3339) else { return rfc3339 }
        let day = format(time, "%Y-%m-%d")
        return (day == format(now, "%Y-%m-%d") ? "" : day + " ") + format(time, "%H:%M:%S")
    }

    private static func format(_ moment: Timestamp, _ pattern: String) -> String {
        var time = time_t(moment.nanoseconds / 1_000_000_000)
        var parts = tm()
        localtime_r(&time, &parts)
        var text = [CChar](repeating: 0, count: 64)
        let count = strftime(&text, text.count, pattern, &parts)
        return String(decoding: text.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

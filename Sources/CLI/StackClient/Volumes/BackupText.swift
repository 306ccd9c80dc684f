import ClusterModel
import FoundationEssentials
import Glibc
package import Primitives

/// The values of a backup as lists show them.
package enum BackupText {
    /// In the format that `--at` reads.
    package static func localTime(_ text: String) -> String {
        guard let time = Timestamp(rfc3339: text) else { return text }
        return String((time + .seconds(offset(at: time))).rfc3339.prefix(19)).replacing("T", with: " ")
    }

    package static func offset(at time: Timestamp) -> Int {
        // FoundationEssentials knows no time zone except for UTC.
        tzset()
        var (seconds, local) = (time_t(time.nanoseconds / 1_000_000_000), tm())
        return localtime_r(&seconds, &local) == nil ? 0 : local.tm_gmtoff
    }

    /// A snapshot's id as restic abbreviates it.
    package static func short(_ id: String) -> String { printable(String(id.prefix(8))) }

    /// Removes control characters, because nodes and containers choose these texts.
    package static func printable(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.filter { $0.properties.generalCategory != .control }))
    }
}

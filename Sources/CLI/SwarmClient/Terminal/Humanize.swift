package import Primitives

/// Human-readable numbers, in Docker's wording.
package enum Humanize {
    /// `5 minutes`, `About an hour`.
    package static func duration(_ duration: Duration) -> String { duration.inWords }

    /// `5 minutes ago` before `now`; empty for a time that cannot be read.
    package static func ago(_ time: String?, now: Timestamp) -> String {
        guard let time, let then = Timestamp(rfc3339: time) else { return "" }
        return duration(now - then) + " ago"
    }

    /// Decimal, three digits: `12.3MB`.
    package static func size(_ bytes: Int64) -> String {
        var value = Double(bytes)
        var units = ["B", "kB", "MB", "GB", "TB", "PB"][...]
        while value >= 999.5, units.count > 1 {
            value /= 1000
            units.removeFirst()
        }
        let decimals = units.first == "B" || value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2
        return fixed(value, decimals) + (units.first ?? "")
    }

    /// Binary: `4GiB`.
    package static func memory(_ bytes: Int64) -> String {
        var value = Double(bytes)
        var units = ["B", "KiB", "MiB", "GiB", "TiB"][...]
        while value >= 1024, units.count > 1 {
            value /= 1024
            units.removeFirst()
        }
        return fixed(value, value == value.rounded() ? 0 : 2) + (units.first ?? "")
    }

    /// `3.2 s`.
    package static func seconds(_ duration: Duration) -> String {
        fixed(Double(duration.wholeMilliseconds) / 1000, 1) + " s"
    }

    private static func fixed(_ value: Double, _ decimals: Int) -> String {
        let scale = (0..<decimals).reduce(1.0) { scale, _ in scale * 10 }
        let whole = Int64((value * scale).rounded())
        guard decimals > 0 else { return String(whole) }
        let fraction = String(whole % Int64(scale))
        let padded = String(repeating: "0", count: decimals - fraction.count) + fraction
        let trimmed = padded.reversed().drop { $0 == "0" }.reversed()
        return String(whole / Int64(scale)) + (trimmed.isEmpty ? "" : "." + String(trimmed))
    }
}

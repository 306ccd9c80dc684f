public import Primitives
import Synchronization

/// The time zones installed on this machine (tzdata).
public enum SystemTimeZones {
    private static let folder = "/usr/share/zoneinfo"
    /// The largest zone file is about 4 KB.
    private static let fileBytes = 64 << 10
    /// The cache lifetime. Rules change a few times a year, and a tzdata upgrade must not need a restart.
    private static let freshness = Duration.seconds(600)

    private static let known = Mutex<[String: (rules: TimeZoneRules, readAt: Instant)]>([:])

    /// - Parameter name: for example `Europe/Berlin`; `UTC` needs no file.
    /// - Returns: nil if the name is invalid, or its file is missing or malformed.
    public static func rules(of name: String) -> TimeZoneRules? {
        if name == "UTC" { return .utc }
        let now = Clock.now
        if let found = known.withLock({ $0[name] }), now - found.readAt < freshness { return found.rules }
        guard isName(name), let bytes = try? File.read("\(folder)/\(name)", maximumBytes: fileBytes),
            let rules = TimeZoneRules(file: bytes)
        else { return nil }
        known.withLock { $0[name] = (rules, now) }
        return rules
    }

    /// Rejects names that could escape the directory.
    private static func isName(_ name: String) -> Bool {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        return parts.allSatisfy { part in
            !part.isEmpty
                && part.utf8.allSatisfy { $0.isLetterOrDigit || "_+-".utf8.contains($0) }
        }
    }
}
